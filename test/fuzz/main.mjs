// npm run fuzz -- --minutes 60 [--seed N] [--only TARGET] [--input HEX]
// Bundles the decoders' sources with a counter on each branch, and runs the fuzzer from that copy. So the sources may change meanwhile.
import { readFile, rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import ts from 'typescript';

const here = (/** @type {string} */ path) => fileURLToPath(new URL(path, import.meta.url));
const copy = here(`../../node_modules/.cache/fuzz-${process.pid}`);
let branches = 0;

/** The expression that decides where `node` goes on. @param {ts.Node} node */
function conditionOf(node) {
  if (ts.isIfStatement(node) || ts.isWhileStatement(node)) return node.expression;
  if (ts.isConditionalExpression(node) || ts.isForStatement(node)) return node.condition;
  const shortCuts = [ts.SyntaxKind.AmpersandAmpersandToken, ts.SyntaxKind.BarBarToken];
  return ts.isBinaryExpression(node) && shortCuts.includes(node.operatorToken.kind) ? node.left : undefined;
}

/** Makes each condition and each case report to `noteBranch` (coverage.ts). @param {string} path */
async function counted(path) {
  const text = await readFile(path, 'utf8');
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest);
  /** @type {[at: number, text: string][]} */
  const inserts = [];
  /** @param {ts.Node} node */
  const visit = (node) => {
    const condition = conditionOf(node);
    if (condition) inserts.push([condition.pos, ` noteBranch(${branches++},`], [condition.end, ')']);
    if (ts.isCaseClause(node)) inserts.push([node.statements.pos, `noteBranch(${branches++},1);`]);
    ts.forEachChild(node, visit);
  };
  visit(file);
  inserts.sort(([one], [other]) => one - other);
  const pieces = inserts.map(([at, insert], n) => insert + text.slice(at, inserts[n + 1]?.[0]));
  return text.slice(0, inserts[0]?.[0]) + pieces.join('');
}

try {
  await build({
    entryPoints: [here('supervise.ts'), here('search.ts')],
    outdir: copy,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    conditions: ['@muster/source'],
    alias: { '#chance': here('../../packages/rexi/src/failpoint/on.ts') },
    plugins: [
      {
        name: 'coverage',
        setup(bundler) {
          bundler.onResolve({ filter: /^[@a-z]/ }, ({ path }) =>
            path.startsWith('@muster/') ? undefined : { external: true },
          );
          bundler.onLoad({ filter: /\/packages\/\w+\/src\/.*\.ts$/ }, async ({ path }) =>
            /\/testing\/|\/packages\/rigs\//.test(path) ? undefined : { contents: await counted(path), loader: 'ts' },
          );
        },
      },
    ],
  });
  const { supervise } = await import(`${copy}/supervise.mjs`);
  process.exitCode = await supervise(process.argv.slice(2), `${copy}/search.mjs`);
} finally {
  await rm(copy, { recursive: true, force: true });
}
