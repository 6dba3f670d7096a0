/**
 * Classifies PRAGMA statements. SQLite applies many of them when they are prepared, and keeps them
 * in the connection, so only those listed here ever reach it.
 *
 * @module
 */

import { whileConnected } from "../../../base/sqlite.ts";
import { unquote, words } from "./tokens.ts";

/** A parsed PRAGMA statement. */
export interface Pragma {
  readonly name: string;
  /**
   * - `replicated`: reads what is the same on all members.
   * - `local`: reads the state of a member's file or connection.
   * - `ignored`: tunes what the library manages, or confirms a setting that is fixed.
   * - `setting`: lasts until the end of its migration, batch or transaction.
   * - `header`: stores a number in the database.
   * - `unsupported`: anything else.
   */
  readonly effect: "replicated" | "local" | "ignored" | "setting" | "header" | "unsupported";
  /** Its value, if that is a boolean. */
  readonly isOn: boolean | undefined;
}

const SCHEMA_QUERIES = words(`foreign_key_check foreign_key_list index_info index_list index_xinfo
  table_info table_xinfo`);
const FILE_QUERIES = words("integrity_check quick_check table_list");
const HEADER_FIELDS = words("application_id user_version");
const SETTINGS = words("defer_foreign_keys foreign_keys legacy_alter_table");
const MAINTENANCE = words("incremental_vacuum optimize shrink_memory wal_checkpoint");
const TUNING = words(`analysis_limit auto_vacuum automatic_index busy_timeout cache_size cache_spill
  cell_size_check checkpoint_fullfsync default_cache_size fullfsync journal_mode journal_size_limit
  legacy_file_format locking_mode mmap_size page_size read_uncommitted soft_heap_limit synchronous
  temp_store threads wal_autocheckpoint`);
const ALWAYS_ON = words("short_column_names trusted_schema");
const ALWAYS_OFF = words(`case_sensitive_like count_changes full_column_names
  ignore_check_constraints query_only recursive_triggers reverse_unordered_selects secure_delete
  writable_schema`);
const [TRUE, FALSE] = [words("on true yes 1"), words("off false no 0")];

let allNames: ReadonlySet<unknown> | undefined;

/** Parses `PRAGMA [schema.]name [= value | (value)]`. Returns undefined for any other statement. */
export function pragmaOf(tokens: readonly string[]): Pragma | undefined {
  if (tokens[0] !== "pragma") return undefined;
  const at = tokens[2] === "." ? 3 : 1;
  const name = unquote(tokens[at]);
  const value = at + 1 < tokens.length ? unquote(tokens[at + 2]) : undefined;
  const isOn = TRUE.has(value!) || (FALSE.has(value!) ? false : undefined);
  return { name, effect: effectOf(name, value, isOn), isOn };
}

/** Returns whether a name is a table-valued pragma whose rows can differ between members. */
export function isLocalPragmaTable(table: string): boolean {
  if (!table.startsWith("pragma_")) return false;
  const name = table.slice("pragma_".length);
  allNames ??= whileConnected(
    ":memory:",
    {},
    (database) => new Set(database.prepare("PRAGMA pragma_list").all().flat()),
  );
  return allNames.has(name) && effectOf(name) !== "replicated";
}

function effectOf(name: string, value?: string, isOn?: boolean): Pragma["effect"] {
  if (SCHEMA_QUERIES.has(name)) return "replicated";
  if (FILE_QUERIES.has(name)) return "local";
  if (MAINTENANCE.has(name)) return "ignored";
  if (value === undefined) {
    return HEADER_FIELDS.has(name) || SETTINGS.has(name) ? "replicated" : "local";
  }
  if (HEADER_FIELDS.has(name)) return "header";
  if (TUNING.has(name) || (name === "encoding" && /^utf-?8$/.test(value))) return "ignored";
  if (isOn === undefined) return "unsupported";
  if (SETTINGS.has(name)) return "setting";
  return (isOn ? ALWAYS_ON : ALWAYS_OFF).has(name) ? "ignored" : "unsupported";
}
