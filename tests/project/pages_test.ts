/**
 * Checks that documentation snippets match the examples, and that referenced commands, options,
 * tasks, files and headings exist.
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { PROJECT_ROOT, readSource } from "../../scripts/project_files.ts";
import { helpOf, subcommandsIn } from "../server/cli/help.ts";

const PAGES = new Map(
  [
    "README.md",
    "CONTRIBUTING.md",
    "findings/README.md",
    "npm/README.md",
    ...readdirSync(join(PROJECT_ROOT, "docs"), { recursive: true, encoding: "utf8" }).filter((
      name,
    ) => name.endsWith(".md")).map((name) => `docs/${name}`),
  ]
    .map((path) => [path, readSource(path)]),
);

test("full example snippets match their source files", () => {
  const marked = [...PAGES.values()].flatMap((text) => [
    ...text.matchAll(/<!-- (examples\/\S+) -->\n\n```ts\n([^]*?)```\n/g),
  ]);
  assert.deepEqual(marked.map(([, path]) => path).sort(), [
    "examples/assemble.ts",
    "examples/core.ts",
    "examples/embed.ts",
  ]);
  for (const [, path, snippet] of marked) assert.equal(snippet, readSource(path), path);
});

test("partial example snippets appear verbatim in their source files", () => {
  const marked = [...PAGES.values()].flatMap((text) => [
    ...text.matchAll(/<!-- part of (examples\/\S+) -->\n\n```ts ignore\n([^]*?)```\n/g),
  ]);
  assert.ok(marked.length > 0);
  const unindented = (text: string) => text.replaceAll(/^ +/gm, "");
  for (const [, path, snippet] of marked) {
    assert.ok(unindented(readSource(path)).includes(unindented(snippet)), `${path}:\n${snippet}`);
  }
});

test("every flaredb command line names a command and options that exist", async () => {
  for (const [path, text] of PAGES) {
    // Match only code spans and blocks, excluding output such as "flaredb on Deno …".
    const lines = text.matchAll(/(?:task |`|^ *)flaredb (?!on )([a-z]+)((?:\\\n|[^`\n|])*)/gm);
    for (const [line, name, rest] of lines) {
      let help = await helpOf(name);
      const [, subcommand] = rest.split(" ");
      if (subcommandsIn(help).includes(subcommand)) help = await helpOf(name, subcommand);
      for (const [, option] of rest.matchAll(/ --([a-z-]+)/g)) {
        assert.ok(
          new RegExp(`^  (-h, )?--${option} `, "m").test(help),
          `${path}: ${line}: --${option}`,
        );
      }
    }
  }
});

test("every task that a page names exists", () => {
  const { tasks } = JSON.parse(readSource("deno.json"));
  for (const [path, text] of PAGES) {
    for (const [, task] of text.matchAll(/deno(?:@[\d.]+)? task ([a-z:-]+)/g)) {
      assert.ok(task in tasks, `${path}: ${task}`);
    }
  }
});

/** Returns GitHub's anchors for a page's headings. */
function anchors(text: string): string[] {
  return [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading]) =>
    heading.toLowerCase().replaceAll(/[^\p{L}\p{N}\- _]/gu, "").replaceAll(" ", "-")
  );
}

test("every relative link and image resolves to an existing file and heading", () => {
  for (const [path, text] of PAGES) {
    for (const [, link] of text.matchAll(/(?:\]\(| src(?:set)?=")(?!https?:)([^)"\s]+)[)"]/g)) {
      const [file, anchor] = link.split("#");
      const target = file === "" ? path : join(dirname(path), file);
      assert.ok(existsSync(join(PROJECT_ROOT, target)), `${path}: ${link}`);
      if (anchor === undefined) continue;
      assert.ok(statSync(join(PROJECT_ROOT, target)).isFile(), `${path}: ${link}`);
      assert.ok(anchors(readSource(target)).includes(anchor), `${path}: ${link}`);
    }
  }
});

test("the findings index lists every script", () => {
  const index = PAGES.get("findings/README.md")!;
  for (const name of readdirSync(join(PROJECT_ROOT, "findings"))) {
    if (name.endsWith(".sh")) assert.ok(index.includes(`(${name})`), name);
  }
});

test("the documentation index lists every page", () => {
  const list = PAGES.get("docs/README.md")!;
  for (const path of PAGES.keys()) {
    if (path === "findings/README.md") continue;
    const name = path.replace(/^docs\//, "");
    assert.ok(
      path === "docs/README.md" || list.includes(`${name})`) || list.includes(`${name}#`),
      path,
    );
  }
});
