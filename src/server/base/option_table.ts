/**
 * The option tables of the server, which also name each option's flag.
 *
 * @module
 */

import type { OptionTable } from "../../api/internal.ts";

/** The column that the server adds to an option table. */
export interface FlagColumn {
  /** The flag of `flaredb start`, without dashes, whose value the option takes. */
  readonly flag?: string;
}

/** The name, default, bounds and flag of each option. Declare it `as const satisfies` this type. */
export type ServerOptionTable<Options> = OptionTable<Options, FlagColumn>;
