/**
 * Reads the `flag` column of the server's option tables.
 *
 * @module
 */

import type { Settings } from "./settings.ts";

/** An option table. The compiler rejects one that names a flag which `flaredb start` lacks. */
type FlagTable = Readonly<
  Record<string, true | { readonly flag?: keyof Settings; readonly default?: unknown }>
>;

/** The options that have a flag in `Table`, each with the type of its flag. */
type FlagValues<Table> = {
  [Name in keyof Table as Table[Name] extends { flag: string } ? Name : never]: Table[Name] extends
    { flag: keyof Settings } ? Settings[Table[Name]["flag"]] : never;
};

/** Returns the value of each option's flag, by option name. */
export function flagValues<Table extends FlagTable>(
  settings: Settings,
  table: Table,
): FlagValues<Table> {
  const values = flagsOf(table).map(([name, flag]) => [name, settings[flag]]);
  return Object.fromEntries(values);
}

/** Returns each option's flag as the user writes it, by `prefix` and option name. */
export function flagNames(table: FlagTable, prefix = ""): Record<string, string> {
  return Object.fromEntries(flagsOf(table).map(([name, flag]) => [prefix + name, `--${flag}`]));
}

function flagsOf(table: FlagTable): [option: string, flag: keyof Settings][] {
  return Object.entries(table).flatMap(([name, row]) =>
    row === true || row.flag === undefined ? [] : [[name, row.flag]]
  );
}
