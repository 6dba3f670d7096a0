/**
 * Finds every object of an imported schema that a replicated database cannot use. The objects are
 * created one by one in an empty database, so that each error names its own object.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import { errorMessage } from "../../../base/error_message.ts";
import { whileConnected } from "../../../base/sqlite.ts";
import { Functions } from "../engine/functions.ts";
import { MIGRATIONS_SCHEMA } from "../engine/migrations.ts";
import { StatementError } from "../engine/model.ts";
import { checkReplicated } from "../engine/restrictions.ts";
import { Schema } from "../engine/schema.ts";
import { type ParsedStatement, parseScript, quote } from "../engine/statements.ts";
import { unquote, words } from "../engine/tokens.ts";

/** Virtual tables come first, because they create their shadow tables. */
const OBJECTS_SQL = `
  SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*'
  ORDER BY type <> 'table', rootpage > 0, rowid`;

/** Tokens after which `name (` is a table and its columns, rather than a call. */
const BEFORE_TABLE = words("table into references with recursive .");

/** The alternative for each of SQLite's errors. The first match counts. */
const ALTERNATIVES: readonly (readonly [RegExp, string])[] = [
  [/no such collation/, "use BINARY, NOCASE or RTRIM, or store a sort key"],
  [/(no such|unknown) function/, "compute the value in the application"],
  [/no such module/, "extensions are not available, so use an ordinary table, FTS5 or R*Tree"],
  [/tokenizer/, "use a built-in tokenizer"],
  [/single-quotes/, "use single quotes, or set doubleQuotedStrings here and in openDatabase"],
  [/^/, "correct or drop it"],
];

interface SchemaObject {
  readonly type: string;
  readonly name: string;
  /** The table or view that it belongs to, or its own name. */
  readonly table: string;
  readonly definition: ParsedStatement;
}

/** Returns one line for each problem: the object, what it uses, and the alternative. */
export function schemaProblems(source: DatabaseSync, doubleQuotedStrings: boolean): string[] {
  const rows = source.prepare(OBJECTS_SQL).all();
  const objects = rows.filter(({ sql }) => sql !== MIGRATIONS_SCHEMA).map((row) => ({
    type: String(row.type),
    name: String(row.name),
    table: String(row.tbl_name),
    definition: parseScript(String(row.sql))[0],
  }));
  // A migration can create an object that fails only when it is used. Its export must still load.
  const isExport = objects.length < rows.length;
  return whileConnected(":memory:", { doubleQuotedStrings }, ({ driver }) => {
    driver.exec("PRAGMA foreign_keys = OFF");
    const functions = new Functions(driver);
    try {
      return new Trial(driver, functions, !isExport).run(objects);
    } finally {
      functions.close();
    }
  });
}

/** Tries a schema in an empty database. */
class Trial {
  readonly #connection: DatabaseSync;
  readonly #functions: Functions;
  readonly #checksUse: boolean;
  readonly #problems = new Set<string>();
  /** Lower-case names of the objects that SQLite has rejected. */
  readonly #rejected = new Set<string>();

  constructor(connection: DatabaseSync, functions: Functions, checksUse: boolean) {
    this.#connection = connection;
    this.#functions = functions;
    this.#checksUse = checksUse;
  }

  run(objects: readonly SchemaObject[]): string[] {
    const exists = this.#connection.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?");
    for (const object of objects) {
      const { type, name, definition } = object;
      this.#try(object, () => checkReplicated(definition));
      this.#try(object, () => this.#functions.checkDefinition(definition));
      if (type === "trigger" || exists.all(name).length > 0) continue;
      this.#try(object, () => this.#connection.prepare(definition.sql).all());
    }
    const schema = new Schema(this.#connection);
    for (const object of objects) {
      if (object.type === "trigger" || object.type === "index") {
        this.#try(object, () => schema.check(object.definition));
      }
      if (this.#checksUse) this.#use(object, schema);
    }
    return [...this.#problems].sort();
  }

  /** SQLite resolves the names in a default, view or trigger only when a statement needs it. */
  #use(object: SchemaObject, schema: Schema): void {
    const { type, name, definition: { tokens } } = object;
    if (type === "index" || tokens[1] === "virtual") return;
    // A view may serve only reads, which can call any built-in function.
    if (type === "view") return this.#compile(object, `SELECT * FROM ${quote(name)}`);
    for (const [at, token] of tokens.entries()) {
      const isCall = tokens[at + 1] === "(" && !BEFORE_TABLE.has(tokens[at - 1]);
      if (!isCall) continue;
      this.#try(
        object,
        () => this.#functions.checkCall(unquote(token), literalsAt(tokens, at + 1)),
      );
    }
    if (type === "table") return this.#compile(object, `INSERT INTO ${quote(name)} DEFAULT VALUES`);
    const body = { sql: "", tokens: tokens.slice(tokens.indexOf("on") + 1) };
    this.#try(object, () => schema.check(body));
    if (!this.#rejected.has(object.table.toLowerCase())) {
      this.#try(object, () => this.#fire(object));
    }
  }

  /** Compiles each kind of write to a table, with this trigger alone. */
  #fire(trigger: SchemaObject): void {
    const table = quote(trigger.table);
    const assignments = this.#connection.prepare(`PRAGMA table_info(${table})`).all()
      .map(({ name }) => `${quote(name)} = NULL`);
    this.#connection.prepare(trigger.definition.sql).all();
    this.#compile(trigger, `INSERT INTO ${table} DEFAULT VALUES`);
    this.#compile(trigger, `UPDATE ${table} SET ${assignments}`);
    this.#compile(trigger, `DELETE FROM ${table}`);
    this.#connection.prepare(`DROP TRIGGER ${quote(trigger.name)}`).all();
  }

  #compile(object: SchemaObject, sql: string): void {
    this.#try(object, () => this.#connection.prepare(sql));
  }

  #try({ type, name }: SchemaObject, check: () => unknown): void {
    try {
      check();
    } catch (error) {
      const message = errorMessage(error);
      if (error instanceof StatementError) {
        this.#problems.add(`${type} ${name}: ${message}`);
      } else if (this.#checksUse && !this.#isArtifact(message)) {
        const [, alternative] = ALTERNATIVES.find(([pattern]) => pattern.test(message))!;
        this.#problems.add(`${type} ${name}: ${message}: ${alternative}`);
        this.#rejected.add(name.toLowerCase());
      }
    }
  }

  /** Whether an error is due to the trial, which omits objects and writes to shadow tables. */
  #isArtifact(message: string): boolean {
    const missing = /no such table: (?:main\.)?(.*)/s.exec(message)?.[1].toLowerCase();
    if (missing !== undefined) return this.#rejected.has(missing);
    return /because it is a view|may not be modified/.test(message);
  }
}

/** Returns the arguments in the parentheses at a position: string literals, and null for others. */
function literalsAt(tokens: readonly string[], open: number): (string | null)[] {
  const values: (string | null)[] = [];
  for (let at = open + 1, start = at, depth = 1; depth > 0 && at < tokens.length; at++) {
    depth += Number(tokens[at] === "(") - Number(tokens[at] === ")");
    if (at === start || !(depth === 0 || (depth === 1 && tokens[at] === ","))) continue;
    values.push(at === start + 1 && tokens[start][0] === "'" ? unquote(tokens[start]) : null);
    start = at + 1;
  }
  return values;
}
