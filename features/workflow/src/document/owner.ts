/**
 * The owner of a document: it answers queries, merges transactions, and keeps recent revisions. It does no I/O. Only
 * events change the document; a durable actor records them, and the in-process document applies them at once.
 *
 * A draft is an open transaction: the owner applies its operations to a private tree, and answers its queries (`ask`)
 * from that. `merge` checks it for conflicts and returns an event, and `apply` makes that event the next revision.
 */
import { inspect } from 'node:util';
import { EngineError } from '../errors.ts';
import type { Merged } from './merge.ts';
import { merge } from './merge.ts';
import { WakeUp } from '../wake-up.ts';
import type { Operation, Placed } from './operations.ts';
import { applied, placed } from './operations.ts';
import type { DocumentNode, Question } from './queries.ts';
import { answer, nodeOf } from './queries.ts';
import type { PackedReadSet } from './read-set.ts';
import { unpacked } from './read-set.ts';
import type { Scope } from './scope.ts';
import { checkRead, checkWrite } from './scope.ts';
import type { Tree } from './tree.ts';
import { differences, emptyTree, insertRecord, pathIn, recordIn, removeRecord, subtreeIn, volatileId } from './tree.ts';

/** A transaction as its client sends it: the operations since its last message. */
export interface Draft {
  readonly id: string;
  /** The revision that it sees. `undefined`: it begins now. */
  readonly base?: number | undefined;
  /** Number of earlier operations. */
  readonly from: number;
  readonly operations: readonly Operation[];
  readonly scope?: Scope | undefined;
  /** All that it has read. It comes with a commit, and with a question if the owner has lost the revision. */
  readonly read?: PackedReadSet | undefined;
}

/** A change of a document. Each event makes the next revision. */
export type DocumentEvent =
  | { readonly is: 'commit'; readonly by: string; readonly operations: readonly Placed[] }
  | { readonly is: 'restore'; readonly to: number }
  /** Empties the part that is not persistent. */
  | { readonly is: 'clear' };

/** A node of the document that was inserted, changed or removed. */
export interface NodeChange {
  readonly is: 'inserted' | 'changed' | 'removed';
  readonly id: string;
  /** The path of the node, or its last one. */
  readonly path: string;
  /** `undefined`: it was removed. */
  readonly node: DocumentNode | undefined;
}

/** The changes of nodes since the previous item of `watch`. */
export interface DocumentChange {
  readonly revision: number;
  readonly changes: readonly NodeChange[];
}

interface OpenDraft {
  readonly base: number;
  readonly tree: Tree;
  readonly operations: Placed[];
}

/** Limits of the owner's memory: revisions, open transactions, and committed ones. */
const recentRevisions = 256;
const maxDrafts = 1_000;
const maxCommits = 1_000;

export class DocumentOwner {
  #tree: Tree;
  #revision: number;
  /** Transactions that began before this revision cannot commit: the document was restored since. */
  #floor: number = 0;
  readonly #recent: Map<number, Tree> = new Map();
  readonly #drafts: Map<string, OpenDraft> = new Map();
  /** Revisions by transaction, so that a repeated commit is not done twice. */
  readonly #commits: Map<string, number>;
  readonly #wakeUp: WakeUp = new WakeUp();

  constructor(tree: Tree = emptyTree, revision: number = 0, commits: Iterable<readonly [string, number]> = []) {
    this.#tree = tree;
    this.#revision = revision;
    this.#commits = new Map(commits);
    this.#recent.set(revision, tree);
  }

  get revision(): number {
    return this.#revision;
  }

  get tree(): Tree {
    return this.#tree;
  }

  /** A recent revision. @throws EngineError `gone` */
  at(revision: number): Tree {
    const tree = this.#recent.get(revision);
    if (tree === undefined)
      throw new EngineError('gone', { detail: `revision ${revision}; the newest is ${this.#revision}` });
    return tree;
  }

