/**
 * Removes the type declarations that no entry point needs, which is most of them: entry points
 * import from each module's `mod.ts`, which also exports the module's internals.
 *
 * @module
 */

import { dirname, join } from "node:path";
import ts from "typescript";

/** Stands for every name of a file. */
const ALL = "*";

interface Usage {
  readonly source: ts.SourceFile;
  readonly names: Set<string>;
  /** The statements, and the elements of import and export lists, to keep. */
  readonly kept: Set<ts.Node>;
}

/**
 * Returns the declaration files that `entries` need, by path, without their unused statements.
 * Identifiers are matched by name alone, which can only keep too much.
 */
export function usedDeclarations(
  declarations: ReadonlyMap<string, string>,
  entries: readonly string[],
): Map<string, string> {
  const usages = new Map<string, Usage>();

  function use(from: string, name: string): void {
    const path = from.replace(/(\.d)?\.[jt]s$/, ".d.ts");
    const usage = usages.get(path) ?? {
      source: ts.createSourceFile(path, declarations.get(path)!, ts.ScriptTarget.Latest, true),
      names: new Set(),
      kept: new Set(),
    };
    usages.set(path, usage);
    if (usage.names.has(name)) return;
    usage.names.add(name);
    const useIn = (specifier: ts.Node | undefined, used: string): void => {
      if (specifier === undefined) return use(path, used);
      const { text } = specifier as ts.StringLiteral;
      if (text.startsWith(".")) use(join(dirname(path), text), used);
    };
    const useReferences = (node: ts.Node): void => {
      if (ts.isIdentifier(node)) use(path, node.text);
      if (ts.isImportTypeNode(node)) useIn((node.argument as ts.LiteralTypeNode).literal, ALL);
      ts.forEachChild(node, useReferences);
    };
    for (const statement of usage.source.statements) {
      const { moduleSpecifier } = statement as ts.ExportDeclaration;
      if (ts.isExportDeclaration(statement) && statement.exportClause === undefined) {
        usage.kept.add(statement);
        useIn(moduleSpecifier, name);
      }
      for (const node of bindingsOf(statement)) {
        if (name !== ALL && node.name?.getText() !== name) continue;
        usage.kept.add(statement).add(node);
        if (ts.isImportSpecifier(node) || ts.isExportSpecifier(node)) {
          useIn(moduleSpecifier, (node.propertyName ?? node.name).text);
        } else if (moduleSpecifier !== undefined) useIn(moduleSpecifier, ALL);
        else useReferences(node);
      }
    }
  }

  for (const entry of entries) use(entry, ALL);
  return new Map([...usages].map(([path, usage]) => [path, print(usage)]));
}

/** Returns the nodes of a statement that declare, import or export a name. */
function bindingsOf(statement: ts.Statement): readonly ts.NamedDeclaration[] {
  if (ts.isVariableStatement(statement)) return statement.declarationList.declarations;
  if (!ts.isImportDeclaration(statement) && !ts.isExportDeclaration(statement)) {
    return [statement as ts.DeclarationStatement];
  }
  const clause = ts.isImportDeclaration(statement)
    ? statement.importClause?.namedBindings ?? statement.importClause
    : statement.exportClause;
  if (clause === undefined) return [];
  return "elements" in clause ? clause.elements : [clause];
}

function print({ source, kept }: Usage): string {
  const statements = source.statements.filter((node) => kept.has(node)).map((statement) => {
    const bindings = bindingsOf(statement);
    if (ts.isVariableStatement(statement) || bindings.every((node) => kept.has(node))) {
      return statement.getFullText();
    }
    const names = bindings.filter((node) => kept.has(node)).map((node) => node.getText());
    return `\n${statement.getText().replace(/\{.*\}/s, () => `{ ${names.join(", ")} }`)}`;
  });
  // Without this statement, a declaration file exports its private declarations too.
  return `${statements.join("").trimStart()}\nexport {};\n`;
}
