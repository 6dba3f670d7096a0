/**
 * The `flaredb` CLI as a function that runs against a caller-supplied terminal.
 *
 * @module
 */

export { runCommandLine } from "./command_line.ts";
export { EXIT_CODE } from "./common/errors.ts";
export type { Terminal } from "./common/terminal.ts";
export { VERSION } from "../base/version.ts";
