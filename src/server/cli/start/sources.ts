/**
 * Reads the settings of `flaredb start` from flags, environment variables and a configuration file,
 * with etcd's precedence rules.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { errorMessage, UsageError } from "../common/errors.ts";
import {
  type Setting,
  SETTINGS,
  type Settings,
  UNSUPPORTED,
  type Unsupported,
} from "./settings.ts";
import { BOOLEAN, DURATION } from "./value_types.ts";

/** Keys that etcd accepts for the client port, although they restrict nothing there. */
const UNUSED_TLS_KEY = /\.(client-(cert|key)-file|skip-client-san-verification)$/i;

/** One spelling of a supported or unsupported setting. */
export interface Flag {
  /** Canonical name. */
  readonly name: string;
  /** Name of the flag's value in the help. */
  readonly placeholder: string;
  /** Environment variable. */
  readonly variable?: string;
  readonly setting?: Setting;
  readonly unsupported?: Unsupported;
  /** For an unsupported flag, the value that has no effect and is accepted silently. */
  readonly neutral?: string;
}

/** An unparsed value. */
interface Value {
  readonly flag: Flag;
  readonly text: string;
  /** The flag, variable or file key that set it, for messages. */
  readonly source: string;
}

/** Every accepted flag, by its spelling without dashes. */
export const FLAGS: ReadonlyMap<string, Flag> = flags();

/** Variables that container images and installation scripts set, and that etcd ignores too. */
const HARMLESS_VARIABLES = ["ETCD_VERSION", "ETCD_UNSUPPORTED_ARCH"];

function flags(): Map<string, Flag> {
  const all = new Map<string, Flag>();
  const add = (spelling: string, flag: Flag, prefix = "ETCD"): void => {
    const variable = `${prefix}_${spelling.toUpperCase().replaceAll("-", "_")}`;
    all.set(spelling, { ...flag, variable });
  };
  for (const [name, setting] of Object.entries<Setting>(SETTINGS)) {
    const flag = { name, placeholder: setting.type.placeholder, setting };
    add(name, flag, setting.own ? "FLAREDB" : "ETCD");
    if (setting.experimental) add(`experimental-${name}`, flag);
  }
  for (const unsupported of UNSUPPORTED) {
    for (const [name, neutral] of unsupported.flags.map((flag) => flag.split("="))) {
      const placeholder = /^(true|false)$/.test(neutral) ? BOOLEAN.placeholder : "<value>";
      const flag = { name, placeholder, unsupported, neutral };
      for (const spelling of [name, `experimental-${name}`]) add(spelling, flag);
    }
  }
  return all;
}

/**
 * Combines flags, variables and the configuration file. As in etcd, the last of a repeated flag
 * counts, a flag conflicts with its variable, and a file replaces etcd's flags and variables.
 *
 * @param given The flags in command-line order, as their spelling in {@linkcode FLAGS} and value.
 * @returns The settings, and a warning for everything that was ignored.
 * @throws UsageError if a value is invalid, conflicts with another, or is unsupported and affects
 * security or durability.
 */
export async function readSettings(
  given: readonly (readonly [spelling: string, text: string])[],
  variables: Readonly<Record<string, string | undefined>>,
): Promise<{ settings: Settings; warnings: string[] }> {
  const warnings: string[] = [];
  const fromFlags = given.map(([spelling, text]): Value => ({
    flag: FLAGS.get(spelling)!,
    text,
    source: `--${spelling}`,
  }));
  const fromVariables = readVariables(variables, warnings);
  let values = [...fromVariables, ...fromFlags];
  const file = values.findLast(({ flag }) => flag.name === "config-file")?.text;
  if (file) {
    const own = values.filter(({ flag }) => flag.setting?.own);
    const replaced = values.filter(({ flag }) => !flag.setting?.own && flag.name !== "config-file");
    if (replaced.length > 0) {
      const sources = replaced.map(({ source }) => source).join(", ");
      warnings.push(`ignoring ${sources}: the configuration file takes precedence`);
    }
    values = [...await readFile(file, warnings), ...own];
  }
  for (const { flag, source } of fromVariables.filter((value) => values.includes(value))) {
    const other = fromFlags.find((value) => value.flag.name === flag.name);
    if (other === undefined) continue;
    throw new UsageError(`${source} conflicts with ${other.source}: unset one of them`);
  }
  const latest = [...new Map(values.map((value) => [value.flag.name, value])).values()];
  for (const value of latest) checkSupported(value, warnings);
  return { settings: parse(latest), warnings };
}

