import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ts from 'typescript';
import { afterAll, expect, it } from 'vitest';
import { installMuster } from '../harness/installed.ts';

const project = mkdtempSync(join(tmpdir(), 'muster-exports-'));
afterAll(() => rmSync(project, { recursive: true }));
installMuster(project);

const folder = join(project, 'node_modules/muster');
const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
  exports: Record<string, { types?: string }>;
};
const paths = Object.entries(exports).flatMap(([path, { types }]) =>
  types === undefined ? [] : [{ id: `muster${path.slice(1)}`, file: join(folder, types) }],
);
const program = ts.createProgram(
  paths.map(({ file }) => file),
  { module: ts.ModuleKind.NodeNext, noLib: true, types: [] },
);
const checker = program.getTypeChecker();

/** `name`, `type Name`, or `name (deprecated)`, as an editor sees it. */
function lineOf(symbol: ts.Symbol): string {
  const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const isDeprecated = [symbol, target].some(({ declarations = [] }) => declarations.some(ts.getJSDocDeprecatedTag));
  return `  ${target.flags & ts.SymbolFlags.Value ? '' : 'type '}${symbol.name}${isDeprecated ? ' (deprecated)' : ''}\n`;
}

it('Each public path has the names in exports.txt; after a change on purpose, run this test with -u', async () => {
  const lists = paths.map(({ id, file }) => {
    const names = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)!)!);
    return `${id}\n${names.map(lineOf).toSorted().join('')}`;
  });
  await expect(lists.join('\n')).toMatchFileSnapshot('exports.txt');
});
