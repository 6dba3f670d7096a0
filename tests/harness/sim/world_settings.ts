/**
 * Parses the simulator's `--world NAME=VALUE` flags, whose values are JSON.
 *
 * @module
 */

import { RandomStream } from "../../../src/sim/world/random.ts";
import type { Environment } from "../../../src/sim/world/environment.ts";
import { drawEnvironment } from "../../../src/sim/world/random_environment.ts";

/**
 * Parses simulation environment overrides.
 *
 * @throws Error if a setting is unknown or its value has the wrong type.
 */
export function parseWorld(settings: readonly string[]): Partial<Environment> {
  const example = drawEnvironment(new RandomStream(0, 0), {}) as unknown as Record<string, unknown>;
  const world: Record<string, unknown> = {};
  for (const setting of settings) {
    const position = setting.indexOf("=");
    if (position < 1) throw new Error(`--world must be NAME=VALUE: found ${setting}`);
    const name = setting.slice(0, position);
    if (!Object.hasOwn(example, name)) {
      throw new Error(
        `--world must name one of ${Object.keys(example).join(", ")}: found ${name}`,
      );
    }
    world[name] = parseValue(name, setting.slice(position + 1), example[name]);
  }
  return world;
}

function parseValue(name: string, text: string, example: unknown): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new Error(`--world ${name} must be JSON: found ${text}`, { cause });
  }
  const isOfType = Array.isArray(example)
    ? Array.isArray(value) && value.length === example.length
    : typeof value === typeof example && !Array.isArray(value);
  if (isOfType && !(typeof value === "number" && value < 0)) return value;
  const expected = Array.isArray(example)
    ? `an array of ${example.length}`
    : typeof example === "number"
    ? "a number >= 0"
    : `of type ${typeof example}`;
  throw new Error(`--world ${name} must be ${expected}: found ${text}`);
}
