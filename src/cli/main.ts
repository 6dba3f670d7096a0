#!/usr/bin/env node
/**
 * Entry point of the `flaredb` executable.
 *
 * @module
 */

import process from "node:process";
import { runCommandLine } from "./command_line.ts";
import { flushOutput, processTerminal } from "./common/terminal.ts";

const exitCode = await runCommandLine(process.argv.slice(2), processTerminal());
await flushOutput();
process.exit(exitCode);
