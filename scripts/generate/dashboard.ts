/**
 * Bundles `src/server/dashboard/ui` into `src/server/dashboard/dashboard_bundle.js`. The bundle is committed, so
 * that a node runs without a build step.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { PROJECT_ROOT } from "../project_files.ts";

/** Bundled libraries whose licenses require attribution. */
const LIBRARIES = ["preact", "diff"];

const ICON = "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 24 24'><path fill='%23ea580c' " +
  "d='M12 2c1 5 6 7 6 13a6 6 0 0 1-12 0c0-3 2-4 2-7 2 1 3 2 3 4 1-3 2-6 1-10Z'/></svg>";

/** Builds the dashboard as a single HTML document, with its Content Security Policy. */
export function buildPage(): { page: string; policy: string } {
  const script = bundle("src/server/dashboard/ui/main.tsx").replaceAll("</script", "<\\/script");
  const style = bundle("src/server/dashboard/ui/style.css");
  const licences = LIBRARIES.map((name) =>
    `${name}: ${readFileSync(join(PROJECT_ROOT, "node_modules", name, "LICENSE"), "utf8").trim()}`
  );
  const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>flaredb</title>
<link rel="icon" href="data:image/svg+xml,${ICON}">
<style>${style}</style>
<noscript>This page needs JavaScript.</noscript>
<script type="module">${script}</script>
</html>
<!--
${licences.join("\n\n").replaceAll("--", "- -")}
-->
`;
  const policy = [
    "default-src 'none'",
    `script-src '${hashOf(script)}'`,
    `style-src '${hashOf(style)}'`,
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
  return { page, policy };
}

function bundle(entry: string): string {
  const [file] = buildSync({
    absWorkingDir: PROJECT_ROOT,
    entryPoints: [entry],
    bundle: true,
    minify: true,
    format: "esm",
    target: ["chrome123", "firefox120", "safari17.5"],
    jsx: "automatic",
    jsxImportSource: "preact",
    legalComments: "none",
    write: false,
  }).outputFiles;
  return file!.text.trim();
}

function hashOf(text: string): string {
  return `sha256-${createHash("sha256").update(text).digest("base64")}`;
}

/** Returns the source of the generated dashboard module. */
export function pageModule(): string {
  const { page, policy } = buildPage();
  return `// Made by \`deno task generate dashboard\` from src/server/dashboard/ui.\nexport const PAGE = ${
    JSON.stringify(page)
  };\n` +
    `export const POLICY = ${JSON.stringify(policy)};\n`;
}

if (import.meta.main) {
  writeFileSync(join(PROJECT_ROOT, "src/server/dashboard/dashboard_bundle.js"), pageModule());
}
