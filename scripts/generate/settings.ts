/**
 * Generates the tables in `docs/server/configuration.md` from the option table of
 * `flaredb start`.
 *
 * @module
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { markdownTable } from "markdown-table";
import { SECTIONS, type Setting, UNSUPPORTED } from "../../src/server/cli/start/settings.ts";
import { PROJECT_ROOT, readSource } from "../project_files.ts";

/** Path of the page that contains the tables. */
export const SETTINGS_PAGE = "docs/server/configuration.md";

const BEGIN = "<!-- `deno task generate settings` writes the rest of this page -->";

function rowOf([name, setting]: [string, Setting]): string[] {
  const { type, help, key, own, experimental } = setting;
  const notes = [
    setting.default && `Default: \`${setting.default}\`.`,
    experimental && "Also with `experimental-`.",
    key && `In the file: \`${key}\`.`,
  ];
  const text = `${help.replaceAll("*", "\\*")}.`;
  return [
    `\`--${name} ${type.placeholder}\`${own ? " †" : ""}`,
    [text, ...notes].filter(Boolean).join(" "),
  ];
}

function unsupportedTable(isError: boolean): string {
  const rows = UNSUPPORTED.filter((group) => Boolean(group.isError) === isError)
    .map(({ flags, reason }) => [flags.map((flag) => `\`--${flag}\``).join(", "), reason]);
  return markdownTable([["Flags", "Reason"], ...rows]);
}

/** Returns the page with up-to-date tables. */
export function withTables(page: string): string {
  const sections = Object.entries(SECTIONS).flatMap(([title, settings]) => [
    `## ${title} settings`,
    markdownTable([["Flag", "Description"], ...Object.entries(settings).map(rowOf)]),
  ]);
  return [
    page.split(BEGIN)[0] + BEGIN,
    ...sections,
    "## Rejected flags",
    unsupportedTable(true),
    "## Ignored flags",
    unsupportedTable(false),
  ].join("\n\n") + "\n";
}

if (import.meta.main) {
  writeFileSync(join(PROJECT_ROOT, SETTINGS_PAGE), withTables(readSource(SETTINGS_PAGE)));
}
