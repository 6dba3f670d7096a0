/**
 * Checks that the manifests, the server, the changelog, image tags and tarball names all have the
 * version of `package.json`.
 *
 * @module
 */

import { projectManifest } from "../npm/manifest.ts";
import { conclude, readSource, trackedFiles } from "../project_files.ts";

/** Files that must state the version, and where. */
const DECLARATIONS: Readonly<Record<string, RegExp>> = {
  "deno.json": /"version": "(.+)"/,
  "package-lock.json": /"version": "(.+)"/,
  "src/server/base/version.ts": /VERSION = "(.+)"/,
  "CHANGELOG.md": /^## (\d\S*)/m,
};

/** An image tag or a tarball name. */
const MENTION = /\bflaredb(?::|-raft-|-)(\d+\.\d+\.\d+)/g;

const { version } = projectManifest();
const found = [
  ...Object.entries(DECLARATIONS).map(([path, where]) => [path, where.exec(readSource(path))?.[1]]),
  ...trackedFiles().filter((path) => /^(README|docs\/|examples\/|packaging\/)/.test(path))
    .flatMap((path) => [...readSource(path).matchAll(MENTION)].map((match) => [path, match[1]])),
];
conclude(
  "versions",
  found.filter(([, stated]) => stated !== version)
    .map(([path, stated = "no version"]) => `${path} has ${stated}, but package.json ${version}`),
);
