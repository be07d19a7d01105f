// Shrinks a failing program of `muster-differ` by removing actions and fields, and by lowering numbers.
import type { Program } from './program.ts';

/** Maximum number of runs to reduce one program. */
const maxRuns = 120;

type Tree = unknown;

const isRecord = (value: Tree): value is Readonly<Record<string, Tree>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Fields that cannot be removed. */
const needed: ReadonlySet<string> = new Set([
  ...[
    'do',
    'actions',
    'steps',
    'script',
    'value',
    'times',
    'messages',
    'say',
    'moves',
    'move',
    'at',
    'values',
    'reader',
  ],
  ...[
    'by',
    'verb',
    'job',
    'kind',
    'how',
    'in',
    'followers',
    'batch',
    'error',
    'rows',
    'groups',
    'over',
    'after',
    'every',
  ],
  ...['ms', 'part', 'parts', 'labelled', 'timeout'],
]);

/** Yields smaller variants of a tree, the smallest ones first. */
function* smaller(tree: Tree): Generator<Tree> {
  if (typeof tree === 'number') return yield* smallerNumbers(tree);
  if (Array.isArray(tree)) return yield* smallerLists(tree);
  if (!isRecord(tree)) return;
  const { actions, ...rest } = tree;
  if (rest['do'] === 'together' && Array.isArray(actions) && actions.length === 1) yield actions[0] as Tree;
  for (const [name, inner] of Object.entries(tree)) {
    if (!needed.has(name)) yield Object.fromEntries(Object.entries(tree).filter(([other]) => other !== name));
    for (const less of smaller(inner)) yield { ...tree, [name]: less };
  }
}

function* smallerNumbers(n: number): Generator<number> {
  if (n > 1) yield 1;
  if (n > 3) yield Math.floor(n / 2);
  if (n > 20) yield Math.floor(n * 0.9);
}

function* smallerLists(list: readonly Tree[]): Generator<Tree> {
  const [kind, size] = list;
  if (typeof kind === 'string' && typeof size === 'number') {
    // Only errors can be thrown.
    if (kind !== 'error' && (kind !== 'number' || size !== 1)) yield ['number', 1];
    if (kind !== 'error' && kind !== 'text') yield ['text', size];
    for (const less of smallerNumbers(size)) yield [kind, less];
    return;
  }
  for (let length = list.length; length > 0; length = Math.floor(length / 2))
    for (let at = 0; at + length <= list.length; at += length) yield [...list.slice(0, at), ...list.slice(at + length)];
  for (const [at, inner] of list.entries()) for (const less of smaller(inner)) yield list.with(at, less);
}

/** Shrinks a program as long as it still fails. */
export async function reduceProgram(program: Program, fails: (program: Program) => Promise<boolean>): Promise<Program> {
  let left = maxRuns;
  let smallest = program;
  for (let found = true; found && left > 0;) {
    found = false;
    for (const candidate of smaller(smallest)) {
      if (left === 0) break;
      left -= 1;
      if (!(await fails(candidate as Program))) continue;
      smallest = candidate as Program;
      found = true;
      break;
    }
  }
  return smallest;
}
