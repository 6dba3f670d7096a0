/** Tests that `package.json`, `deno.json` and the lockfiles are consistent. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly exports: Record<string, string>;
  readonly bin: Record<string, string>;
  readonly dependencies: Record<string, string>;
  readonly devDependencies: Record<string, string>;
  readonly imports: Record<string, string>;
}

function manifest(name: string): Manifest {
  return JSON.parse(readFileSync(join(PROJECT_ROOT, name), "utf8"));
}

const packageJson = manifest("package.json");
const denoJson = manifest("deno.json");

test("package.json and deno.json export the same modules under the same name and version", () => {
  for (const field of ["name", "version", "license", "exports"] as const) {
    assert.deepEqual(denoJson[field], packageJson[field], field);
  }
});

test("deno.json has no list of dependencies of its own, and maps only the server's package", () => {
  for (const [specifier, path] of Object.entries(denoJson.imports)) {
    assert.match(`${specifier} ${path}`, /^flaredb(\/\w+)? \.\/src\/server\/api\//);
  }
});

test("every exported module and command exists", () => {
  const paths = Object.values({ ...packageJson.exports, ...packageJson.bin, ...denoJson.imports });
  const missing = paths.filter((path) => !existsSync(join(PROJECT_ROOT, path)));
  assert.deepEqual(missing, []);
});

test("only dependencies whose internals are used have exact versions", () => {
  const exact = Object.entries(packageJson.dependencies).filter(([, range]) => range[0] !== "^");
  assert.deepEqual(exact.map(([name]) => name), ["@grpc/grpc-js", "protobufjs"]);
});

test("the lockfiles contain the minimum versions and no registry URLs", () => {
  const npmLock = readFileSync(join(PROJECT_ROOT, "package-lock.json"), "utf8");
  const denoLock = readFileSync(join(PROJECT_ROOT, "deno.lock"), "utf8");
  assert.doesNotMatch(npmLock, /"resolved"/);
  assert.doesNotMatch(denoLock, /"tarball"|"redirects"|"remote"/);
  const locked = JSON.parse(npmLock).packages as Record<string, { version: string }>;
  const { specifiers } = JSON.parse(denoLock) as { specifiers: Record<string, string> };
  const all = { ...packageJson.dependencies, ...packageJson.devDependencies };
  for (const [name, range] of Object.entries(all)) {
    const version = range.replace("^", "");
    assert.equal(locked[`node_modules/${name}`]?.version, version, `${name} in package-lock.json`);
    // Deno appends peer dependency versions after an underscore.
    const key = Object.keys(specifiers).find((key) => key.startsWith(`npm:${name}@`))!;
    const [resolved] = specifiers[key].split("_");
    assert.equal(resolved, version, `${name} in deno.lock`);
  }
});
