/**
 * The read set of a transaction, for optimistic concurrency. Its client notes each query with a digest of the answer, and the owner repeats
 * the queries when it merges. If all answers are the same, the transaction would have done the same after all others. The owner needs no
 * memory for that.
 */
import { createHash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { Conflict } from '../errors.ts';
import { EngineError } from '../errors.ts';
import { allowCloning, cloneableProxy } from './cloning.ts';
import type { DocumentNode, Question } from './queries.ts';
import { answer, hasNodes } from './queries.ts';
import type { Fields, Tree } from './tree.ts';
import { pathIn, recordIn } from './tree.ts';
import { givenFields, givenName, own, storedName, tagged } from './values.ts';

/** One field of a node, or without `field` the names of all. */
interface FieldRead {
  readonly is: 'field';
  readonly id: string;
  readonly field?: string | undefined;
}

/** `at`: the number of operations that the transaction had made by then. */
export type ReadEntry = readonly [at: number, asked: Question | FieldRead, digest: string];

/** A read set as it travels: JSON, deflated if it is long. `all`: the reads are too many, so any change counts. */
export type PackedReadSet = Uint8Array | `[${string}]` | 'all';

const notFound = 'not found';

export class ReadSet {
  /** Digests by the JSON of the rest of their entry. */
  readonly #digests: Map<string, string> = new Map();

  constructor() {
    allowCloning();
  }

  answered(at: number, question: Question, value: unknown): void {
    this.#note(at, question, () => digestOf(essenceOf(question, value)));
  }

  missed(at: number, question: Question): void {
    this.#note(at, question, () => notFound);
  }

  /**
   * Wraps a node's fields in a proxy that records each read, also of a missing field. Changes to unread fields are then
   * no conflict.
   */
  watched(at: number, { id, fields }: DocumentNode): Fields {
    const noteRead = (field?: string): void =>
      this.#note(at, { is: 'field', id, field }, () => digestOf(lookAt(fields, field)));
    const looking =
      <T>(then: (target: Fields, key: string | symbol) => T) =>
      (target: Fields, key: string | symbol): T => {
        if (typeof key === 'string') noteRead(storedName(key));
        return then(target, key);
      };
    return cloneableProxy<Fields>(
      { ...givenFields(fields) },
      {
        get: looking<unknown>(Reflect.get),
        has: looking(Reflect.has),
        getOwnPropertyDescriptor: looking(Reflect.getOwnPropertyDescriptor),
        ownKeys: (target) => (noteRead(), Reflect.ownKeys(target)),
      },
    );
  }

  /** `maxBytes` limits the packed size. */
  pack(maxBytes: number): PackedReadSet | undefined {
    if (this.#digests.size === 0) return undefined;
    const json = `[${Array.from(this.#digests, ([key, digest]) => `[${key},"${digest}"]`).join(',')}]` as const;
    if (json.length < 1_000) return json;
    const packed = deflateRawSync(json, { level: 1 });
    return packed.length > maxBytes ? 'all' : packed;
  }

  #note(at: number, asked: Question | FieldRead, digest: () => string): void {
    const key = `${at},${JSON.stringify(asked)}`;
    if (!this.#digests.has(key)) this.#digests.set(key, digest());
  }
}

/** The reads by the number of operations before them. */
export function unpacked(packed: Exclude<PackedReadSet, 'all'>): Map<number, ReadEntry[]> {
  const readSet = new Map<number, ReadEntry[]>();
  const json = typeof packed === 'string' ? packed : inflateRawSync(packed).toString();
  for (const reading of JSON.parse(json) as ReadEntry[]) {
    const others = readSet.get(reading[0]);
    if (others === undefined) readSet.set(reading[0], [reading]);
    else others.push(reading);
  }
  return readSet;
}

/** The conflict, if this tree gives another answer. */
export function outdated(tree: Tree, [, asked, digest]: ReadEntry): Conflict | undefined {
  const id = 'id' in asked ? asked.id : asked.is === 'get' && asked.ids.length === 1 ? (asked.ids[0] ?? '') : '';
  const conflict = (field: string, theirs?: unknown): Conflict => {
    const where = recordIn(tree, id) === undefined ? id || 'a node' : pathIn(tree, id);
    const path = 'path' in asked ? asked.path : 'text' in asked ? asked.text.slice(0, 200) : where;
    return { path, id, field, mine: undefined, theirs };
  };
  if (digestIn(tree, asked) === digest) return undefined;
  if (asked.is !== 'field' || asked.field === undefined) return conflict('@read');
  return conflict(givenName(asked.field), own(recordIn(tree, id)?.fields, asked.field));
}

/** Whether two trees differ in anything that was read. */
export function differIn(read: PackedReadSet, one: Tree, other: Tree): boolean {
  if (read === 'all') return one !== other;
  return [...unpacked(read).values()].flat().some(([, asked]) => digestIn(one, asked) !== digestIn(other, asked));
}

function digestIn(tree: Tree, asked: Question | FieldRead): string {
  if (asked.is === 'field') return digestOf(lookAt(recordIn(tree, asked.id)?.fields ?? {}, asked.field));
  try {
    const now = answer(tree, asked, () => undefined);
    return digestOf(essenceOf(asked, now));
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    return error.code === 'not_found' ? notFound : error.code;
  }
}

function lookAt(fields: Fields, field: string | undefined): unknown {
  return field === undefined ? Object.keys(fields).toSorted() : own(fields, field);
}

/**
 * The part of an answer that counts for conflicts. It omits fields, which count only when they are read, and keeps only
 * the ids for `ensure`.
 */
function essenceOf(question: Question, value: unknown): unknown {
  if (!hasNodes(question) || !Array.isArray(value)) return value;
  const nodes = value as (Pick<DocumentNode, 'id' | 'type' | 'name' | 'parent'> | undefined)[];
  if ('orId' in question) return nodes.map((node) => node?.id);
  return JSON.stringify(nodes.map((node) => node && [node.id, node.type, node.name, node.parent]));
}

function digestOf(value: unknown): string {
  // An `ObjectRef` is its key, and an error its message.
  const json = JSON.stringify(tagged(value, (other) => String((other as { key?: string }).key ?? other)));
  return createHash('sha256').update(json).digest('base64url').slice(0, 12);
}
