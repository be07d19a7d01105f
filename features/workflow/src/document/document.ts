/**
 * `Document`, the user's handle of the tree that a workflow's steps share: reads, transactions, watching and export.
 */
import { readPage } from '../pages.ts';
import { systemEntropy, refuseUnknown, type Entropy } from '@muster/base';
import { EngineError } from '../errors.ts';
import type { NewNode } from './new-node.ts';
import { rootType } from './new-node.ts';
import type { DocumentChange } from './owner.ts';
import type { DocumentPort } from './port.ts';
import { localPort } from './port.ts';
import type { DocumentNode, Question } from './queries.ts';
import { hasNodes, page } from './queries.ts';
import type { NodeRef } from './reader.ts';
import { idOf, Reader } from './reader.ts';
import type { Scope } from './scope.ts';
import { checkPattern } from './scope.ts';
import { Transaction } from './transaction.ts';
import { rootId, volatileId } from './tree.ts';
import { givenFields } from './values.ts';

/** Options of `document.update`. */
export interface UpdateOptions extends Scope {
  /** Maximum number of attempts if others change meanwhile what it reads or writes. Default 10. */
  readonly attempts?: number | undefined;
}

/** Options of `document.watch`. */
export interface WatchOptions {
  /** Begin behind this revision. Default: the present one. */
  readonly after?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * A tree of nodes with ids, names, types and fields, which its owner keeps. It is the same in this process
 * (`new Document()`) and on a cluster (`engine.document`).
 */
export class Document extends Reader {
  readonly #port: DocumentPort;
  /** Ids of one handle begin alike, and are counted. */
  readonly #prefix: string;
  #count: number = 0;

  constructor(port: DocumentPort = localPort(), entropy: Entropy = systemEntropy) {
    super();
    this.#port = port;
    this.#prefix = Buffer.from(entropy.bytes(9)).toString('base64url');
  }

  /** Changes that become visible together. Declared paths are enforced. */
  begin(scope: Scope = {}): Transaction {
    refuseUnknown(scope, ['reads', 'writes', 'attempts'], 'a transaction');
    for (const pattern of [...(scope.reads ?? []), ...(scope.writes ?? [])]) checkPattern(pattern);
    return new Transaction({ port: this.#port, newId: this.#newId, scope });
  }

  /**
   * Runs a change in a transaction, again if there is a conflict.
   * @example
   * await document.update(async (change) => {
   *   const counter = await change.one('/counter');
   *   change.set(counter, { value: Number(counter.fields['value']) + 1 });
   * });
   * @throws EngineError
   */
  async update<T>(
    change: (transaction: Transaction) => T | Promise<T>,
    { attempts = 10, ...scope }: UpdateOptions = {},
  ): Promise<T> {
    for (let attempt = 1; ; attempt += 1) {
      const transaction = this.begin(scope);
      try {
        const result = await change(transaction);
        await transaction.commit();
        return result;
      } catch (error) {
        await transaction.abort();
        if (!(error instanceof EngineError && error.code === 'conflict') || attempt >= attempts) throw error;
      }
    }
  }

  /**
   * Yields the changes of the document. If much changes at once, it comes as one step.
   * @example
   * for await (const { revision, changes } of document.watch()) console.log(revision, changes);
   * @throws EngineError `gone` if `after` is too old
   */
  async *watch(options: WatchOptions = {}): AsyncIterable<DocumentChange> {
    refuseUnknown(options, ['after', 'signal'], 'watch');
    const { after, signal = new AbortController().signal } = options;
    for await (const { revision, changes } of this.#port.watch(after, signal))
      yield { revision, changes: changes.map((change) => ({ ...change, node: given(change.node) })) };
  }

  /** A node or a path with all below it as plain data, at one revision. The scratch part is left out. @throws EngineError */
  async export(ref: NodeRef = rootId): Promise<NewNode> {
    const transaction = new Transaction({ port: this.#port, newId: this.#newId, isReadOnly: true });
    try {
      const top = await (idOf(ref).startsWith('/') ? transaction.one(idOf(ref)) : transaction.get(ref));
      if (top === undefined) throw new EngineError('not_found', { detail: `there is no node ${idOf(ref)}` });
      const isMarked = top.id === rootId && Object.keys(top.fields).length > 0;
      const made = new Map([[top.id, plain(isMarked ? { ...top, type: rootType } : top)]]);
      let max = page;
      for (let after: string | undefined; ;) {
        const { items: nodes, count } = await readPage(max, (count) => transaction.descendants(top, { count, after }));
        max = count;
        for (const node of nodes) {
          const parent = made.get(node.parent);
          if (node.id === volatileId || parent === undefined) continue;
          const copy = plain(node);
          made.set(node.id, copy);
          parent.children.push(copy);
        }
        after = nodes.at(-1)?.id;
        if (nodes.length < count) return made.get(top.id) ?? plain(top);
      }
    } finally {
      await transaction.abort();
    }
  }

  protected override async ask(question: Question): Promise<unknown> {
    const answered = await this.#port.ask(question);
    if ('again' in answered) return undefined;
    return hasNodes(question) ? (answered.value as (DocumentNode | undefined)[]).map(given) : answered.value;
  }

  readonly #newId = (): string => {
    this.#count += 1;
    return `${this.#prefix}${this.#count.toString(36)}`;
  };
}

function given(node: DocumentNode | undefined): DocumentNode | undefined {
  if (node === undefined) return undefined;
  const fields = givenFields(node.fields);
  return fields === node.fields ? node : { ...node, fields };
}

type Plain = Omit<NewNode, 'children'> & { readonly children: Plain[] };

function plain({ type, name, fields }: DocumentNode): Plain {
  return {
    ...(type && { type }),
    ...(name && { name }),
    ...(Object.keys(fields).length > 0 && { fields }),
    children: [],
  };
}
