/**
 * `Transaction`, the client's side of an optimistic transaction on a workflow's document.
 *
 * Writes (`insert`, `set`, `move`, `remove`) are validated, copied and buffered as operations. A read (a question)
 * carries the unsent operations to the document's owner, and its answer goes into the `ReadSet`. `commit` sends the
 * remaining operations with the read set, and the owner merges them or reports a conflict. If the owner has forgotten
 * the transaction, all operations are sent again.
 */
import { refuseUnknown } from '@muster/base';
import { shallowLimits, valueLimits } from '@muster/rexi';
import { EngineError } from '../errors.ts';
import type { Level, NewNode } from './new-node.ts';
import { checkFields, checkLevel, checkName, levelOf, rootType, wrongValue } from './new-node.ts';
import type { Assign, Operation } from './operations.ts';
import type { Draft } from './owner.ts';
import { nameIn } from './paths.ts';
import type { DocumentPort, OwnerReply } from './port.ts';
import { cloneableNode } from './cloning.ts';
import type { DocumentNode, Question } from './queries.ts';
import { ensuredId, hasNodes } from './queries.ts';
import type { NodeRef } from './reader.ts';
import { idOf, Reader } from './reader.ts';
import { ReadSet } from './read-set.ts';
import type { Scope } from './scope.ts';
import type { ChildPosition, Fields } from './tree.ts';
import { rootId } from './tree.ts';
import { OrderedSender } from './ordered-sender.ts';
import type { Size } from './values.ts';
import { copiedError, givenFields, storedFields } from './values.ts';

export type { NewNode } from './new-node.ts';

/** Among the children of the parent. Default: behind the last one. */
export interface Position {
  readonly before?: NodeRef | undefined;
  readonly after?: NodeRef | undefined;
}

export interface TransactionOptions {
  readonly port: DocumentPort;
  /** Makes an id that no other node has. */
  readonly newId: () => string;
  readonly scope?: Scope | undefined;
  /** It will change nothing, so it need not note what it reads. */
  readonly isReadOnly?: boolean | undefined;
  /** Its draft is committed together with a checkpoint, so `commit()` only ends it. Going back would miss an earlier commit. */
  readonly isOfCheckpoint?: boolean | undefined;
  /** Records what it reads. */
  readonly readSet?: ReadSet | undefined;
  /** Is told of each question and each change. */
  readonly onUse?: (() => void) | undefined;
  /** Gets the reply to each question while that is on its way. */
  readonly onAsk?: ((reply: Promise<unknown>) => void) | undefined;
}

interface Answer {
  readonly value: unknown;
  /** The number of the transaction's own operations that it includes. */
  readonly at: number;
}

/** Levels of the value of a field: the event around it needs the others. */
const fieldLevels = shallowLimits.depth - 6;

/** The minimum bytes of an operation in a message, without its id, name, type and fields. */
const sizes = {
  insert: { bytes: 26, items: 9 },
  set: { bytes: 6, items: 4 },
  move: { bytes: 22, items: 6 },
  remove: { bytes: 9, items: 3 },
} as const;

/**
 * Changes that become visible together. It sees the document as it was at its first question, with its own changes.
 * It commits only if all that it has read is still so. Nothing is sent before a question or `commit()` needs it.
 */
export class Transaction extends Reader {
  readonly id: string;
  readonly #options: TransactionOptions;
  readonly #operations: Operation[] = [];
  /** Number of operations that the owner has received. */
  #sentCount: number = 0;
  readonly #sender: OrderedSender = new OrderedSender();
  /** By node, the `set` that can take more fields: it has not left this object, and no path has changed since. */
  readonly #sets: Map<string, Assign> = new Map();
  #size: Size = { bytes: 0, items: 0, levels: 0 };
  readonly #readSet: ReadSet;
  /** Ids that `ensure` has found, by parent and name. */
  readonly #ensured: Map<string, string> = new Map();
  /** Calls of `ensure` run one at a time, or two would make the same node. */
  #ensuring: Promise<unknown> = Promise.resolve();
  /** Number of those calls that have not ended. */
  #unfinished: number = 0;
  #base: number | undefined;
  /** The owner has lost that revision, so later answers are of another one. */
  #hasMoved: boolean = false;
  /** The conflict with which a question has failed. Its caller may start again, so this transaction must not commit. */
  #conflict: EngineError | undefined;
  /** The result of its commit. The owner forgets commits after a while. */
  #revision: number | undefined;
  #state: 'open' | 'committed' | 'aborted' = 'open';

  constructor(options: TransactionOptions) {
    super();
    this.#options = options;
    this.#readSet = options.readSet ?? new ReadSet();
    this.id = options.newId();
  }

