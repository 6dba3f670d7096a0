/**
 * The `flaredb` command as a function, for programs that bring their own surroundings.
 *
 * @module
 */

export { runCommandLine } from "./command_line.ts";
export { EXIT_CODE } from "./common/errors.ts";
export type { Terminal } from "./common/terminal.ts";
export { VERSION } from "../base/version.ts";