  /** @throws EngineError */
  ask(question: Question, draft?: Draft): { readonly revision: number; readonly value: unknown } {
    if (draft === undefined) return { revision: this.#revision, value: answer(this.#tree, question, () => undefined) };
    const { base, tree } = this.#open(draft, false);
    const { scope = {} } = draft;
    return { revision: base, value: answer(tree, question, ({ id }) => checkRead(tree, id, scope)) };
  }

  /**
   * Merges a transaction. `undefined`: it changed nothing, or was committed before.
   * @throws EngineError `conflict`, and for operations that are impossible
   */
  merge(draft: Draft): Extract<DocumentEvent, { readonly is: 'commit' }> | undefined {
    if (this.#commits.has(draft.id)) return undefined;
    const open = this.#open(draft, true);
    this.#drafts.delete(draft.id);
    if (open.base < this.#floor)
      throw new EngineError('conflict', { detail: `the document was restored after revision ${open.base}` });
    // A transaction that only reads has seen one revision, and is serialized there.
    if (open.operations.length === 0 && draft.read === undefined) return undefined;
    const merged = this.#merged(open, draft);
    return merged.operations.length === 0 ? undefined : { is: 'commit', by: draft.id, operations: merged.operations };
  }

  /** @throws EngineError `conflict` */
  #merged({ base, tree: mine, operations }: OpenDraft, draft: Draft): Merged {
    const read = base === this.#revision && draft.base === base ? undefined : draft.read;
    if (read === 'all')
      throw new EngineError('conflict', { detail: 'this transaction has read so much that any change counts' });
    const readSet = read === undefined ? new Map() : unpacked(read);
    const merged = merge({ head: this.#tree, mine, operations, readSet, base, revision: this.#revision + 1 });
    const { conflicts, stale } = merged;
    const [first] = conflicts;
    if (first !== undefined) {
      const { path, field, mine: own, theirs } = first;
      const detail = `${path} ${field} is ${text(theirs)}, and this transaction has written ${text(own)}`;
      throw new EngineError('conflict', { detail, conflicts });
    }
    if (stale === undefined) return merged;
    const what = stale.field === '@read' ? stale.path : `${stale.path} ${stale.field}`;
    const detail = `${what} has changed since this transaction read it`;
    throw new EngineError('conflict', { detail, conflicts: [stale] });
  }

  /** The revision of a committed transaction, or the newest. */
  committed(id: string): number {
    return this.#commits.get(id) ?? this.#revision;
  }

  /** The newest committed transactions with their revisions. */
  get commits(): (readonly [string, number])[] {
    return [...this.#commits];
  }

  abort(id: string): void {
    this.#drafts.delete(id);
  }

  /**
   * Applies an event, which makes the next revision. `kept` is the tree to restore, if its revision may not be a recent
   * one.
   */
  apply(event: DocumentEvent, kept?: Tree): void {
    const revision = this.#revision + 1;
    if (event.is === 'commit') {
      for (const operation of event.operations) this.#tree = applied(this.#tree, operation, revision);
      remember(this.#commits, event.by, revision, maxCommits);
    } else if (event.is === 'restore') {
      this.#tree = withScratch(kept ?? this.at(event.to), this.#tree);
      this.#floor = revision;
    } else {
      this.#tree = withScratch(this.#tree, emptyTree);
    }
    this.#revision = revision;
    remember(this.#recent, revision, this.#tree, recentRevisions);
    this.#wakeUp.all();
  }

  /** The changes after a revision. Simultaneous ones come as one step. @throws EngineError `gone` */
  async *watch(after: number = this.#revision, signal: AbortSignal): AsyncGenerator<DocumentChange> {
    let [seen, tree] = [after, this.at(after)];
    for (;;) {
      while (this.#revision === seen && !signal.aborted) await this.#wakeUp.next(signal);
      if (signal.aborted) return;
      const next = this.#tree;
      const changes = [...differences(tree, next)].map(({ key: id, before, after: now }): NodeChange => {
        const is = before === undefined ? 'inserted' : now === undefined ? 'removed' : 'changed';
        return { is, id, path: pathIn(now === undefined ? tree : next, id), node: now && nodeOf(now) };
      });
      [seen, tree] = [this.#revision, next];
      yield { revision: seen, changes };
    }
  }

  #open(draft: Draft, isCommit: boolean): OpenDraft {
    const { id, from, operations, scope = {} } = draft;
    const known = this.#drafts.get(id);
    if (from > (known?.operations.length ?? 0)) throw new UnknownDraft();
    // Requests under way at the same time repeat operations.
    const open = known
      ? extended(known, operations.slice(known.operations.length - from), scope)
      : this.#begun(draft, isCommit);
    this.#drafts.delete(id);
    remember(this.#drafts, id, open, maxDrafts);
    return open;
  }

  /** If its revision is not kept any more, a transaction goes on with the newest, provided that nothing it has read is different there. */
  #begun(draft: Draft, isCommit: boolean): OpenDraft {
    const { base = this.#revision, operations, scope = {}, read } = draft;
    if (this.#recent.has(base) || (!isCommit && read === undefined))
      return extended({ base, tree: this.at(base), operations: [] }, operations, scope);
    try {
      const open = extended({ base, tree: this.#tree, operations: [] }, operations, scope);
      if (!isCommit) this.#merged(open, draft);
      return open;
    } catch (error) {
      if (!(error instanceof EngineError && (error.code === 'not_found' || error.code === 'bad_options'))) throw error;
      throw new EngineError('conflict', { detail: `since revision ${base}, ${error.detail}`, cause: error });
    }
  }
}

/** Takes over the list of operations, since a copy for each question would cost too much. @throws EngineError and changes nothing */
function extended(open: OpenDraft, operations: readonly Operation[], scope: Scope): OpenDraft {
  let { tree } = open;
  const done = operations.map((operation) => {
    const next = placed(tree, operation);
    if (operation.do !== 'insert') checkWrite(tree, operation.id, scope, false);
    tree = applied(tree, next, open.base + 1);
    const isBare = operation.do === 'insert' && Object.keys(operation.fields).length === 0;
    if (operation.do !== 'remove') checkWrite(tree, operation.id, scope, isBare);
    return next;
  });
  for (const next of done) open.operations.push(next);
  return { ...open, tree };
}

/** The owner does not know the transaction (any more): its client has to tell all of it. */
export class UnknownDraft extends Error {}

/** The document with the scratch part of another one. */
export function withScratch(tree: Tree, other: Tree): Tree {
  let mixed = tree;
  const [old, scratch] = [recordIn(tree, volatileId), recordIn(other, volatileId)];
  if (old !== undefined) for (const { id } of [...subtreeIn(tree, old)]) mixed = removeRecord(mixed, id);
  if (scratch !== undefined) for (const record of subtreeIn(other, scratch)) mixed = insertRecord(mixed, record);
  return mixed;
}

/** Adds an entry, and forgets the oldest if there are too many. */
function remember<K, V>(map: Map<K, V>, key: K, value: V, max: number): void {
  map.set(key, value);
  if (map.size <= max) return;
  const [oldest] = map.keys();
  if (oldest !== undefined) map.delete(oldest);
}

function text(value: unknown): string {
  return value === undefined ? 'gone' : inspect(value, { depth: 1, breakLength: Infinity, maxStringLength: 60 });
}