  /**
   * Inserts a copy of a node with all below it, or of ordinary JSON; returns its id. The export of a whole document adds its nodes to
   * the root.
   *
   * Of JSON, objects and lists of objects become nodes, and other values become fields. At the top, `name`, `type`, `fields` and `children` keep their meaning. To keep an object as one value, put it into `fields`.
   * If `fields` has another value for a key beside it, such as `title`, the one beside it becomes the field `@title`.
   * Inserted nodes get new ids. A name may have 256 characters, a key 256 bytes, and a value 26 levels.
   * @throws EngineError `bad_options`; then nothing of it is inserted
   */
  insert(parent: NodeRef, node: NewNode, position: Position = {}): string {
    const place = placeOf(parent, position);
    const top = levelOf(node);
    const isBare = top.type === '' && top.children.length > 0 && Object.keys(top.fields).length === 0;
    const isDocument =
      place.parent === rootId &&
      (place.before ?? place.after) === undefined &&
      top.name === '' &&
      (isBare || top.type === rootType);
    const topId = isDocument ? rootId : this.#options.newId();
    const size = { ...this.#size };
    const operations: Operation[] = [];
    const open: { readonly id: string; readonly rest: Iterator<() => Level, undefined> }[] = [];
    const add = ({ type, name, fields, children }: Level, id: string, at: ChildPosition): void => {
      if (id !== rootId) operations.push(this.#copied({ do: 'insert', id, type, name, fields, place: at }, size));
      else if (!isBare) operations.push(this.#copied({ do: 'set', id, fields }, size));
      checkLevel(open.push({ id, rest: children.values() }));
    };
    add(top, topId, place);
    for (let level = open.at(-1); level !== undefined; level = open.at(-1)) {
      const { value: next } = level.rest.next();
      if (next === undefined) open.pop();
      else add(next(), this.#options.newId(), { parent: level.id });
    }
    this.#add(operations, size);
    return topId;
  }

  /**
   * Changes fields of a node; `undefined` removes one. If you pass the node that you have read instead of its id, any change since then is a
   * conflict.
   */
  set(node: NodeRef, fields: Fields): void {
    checkFields(fields);
    this.#do({ do: 'set', id: idOf(node), fields, since: sinceOf(node) });
  }

  rename(node: NodeRef, name: string): void {
    const text = typeof name === 'number' ? String(name) : name;
    checkName(text);
    this.#do({ do: 'set', id: idOf(node), name: text, fields: {}, since: sinceOf(node) });
  }

  /** Moves a node with all below it. */
  move(node: NodeRef, parent: NodeRef, position: Position = {}): void {
    this.#do({ do: 'move', id: idOf(node), place: placeOf(parent, position), since: sinceOf(node) });
  }

  /** Removes a node with all below it. */
  remove(node: NodeRef): void {
    this.#do({ do: 'remove', id: idOf(node), since: sinceOf(node) });
  }

  /**
   * The node with a path such as `/machines/web-1`; what is missing is created. Two transactions that create the same path create one
   * node. @throws EngineError `ambiguous`
   */
  async ensure(path: string, type: string = ''): Promise<string> {
    const names = path.split('/').slice(1).map(nameIn);
    if (!path.startsWith('/') || names.includes(''))
      throw new EngineError('bad_options', { detail: `the path ${JSON.stringify(path)} must consist of names` });
    this.#check();
    const ensured = this.#ensuring.then(async () => {
      let id = rootId;
      for (const [at, name] of names.entries())
        id =
          this.#ensured.get(`${id}/${name}`) ??
          (await this.#child(id, name, at === names.length - 1 ? type : '', path));
      return id;
    });
    this.#ensuring = ensured.catch(() => undefined);
    this.#unfinished += 1;
    return await ensured.finally(() => (this.#unfinished -= 1));
  }

  async #child(parent: string, name: string, type: string, path: string): Promise<string> {
    // That is how `pathOf` names a node without a name.
    const nameless = name.startsWith('~') ? await this.get(name.slice(1)) : undefined;
    if (nameless?.parent === parent && nameless.name === '') return nameless.id;
    const question = { is: 'children', id: parent, filter: { name }, orId: true } as const;
    const { value, at } = await this.#answer(question, false);
    const nodes = typeof value === 'string' ? [] : (value as DocumentNode[]);
    const [node] = nodes;
    if (node !== undefined) this.#readSet.answered(at, question, nodes);
    if (nodes.length > 1) throw new EngineError('ambiguous', { detail: path });
    const id = node?.id ?? (typeof value === 'string' ? value : ensuredId(parent, name));
    const isCurrent = at === this.#operations.length;
    if (node === undefined) {
      levelOf({ name, type });
      this.#do({ do: 'insert', id, type, name, fields: {}, place: { parent } });
      // It does not matter which transaction has made the node, as long as it is the only one.
      this.#readSet.answered(this.#operations.length, question, [{ id }]);
    }
    if (isCurrent) this.#ensured.set(`${parent}/${name}`, id);
    return id;
  }

  /**
   * Makes the changes visible to all; resolves with the revision that has them. May be called twice. In a checkpoint, it only
   * ends the transaction, and resolves with the revision that it has read, or 0.
   * @throws EngineError `conflict` with `conflicts`; then nothing has changed
   */
  async commit(): Promise<number> {
    if (this.#state === 'aborted') throw new EngineError('bad_options', { detail: 'the transaction was aborted' });
    this.#checkEnsured();
    this.#state = 'committed';
    // The reads of earlier questions count too.
    return await this.#sender.take(
      async () => (this.#revision ??= await this.#commit()),
      () => true,
    );
  }

  async #commit(): Promise<number> {
    if (this.#conflict !== undefined) throw this.#conflict;
    if (this.#options.isOfCheckpoint) return this.#base ?? 0;
    const first = await this.#options.port.commit(this.draft());
    if (typeof first === 'number') return first;
    this.#sentCount = 0;
    const second = await this.#options.port.commit(this.draft());
    if (typeof second === 'number') return second;
    throw new EngineError('unavailable', { detail: 'the owner has forgotten the transaction twice' });
  }

  /** Drops the changes, unless `commit()` has taken them. May be called twice. */
  async abort(): Promise<void> {
    if (this.#state === 'aborted' || (this.#state === 'committed' && this.#conflict === undefined)) return;
    this.#state = 'aborted';
    if (this.#base !== undefined) await this.#options.port.abort(this.id);
  }

  /** The draft for a commit: the operations that the owner has not received yet. `whole`: all of them, for an owner that may know none. */
  draft(whole: boolean = false): Draft {
    // Under its own id, the owner may still have the operations that questions have carried.
    if (this.#state === 'aborted') return { id: `${this.id}-aborted`, from: 0, operations: [] };
    this.#checkEnsured();
    return this.#draft(whole, this.#operations.length > 0 || this.#hasMoved);
  }

  #checkEnsured(): void {
    if (this.#unfinished > 0)
      throw new EngineError('bad_options', {
        detail: 'the transaction ended before its `ensure`, so an `await` is missing; `forEach` awaits nothing',
      });
  }

  #draft(whole: boolean, hasReadSet: boolean, to?: number): Draft {
    const from = whole ? 0 : this.#sentCount;
    const { scope, port } = this.#options;
    // The size is a lower bound, so a wide margin stays free.
    const maxReadBytes = port.isLocal ? Infinity : Math.max(1_024, (valueLimits.bytes - this.#size.bytes) / 3);
    const read = hasReadSet ? this.#readSet.pack(maxReadBytes) : undefined;
    this.#sets.clear();
    const operations = this.#operations.slice(from, to);
    return { id: this.id, base: this.#base, from, operations, ...(scope && { scope }), ...(read && { read }) };
  }

  protected override async ask(question: Question): Promise<unknown> {
    const { isReadOnly } = this.#options;
    const { value, at } = await this.#answer(question, !isReadOnly);
    if (!hasNodes(question)) return value;
    return (value as (DocumentNode | undefined)[]).map(
      (node) =>
        node &&
        (isReadOnly
          ? { ...node, fields: givenFields(node.fields) }
          : cloneableNode(node, this.#readSet.watched(at, node))),
    );
  }

  /** `isNoted`: whether the answer is in the read set before the next message, which may be the commit. */
  async #answer(question: Question, isNoted: boolean): Promise<Answer> {
    this.#check();
    const at = this.#operations.length;
    this.#sets.clear();
    // The first question travels alone, and so does one that carries operations: an earlier one that is repeated must not see those,
    // and later ones would carry them again.
    const reply = this.#sender.take(
      async () => {
        const answer = await (this.#base === undefined ? this.#sendFirst(question, at) : this.#send(question, at));
        if (isNoted) this.#readSet.answered(at, question, answer.value);
        return answer;
      },
      () => at > this.#sentCount || this.#base === undefined,
    );
    this.#options.onAsk?.(reply);
    return await reply;
  }

  /**
   * Sends the first question, which fixes the revision. An error names no revision, so after `not_found` it fixes one
   * and asks again. Otherwise an owner that forgets this transaction would begin it anew without checking that read.
   */
  async #sendFirst(question: Question, at: number): Promise<Answer> {
    try {
      return await this.#send(question, at);
    } catch (error) {
      if (!(error instanceof EngineError && error.code === 'not_found')) throw error;
      await this.#send({ is: 'revision' }, at);
      return this.#send(question, at);
    }
  }

  /** `at`: the number of its operations when it was asked. */
  async #send(question: Question, at: number): Promise<Answer> {
    const hasBase = this.#base !== undefined;
    const send = async (whole: boolean, hasReadSet: boolean): Promise<OwnerReply> => {
      this.#hasMoved ||= hasReadSet;
      const draft = this.#draft(whole, hasReadSet, at);
      try {
        // Only a read set lets the owner go on with a newer revision, even if it is empty.
        return await this.#options.port.ask(question, hasReadSet ? { read: '[]', ...draft } : draft);
      } catch (error) {
        const code = error instanceof EngineError ? error.code : undefined;
        if (code === 'gone' && !hasReadSet && !this.#options.isReadOnly) return send(true, true);
        if (code === 'conflict') this.#conflict = error as EngineError;
        // That something is not there is an answer as well.
        if (code === 'not_found' && hasBase) this.#readSet.missed(at, question);
        throw error;
      }
    };
    let answered = await send(false, false);
    if ('again' in answered) {
      this.#sentCount = 0;
      answered = await send(true, false);
    }
    if ('again' in answered)
      throw new EngineError('unavailable', { detail: 'the owner has forgotten the transaction twice' });
    this.#base = Math.min(this.#base ?? Infinity, answered.revision);
    this.#sentCount = Math.max(this.#sentCount, at);
    return { value: answered.value, at };
  }

  #do(operation: Operation): void {
    const size = { ...this.#size };
    const next = this.#copied(operation, size);
    const last = this.#sets.get(next.id);
    if (last === undefined || next.do !== 'set' || last.since !== next.since || 'name' in next)
      return this.#add([next], size);
    // The owner copies all fields of a node for each operation, so a loop over many fields becomes one.
    this.#check();
    Object.assign(last.fields, next.fields);
    this.#size = size;
  }

  #add(operations: readonly Operation[], size: Size): void {
    this.#check();
    this.#size = size;
    for (const operation of operations) {
      this.#operations.push(operation);
      if (operation.do === 'insert') this.#ensured.delete(`${operation.place.parent}/${operation.name}`);
      else if (operation.do !== 'set' || operation.name !== undefined) {
        this.#ensured.clear();
        this.#sets.clear();
      }
      if (operation.do === 'set') this.#sets.set(operation.id, operation);
    }
  }

  /** The operation with values of its own; adds it to `size`. @throws EngineError `bad_options` if no message can carry that */
  #copied(operation: Operation, size: Size): Operation {
    const { isLocal } = this.#options.port;
    const other = (value: object): unknown =>
      isLocal ? structuredClone(value) : value instanceof Error ? copiedError(value) : value;
    const limits = isLocal ? undefined : valueLimits;
    const copy =
      'fields' in operation ? { ...operation, fields: storedFields(operation.fields, size, other, limits) } : operation;
    const texts = operation.do === 'insert' ? operation.name.length + operation.type.length : 0;
    size.bytes += sizes[operation.do].bytes + operation.id.length + texts;
    size.items += sizes[operation.do].items;
    if (isLocal) return copy;
    if (size.badKey !== undefined)
      throw wrongValue(
        `a key must be well-formed text of at most ${shallowLimits.keyBytes} bytes, and inside of a value not __proto__; use a Map`,
        size.badKey,
      );
    if (size.levels > fieldLevels)
      throw new EngineError('bad_options', {
        detail: `the value of a field may have ${fieldLevels} levels, and cannot contain itself; make nodes of it`,
      });
    if (size.bytes > valueLimits.bytes || size.items > valueLimits.items)
      throw new EngineError('bad_options', {
        detail: `one transaction may change ${valueLimits.bytes} bytes and ${valueLimits.items} items, and this one has reached ${size.bytes} and ${size.items}; spread the changes over several`,
      });
    return copy;
  }

  #check(): void {
    this.#options.onUse?.();
    if (this.#state !== 'open') throw new EngineError('bad_options', { detail: `the transaction was ${this.#state}` });
  }
}

function placeOf(parent: NodeRef, position: Position): ChildPosition {
  if (typeof position !== 'object' || 'id' in position)
    throw wrongValue('a place must be { before: node } or { after: node }', position);
  refuseUnknown(position, ['before', 'after'], 'a place');
  const { before, after } = position;
  if (before !== undefined && after !== undefined)
    throw new EngineError('bad_options', { detail: '`before` cannot be combined with `after`' });
  return { parent: idOf(parent), before: before && idOf(before), after: after && idOf(after) };
}

function sinceOf(ref: NodeRef): number | undefined {
  return typeof ref === 'string' ? undefined : (ref as DocumentNode).revision;
}
