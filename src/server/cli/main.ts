#!/usr/bin/env node
/**
 * Entry point of the `flaredb` executable.
 *
 * @module
 */

import module from "node:module";
import process from "node:process";

// Node spends half of a start from source on stripping types and compiling. The cache stays beside
// the code: in its default location, the shared temporary directory, another user could plant code.
const { dirname } = import.meta;
if (dirname) module.enableCompileCache?.(`${dirname}/../../../node_modules/.cache/flaredb`);

// Node 22 warns that `node:sqlite` is experimental, even in commands that open no database.
for (const print of process.listeners("warning")) {
  process.off("warning", print).on("warning", (warning) => {
    if (!warning.message.startsWith("SQLite is an experimental")) print(warning);
  });
}

if (process.argv[2] === "start") (await import("./start/runtime_size.ts")).sizeRuntime();

// Static imports would be loaded before the cache is enabled.
const { runCommandLine } = await import("./command_line.ts");
const { flushOutput, processTerminal } = await import("./common/terminal.ts");

const exitCode = await runCommandLine(process.argv.slice(2), processTerminal());
await flushOutput();
process.exit(exitCode);
