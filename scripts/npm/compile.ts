/**
 * Compiles the sources to JavaScript and declarations. The directory layout is preserved.
 *
 * @module
 */

import { join, posix, relative } from "node:path";
import ts from "typescript";
import { PROJECT_ROOT } from "../project_files.ts";
import { usedDeclarations } from "./declarations.ts";
import { builtFile, entryPoints, type Package, SERVER_TREE } from "./manifest.ts";

/** Never written. tsc needs it to emit JavaScript sources. */
const OUTPUT = join(PROJECT_ROOT, "npm/dist");

const OPTIONS: ts.CompilerOptions = {
  rootDir: PROJECT_ROOT,
  outDir: OUTPUT,
  strict: true,
  // The server imports the generated dashboard bundle, which is JavaScript.
  allowJs: true,
  noImplicitOverride: true,
  erasableSyntaxOnly: true,
  verbatimModuleSyntax: true,
  isolatedModules: true,
  rewriteRelativeImportExtensions: true,
  // Node 22.16 supports ES2024; newer syntax is downleveled.
  target: ts.ScriptTarget.ES2024,
  lib: ["lib.es2024.d.ts", "lib.esnext.disposable.d.ts", "lib.dom.d.ts"],
  types: ["node"],
  typeRoots: [join(PROJECT_ROOT, "node_modules/@types")],
  module: ts.ModuleKind.NodeNext,
  moduleResolution: ts.ModuleResolutionKind.NodeNext,
  skipLibCheck: true,
};

/**
 * Compiles both packages, and returns the contents of their files by path relative to the project
 * root. Comments are kept in the declarations only, and declarations only if a public entry point
 * needs them. The server's imports of the library become package specifiers.
 *
 * @throws Error listing all type errors.
 */
export function compile([library, server]: readonly [Package, Package]): Map<string, string> {
  const absolute = (path: string) => join(PROJECT_ROOT, path);
  const entries = [library, server].flatMap(({ exports }) => Object.values(exports)).map(absolute);
  const unstable = Object.values(library.unstableExports ?? {}).map(absolute);
  const roots = [...entries, ...unstable];
  const program = ts.createProgram(roots, { ...OPTIONS, declaration: true });
  const errors = ts.getPreEmitDiagnostics(program);
  if (errors.length > 0) throw new Error(`cannot compile:\n${describe(errors)}`);
  const declarations = emit(program, true);
  const scripts = { ...OPTIONS, removeComments: true, noCheck: true };
  const outputs = new Map([
    ...emit(ts.createProgram(roots, scripts, undefined, program), false),
    ...unstable.map((path) => [builtFile(path, "d.ts"), "export {};\n"] as const),
    ...usedDeclarations(declarations, entries),
  ]);
  const specifiers = new Map(
    entryPoints(library, { ...library.exports, ...library.unstableExports })
      .map(([specifier, source]) => [posix.normalize(builtFile(source)), specifier]),
  );
  return new Map([...outputs].map(([output, text]) => {
    const path = relative(PROJECT_ROOT, output).replaceAll("\\", "/");
    return [
      path,
      rewriteSpecifiers(text, (source) => {
        // tsc does not rewrite the extensions in declaration files.
        const specifier = source.replace(/\.ts$/, ".js");
        const target = posix.join(posix.dirname(path), specifier);
        if (path.startsWith(SERVER_TREE) === target.startsWith(SERVER_TREE)) return specifier;
        if (!specifiers.has(target)) {
          throw new Error(`${path} imports ${target}: use an entry point`);
        }
        return specifiers.get(target)!;
      }),
    ];
  }));
}

/** Returns a program's output by absolute path, as if it were written beside the sources. */
function emit(program: ts.Program, onlyDeclarations: boolean): Map<string, string> {
  const outputs = new Map<string, string>();
  const absolutePath = (path: string) => join(PROJECT_ROOT, relative(OUTPUT, path));
  const write = (path: string, text: string) => void outputs.set(absolutePath(path), text);
  const { diagnostics } = program.emit(undefined, write, undefined, onlyDeclarations);
  if (diagnostics.length > 0) throw new Error(`cannot emit:\n${describe(diagnostics)}`);
  return outputs;
}

/** Rewrites the specifiers of relative imports. */
function rewriteSpecifiers(text: string, rewrite: (specifier: string) => string): string {
  let result = "";
  let from = 0;
  for (const { fileName, pos, end } of ts.preProcessFile(text, true, true).importedFiles) {
    if (!fileName.startsWith(".")) continue;
    const at = text.indexOf(fileName, pos);
    if (at < 0 || at > end) throw new Error(`cannot find the specifier ${fileName}`);
    result += text.slice(from, at) + rewrite(fileName);
    from = at + fileName.length;
  }
  return result + text.slice(from);
}

function describe(diagnostics: readonly ts.Diagnostic[]): string {
  return ts.formatDiagnostics(diagnostics, {
    getCurrentDirectory: () => PROJECT_ROOT,
    getCanonicalFileName: (name) => name,
    getNewLine: () => "\n",
  });
}