function readVariables(
  variables: Readonly<Record<string, string | undefined>>,
  warnings: string[],
): Value[] {
  const known = new Map([...FLAGS.values()].map((flag) => [flag.variable, flag]));
  const values: Value[] = [];
  const unknown: string[] = [];
  for (const [source, text] of Object.entries(variables)) {
    if (!text || HARMLESS_VARIABLES.includes(source)) continue;
    const flag = known.get(source);
    if (flag !== undefined) values.push({ flag, text, source });
    else if (source.startsWith("ETCD_")) unknown.push(source);
  }
  if (unknown.length > 0) warnings.push(`ignoring ${unknown.sort().join(", ")}: unknown variable`);
  return values;
}

async function readFile(path: string, warnings: string[]): Promise<Value[]> {
  const known = new Map(FLAGS);
  for (const flag of FLAGS.values()) {
    if (flag.setting?.key !== undefined) known.set(flag.setting.key, flag);
  }
  known.set("discovery-config.discovery-endpoints", FLAGS.get("discovery-endpoints")!);
  known.set("discovery-config.endpoints", FLAGS.get("discovery-endpoints")!);
  const values: Value[] = [];
  for (const [key, value] of entriesOf(await loadYaml(path))) {
    // As in etcd, keys are case-insensitive.
    const flag = known.get(key.toLowerCase());
    const source = `${key} in ${path}`;
    const items = [value ?? []].flat();
    if (items.join() === "") continue;
    if (flag === undefined) {
      // Ignoring a misspelled restriction would leave a port open.
      if (/transport-security/i.test(key) && !UNUSED_TLS_KEY.test(key)) {
        throw new UsageError(`${source} is an unknown key: correct or remove it`);
      }
      warnings.push(`ignoring ${source}: unknown key`);
      continue;
    }
    if (items.some((item) => typeof item !== "string")) {
      throw new UsageError(`${source} must be a value or a list of values`);
    }
    const text = items.join();
    // etcd reads durations in the file as nanoseconds.
    const unit = flag.setting?.type === DURATION && /^\d+$/.test(text) ? "ns" : "";
    values.push({ flag, text: text + unit, source });
  }
  return values;
}

/** Loads a YAML or JSON mapping. Scalars stay text, so that they are parsed like flags. */
async function loadYaml(path: string): Promise<object> {
  const { FAILSAFE_SCHEMA, loadAll, mergeTag, nullCoreTag } = await import("js-yaml");
  let documents: unknown[];
  try {
    const schema = FAILSAFE_SCHEMA.withTags(nullCoreTag, mergeTag);
    // etcd's sample file closes a list in the column of its key, which YAML 1.2 does not allow.
    const text = readFileSync(path, "utf8").replace(/^ *[\]}]/gm, " $&");
    documents = loadAll(text, { schema }).filter((found) => found !== null);
  } catch (error) {
    throw new UsageError(`cannot read ${path}: ${errorMessage(error).split("\n")[0]}`);
  }
  const [document = {}] = documents;
  if (documents.length <= 1 && isMapping(document)) return document;
  throw new UsageError(`${path} must contain one mapping of settings to values`);
}

/** Lists the entries of a mapping. The keys of a nested mapping become `section.key`. */
function entriesOf(mapping: object): [string, unknown][] {
  return Object.entries(mapping).flatMap(([key, value]): [string, unknown][] =>
    isMapping(value) && !FLAGS.has(key)
      ? Object.entries(value).map(([inner, value]) => [`${key}.${inner}`, value])
      : [[key, value]]
  );
}

function isMapping(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function checkSupported({ flag, text, source }: Value, warnings: string[]): void {
  const { unsupported, neutral, placeholder } = flag;
  if (unsupported === undefined || text === "") return;
  const value = placeholder === BOOLEAN.placeholder ? `${BOOLEAN.parse(text, source)}` : text;
  if (value === neutral) return;
  if (unsupported.isError) {
    throw new UsageError(`${source} is not supported with value "${text}": ${unsupported.reason}`);
  }
  warnings.push(`ignoring ${source}: ${unsupported.reason}`);
}

/** Parses the values of supported settings and applies the defaults. */
function parse(values: readonly Value[]): Settings {
  const settings: Record<string, unknown> = {};
  for (const { flag: { name, setting }, text, source } of values) {
    if (setting !== undefined) settings[name] = setting.type.parse(text, source);
  }
  for (const [name, setting] of Object.entries<Setting>(SETTINGS)) {
    if (setting.default !== undefined) settings[name] ??= setting.type.parse(setting.default, name);
  }
  return settings as Settings;
}
