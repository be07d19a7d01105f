/** Keeps the completed checkpoints of a run, each with the document before and after it, so that the run can go back. */
import { isDeepStrictEqual } from 'node:util';
import type { Placed } from '../document/operations.ts';
import { applied } from '../document/operations.ts';
import { differIn } from '../document/read-set.ts';
import type { Tree } from '../document/tree.ts';
import { differences, emptyTree, isWithin, recordIn } from '../document/tree.ts';
import type { Completed } from '../plan/changes.ts';
import type { KeptRun } from './kept-run.ts';
import { keptTree, treeFrom } from './kept-run.ts';
import type { CompletedStep } from './records.ts';

interface Point {
  readonly step: CompletedStep;
  readonly before: Tree;
  readonly tree: Tree;
}

type Kept = Pick<KeptRun, 'completed' | 'trees' | 'befores' | 'back' | 'undoing' | 'updates' | 'isAhead' | 'undone'>;

export class History {
  #points: Point[] = [];
  readonly #names: Set<string> = new Set();
  /** The document before the checkpoint that was undone last, until the document has gone back. */
  #back: Tree | undefined;
  /** The document before the checkpoint that was undone second to last, if any. */
  #undoing: Tree | undefined;
  /** Writes by others during the rollback. They were confirmed as stored, so they must survive it. */
  #updates: Placed[] = [];
  #undone: string[] = [];

  /** Resolves the stored trees. `head` is the document as it is. */
  static from(kept: Kept | undefined): { readonly history: History; readonly head: Tree } {
    const history = new History();
    if (kept === undefined) return { history, head: emptyTree };
    let last: Tree | undefined;
    for (const [at, step] of kept.completed.entries()) {
      const tree = treeFrom(last, kept.trees[at]);
      const before = kept.befores === undefined ? (last ?? emptyTree) : treeFrom(last ?? tree, kept.befores[at]);
      history.add(step, before, tree);
      last = tree;
    }
    const head = treeFrom(last, kept.trees.at(-1));
    if (kept.isAhead) history.#back = kept.back === undefined ? history.lastTree : treeFrom(head, kept.back);
    history.#undoing = kept.undoing && treeFrom(head, kept.undoing);
    history.#updates = [...(kept.updates ?? [])];
    history.#undone = [...(kept.undone ?? [])];
    return { history, head };
  }

  get completed(): CompletedStep[] {
    // To repeat a checkpoint undoes its work, which a guess does not justify. Stored steps may name such a one.
    const unknown = new Set(this.#points.flatMap(({ step }) => (step.read === undefined ? step.name : [])));
    return this.#points.map(({ step: { read, outdates, ...told } }) => ({
      ...told,
      ...(outdates && { outdates: outdates.filter((name) => !unknown.has(name)) }),
      ...(read === undefined && { mayHaveRead: true }),
    }));
  }

  get last(): CompletedStep | undefined {
    return this.#points.at(-1)?.step;
  }

  /** The document as the last completed checkpoint has left it. */
  get lastTree(): Tree {
    return this.#points.at(-1)?.tree ?? emptyTree;
  }

  /** The document still has changes of checkpoints that were undone. */
  get isAhead(): boolean {
    return this.#back !== undefined;
  }

  /** The names of those undone checkpoints. */
  get undone(): string[] {
    return [...this.#undone];
  }

  /** Whether the document has to go back to something else than `lastTree`. */
  get hasUpdates(): boolean {
    return this.#updates.length > 0 || differences(this.lastTree, this.#back ?? this.lastTree).next().done !== true;
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  add(step: CompletedStep, before: Tree, tree: Tree): void {
    this.#points.push({ step, before, tree });
    this.#names.add(step.name);
  }

  /** Returns the `followers` that have read or written something that this change of the document affects. */
  outdated(followers: readonly string[], before: Tree, tree: Tree): string[] {
    const written = new Set(writtenIn(before, tree));
    const isAffected = (point: Point): boolean =>
      differIn(point.step.read ?? 'all', before, tree) ||
      writtenIn(point.before, point.tree).some((key) => written.has(key));
    return this.#points
      .filter((point) => followers.includes(point.step.name) && isAffected(point))
      .map(({ step }) => step.name);
  }

  renew(renewed: readonly Completed[]): void {
    const prints = new Map(renewed.map(({ name, fingerprint }) => [name, fingerprint]));
    this.#points = this.#points.map((point) => {
      const fingerprint = prints.get(point.step.name);
      return fingerprint === undefined ? point : { ...point, step: { ...point.step, fingerprint } };
    });
  }

  undo(): void {
    const point = this.#points.pop();
    this.#undoing = this.#back;
    this.#back = point?.before;
    if (point === undefined) return;
    this.#names.delete(point.step.name);
    this.#undone.push(point.step.name);
  }

  updated(operations: readonly Placed[]): void {
    if (this.isAhead) for (const operation of operations) this.#updates.push(operation);
  }

  /** The document if only the first `kept` checkpoints stay. `undefined`: it stays as it is. */
  treeWith(kept: number, revision: number): Tree | undefined {
    return this.#withUpdates(this.#points[kept]?.before ?? this.#back, revision);
  }

  /** The document with the changes of the checkpoint that is being undone, and without those of later ones. `undefined`: as it is. */
  treeToUndo(revision: number): Tree | undefined {
    return this.#withUpdates(this.#undoing, revision);
  }

  #withUpdates(before: Tree | undefined, revision: number): Tree | undefined {
    let tree = before;
    if (tree === undefined) return undefined;
    for (const operation of this.#updates) if (fits(tree, operation)) tree = applied(tree, operation, revision);
    return tree;
  }

  returned(): void {
    this.#back = undefined;
    this.#undoing = undefined;
    this.#updates = [];
    this.#undone = [];
  }

  /** Returns the snapshot form, in which each tree is stored as its differences from its neighbour. */
  keep(head: Tree): Kept {
    const trees = [...this.#points.map(({ tree }) => tree), head];
    return {
      completed: this.#points.map(({ step }) => step),
      trees: trees.map((tree, at) => keptTree(trees[at - 1], tree)),
      befores: this.#points.map(({ before, tree }, at) => keptTree(trees[at - 1] ?? tree, before)),
      back: this.#back && keptTree(head, this.#back),
      undoing: this.#undoing && keptTree(head, this.#undoing),
      updates: this.#updates,
      isAhead: this.isAhead,
      undone: this.undone,
    };
  }
}

/** A key for each field, and for each node's name and place, that differs. */
function writtenIn(one: Tree, other: Tree): string[] {
  return [...differences(one, other)].flatMap(({ key, before, after }) => {
    const fields = Object.keys({ ...before?.fields, ...after?.fields });
    const changed = fields.filter((field) => !isDeepStrictEqual(before?.fields[field], after?.fields[field]));
    const isMoved = before?.name !== after?.name || before?.parent !== after?.parent;
    return [...changed.map((field) => `${key}.${field}`), ...(isMoved ? [key] : [])];
  });
}

/** False if it concerns a node that has gone with an undone checkpoint. */
function fits(tree: Tree, operation: Placed): boolean {
  if ((recordIn(tree, operation.id) === undefined) !== (operation.do === 'insert')) return false;
  if (operation.do === 'set' || operation.do === 'remove') return true;
  return recordIn(tree, operation.at.parent) !== undefined && !isWithin(tree, operation.at.parent, operation.id);
}
