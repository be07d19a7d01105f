/** Keeps a step to the paths that it has declared in `reads` and `writes`, such as `/machines/a` or `/machines/*`, each with all below it. */
import { EngineError } from '../errors.ts';
import { nameIn } from './paths.ts';
import type { Tree } from './tree.ts';
import { inPath, pathIn } from './tree.ts';

/** Paths that a transaction may use. `undefined`: all. A path that may be written may also be read. */
export interface Scope {
  readonly reads?: readonly string[] | undefined;
  readonly writes?: readonly string[] | undefined;
}

/** Names between slashes, where `*` stands for any name. Brackets at the end of one would be a filter. */
const form = /^\/$|^(\/[^/]*[^/\]])+$/;

/** @throws EngineError `bad_options` */
export function checkPattern(pattern: string): void {
  if (!form.test(pattern))
    throw new EngineError('bad_options', {
      detail: `the declared path ${JSON.stringify(pattern)} must look like "/machines/*/state"`,
    });
}

/** Each name in one spelling, however it was typed. */
function partsOf(path: string): string[] {
  const parts = path.split('/').filter((part) => part !== '');
  return parts.map((part) => (/^(\*|[\w~-]+)$/.test(part) ? part : inPath(nameIn(part))));
}

function covers(pattern: string, path: readonly string[]): boolean {
  return partsOf(pattern).every((part, at) => path[at] !== undefined && (part === '*' || part === path[at]));
}

/** A checkpoint that may use `/machines/a` has to find `/machines` first. */
function leadsTo(pattern: string, path: readonly string[]): boolean {
  const parts = partsOf(pattern);
  return path.length < parts.length && path.every((name, at) => parts[at] === '*' || parts[at] === name);
}

/** Tells if both patterns can match the same node. */
export function overlap(one: string, other: string): boolean {
  const [a, b] = [partsOf(one), partsOf(other)];
  return a.every((part, at) => b[at] === undefined || part === '*' || b[at] === '*' || part === b[at]);
}

export function checkRead(tree: Tree, id: string, { reads, writes }: Scope): void {
  if (reads === undefined) return;
  const path = pathIn(tree, id);
  const parts = partsOf(path);
  if (![...reads, ...(writes ?? [])].some((pattern) => covers(pattern, parts) || leadsTo(pattern, parts)))
    throw new EngineError('not_declared', { detail: `it read ${path}; declared are ${listed(reads)}` });
}

/** `isBare`: a node without fields is inserted, which is allowed on the way to a declared path. */
export function checkWrite(tree: Tree, id: string, { writes }: Scope, isBare: boolean): void {
  if (writes === undefined) return;
  const path = pathIn(tree, id);
  const parts = partsOf(path);
  if (!writes.some((pattern) => covers(pattern, parts) || (isBare && leadsTo(pattern, parts))))
    throw new EngineError('not_declared', { detail: `it wrote ${path}; declared are ${listed(writes)}` });
}

function listed(patterns: readonly string[]): string {
  return patterns.join(', ') || 'none';
}
