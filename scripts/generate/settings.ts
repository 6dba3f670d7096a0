/**
 * Generates the end of `docs/server/configuration.md`, which lists how the options of
 * `flaredb start` differ from those of etcd.
 *
 * @module
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { markdownTable } from "markdown-table";
import { SECTIONS, UNSUPPORTED } from "../../src/server/cli/start/settings.ts";
import { PROJECT_ROOT, readSource } from "../project_files.ts";

/** Path of the page that contains the tables. */
export const SETTINGS_PAGE = "docs/server/configuration.md";

const BEGIN = "<!-- `deno task generate settings` writes the rest of this page -->";

function ownSettings(): string {
  return Object.values(SECTIONS).flatMap((settings) => Object.entries(settings))
    .filter(([, { own }]) => own).map(([name]) => `\`--${name}\``).join(", ") + ".";
}

function rejectedTable(): string {
  const rows = UNSUPPORTED.filter(({ isError }) => isError)
    .map(({ flags, reason }) => [flags.map((flag) => `\`--${flag}\``).join(", "), reason]);
  return markdownTable([["Flags", "Reason"], ...rows]);
}

/** Returns the page with its generated part up to date. */
export function withTables(page: string): string {
  return [
    page.split(BEGIN)[0] + BEGIN,
    "## Settings that etcd lacks",
    ownSettings(),
    "## Rejected flags",
    "Where a value is shown, only that value is accepted.",
    rejectedTable(),
  ].join("\n\n") + "\n";
}

if (import.meta.main) {
  writeFileSync(join(PROJECT_ROOT, SETTINGS_PAGE), withTables(readSource(SETTINGS_PAGE)));
}
