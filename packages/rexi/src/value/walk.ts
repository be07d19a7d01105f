// Checks and copies a user's value before it is packed.
// `Walk` visits each object once: it counts items and bytes against the limits, copies plain objects and arrays, leaves
// built-in classes to forms.ts, and turns errors and references into marked maps (see wire.ts). It tracks its path, so
// that a rejection names the offending field.

import { types } from 'node:util';
import type { Attachments } from './attachments.ts';
import { currentAttachments, isAttachment, misplaced } from './attachments.ts';
import { dataOf, flawOf, hasJsonForm, isConverting } from './conversion.ts';
import { errorClass, errorFields, ownFields, withOwn } from './error-form.ts';
import { SHARED_BYTES, fitsBig, forms, isInt64, realms, type View } from './forms.ts';
import { excess } from './limits.ts';
import { Refusal, explain, pathOf } from './refusal.ts';
import type { Step } from './refusal.ts';
import type { Shape } from './shape.ts';
import type { Snapshot, WalkContext } from './snapshot.ts';
import {
  BIG_BYTES,
  escapeKey,
  HEAVY,
  mapWeight,
  MARK,
  MAX_RECORDS,
  needsEscape,
  survivesUtf8,
  unfitField,
  unfitKey,
} from './wire.ts';
import type { Kind } from './wire.ts';

/** The maximum number of steps shown of the path to a value that is too deep. */
const maxShownSteps = 40;
const NONE: never[] = [];
const UNFIT_TYPE = 'the key of a Map must be a string, number, boolean, null, undefined or a bigint of at most 64 bits';

/** The position of a walk: the containers from depth 1, and the step within each. */
interface Trail {
  readonly steps: Step[];
  readonly above: object[];
}
const NO_TRAIL: Trail = { steps: [], above: [] };

/** The copy of a container, and the items and bytes that it added to the totals. */
interface Copy {
  readonly tree: unknown;
  readonly items: number;
  readonly bytes: number;
  /** The number of nesting levels below it. */
  readonly height: number;
  /** Where its keys begin and end in `refs`. */
  readonly refs: readonly [number, number];
}

/** The walk remembers the containers in which its count of items passes a multiple of 2 to this power. */
const rememberedBits = 8;

/** Why shared memory is rejected: code written for a thread pool expects to see the job's writes. */
const sharedMemory =
  'it is a view of a SharedArrayBuffer, which a job in another process cannot write to; pass a copy (view.slice()), and return the data from the job';

/** A walk over a value. It is also the resulting snapshot, to save an object per row. */
export class Walk implements Snapshot {
  tree: unknown = undefined;
  special = false;
  escapes = false;
  attaches = false;
  shares = false;
  items = 1;
  bytes = 1;
  refs: string[] = NONE;
  shapes: readonly Shape[] = NONE;
  readonly #context: WalkContext;
  readonly #id: number;
  #trail: Trail = NO_TRAIL;
  /**
   * Copies of large containers. A repeated container is only counted again, not copied. Otherwise a small value with
   * shared parts could fill the heap before it is rejected.
   */
  #copies: Map<object, Copy> | undefined;
  #deepest = 0;
  #root = '';
  /** The own fields of errors that are being converted, from the outside in. */
  #errorFieldPath: readonly string[] = NONE;

  constructor(context: WalkContext) {
    this.#context = context;
    this.#id = context.shapes.begin();
  }

  /** @throws ClusterError `not_serializable` */
  run(value: unknown, root: string): this {
    this.#root = root;
    try {
      this.tree = this.plain(value) ? value : this.convert(value, '', 0);
      this.weigh(0, 0, 0); // Checks the limit for the text in the last container.
      this.#trail = NO_TRAIL;
      return this;
    } catch (error) {
      throw explain(error, root);
    }
  }

  /** Whether `value` is sent unchanged, like most fields of rows. */
  plain(value: unknown): boolean {
    if (typeof value === 'string') {
      this.bytes += value.length;
      return survivesUtf8(value);
    }
    if (typeof value === 'number') return value !== 0 || !Object.is(value, -0);
    return value === null || value === undefined || typeof value === 'boolean';
  }

  /** Returns the sent form of a value that is not plain. `step`: its position in the container at `depth`. */
  convert(value: unknown, step: Step, depth: number): unknown {
    switch (typeof value) {
      case 'object':
        return this.#object(value as object, step, depth);
      case 'bigint':
        return fitsBig(value) ? value : this.refuse(`a bigint may have at most ${8 * BIG_BYTES} bits`, step, depth);
      case 'number':
        return this.#markedLeaf('-0', [], step, depth);
      case 'string':
        return this.#markedLeaf('utf16', [['bytes', Buffer.from(value, 'utf16le')]], step, depth);
      default:
        return this.refuse(`a ${typeof value} cannot be sent`, step, depth);
    }
  }

  /** Adds to the weight and checks the limits. */
  weigh(items: number, bytes: number, depth: number): void {
    const { limits } = this.#context;
    this.items += items;
    this.bytes += items + bytes;
    if (this.items > limits.items) this.refuse(excess(limits, 'items'), undefined, depth);
    if (this.bytes > limits.bytes) this.refuse(excess(limits, 'bytes'), undefined, depth);
  }

  /** Returns whether the bytes stay shared with the user's value. */
  share(view: View, depth: number): boolean {
    if (this.#root === 'args' && types.isSharedArrayBuffer(view.buffer)) this.refuse(sharedMemory, undefined, depth);
    const shared = view.byteLength >= SHARED_BYTES;
    if (shared) this.shares = true;
    return shared;
  }

  /** A map that represents another value. */
  marked(kind: Kind, fields: Iterable<readonly [string, unknown]>, depth: number): Map<string, unknown> {
    const map = new Map<string, unknown>([[MARK, kind], ...fields]);
    this.special = true;
    this.weigh(mapWeight(map.size), 0, depth);
    return map;
  }

  /** A marked map for a value that is no container. It still takes one level of nesting. */
  #markedLeaf(kind: Kind, fields: readonly (readonly [string, unknown])[], step: Step, depth: number): unknown {
    const { depth: max } = this.#context.limits;
    if (depth >= this.#deepest) this.#deepest = depth + 1;
    if (depth >= max)
      this.refuse(`${kind} needs a level of its own, which exceeds the maximum depth of ${max}`, step, depth);
    this.weigh(fields.length * (HEAVY - 1), 0, depth);
    return this.marked(kind, fields, depth);
  }

  mapKey(key: unknown, depth: number): void {
    const { keyBytes } = this.#context.limits;
    const fits = typeof key === 'bigint' ? isInt64(key) : this.plain(key);
    const problem = typeof key === 'string' ? unfitKey(key, keyBytes) : fits ? undefined : UNFIT_TYPE;
    if (problem !== undefined) this.refuse(problem, undefined, depth);
  }

  /** Rejects the value and ends the walk. Without a step, the container at `depth` itself is rejected. */
  refuse(why: string, step: Step | undefined, depth: number): never {
    const steps = this.#trail.steps.slice(1, depth);
    if (step !== undefined && depth > 0) steps.push(step);
    throw new Refusal(why, steps.map(pathOf).join(''));
  }

  #object(value: object, step: Step, above: number): unknown {
    const depth = above + 1;
    this.#enter(value, step, depth);
    const copy = this.#copies?.get(value);
    if (copy !== undefined && depth + copy.height <= this.#context.limits.depth) return this.#reuse(copy, depth);
    const { items, bytes } = this;
    const firstRef = this.refs.length;
    const outer = this.#deepest;
    this.#deepest = depth;
    const tree = this.#copy(value, step, depth);
    if (items >> rememberedBits !== this.items >> rememberedBits)
      (this.#copies ??= new Map()).set(value, {
        tree,
        items: this.items - items,
        bytes: this.bytes - bytes,
        height: this.#deepest - depth,
        refs: [firstRef, this.refs.length],
      });
    if (outer > this.#deepest) this.#deepest = outer;
    return tree;
  }

  #reuse({ tree, items, bytes, height, refs: [first, end] }: Copy, depth: number): unknown {
    this.weigh(items, bytes - items, depth);
    this.#deepest = Math.max(this.#deepest, depth + height);
    for (let at = first; at < end; at++) this.refs.push(this.refs[at]!);
    return tree;
  }

  #copy(value: object, step: Step, depth: number): unknown {
    const prototype = Object.getPrototypeOf(value) as object | null;
    if (prototype === Object.prototype || prototype === null) return this.#record(value, depth);
    if (prototype === Array.prototype && Array.isArray(value)) return this.#array(value, depth);
    const behind = this.#context.refs?.behind?.(value);
    if (behind !== undefined) return this.#object(behind, step, depth - 1);
    const form = forms.get(prototype);
    return form ? form(this, value as never, depth) : this.#instance(value, prototype, depth);
  }

  #enter(value: object, step: Step, depth: number): void {
    // The first arrays have room for one level, which is enough for most rows. A growing array would reserve room for
    // 17.
    if (this.#trail === NO_TRAIL) this.#trail = { steps: [step], above: [NONE, value] };
    const { steps, above } = this.#trail;
    steps[depth - 1] = step;
    above[depth] = value;
    if (depth > this.#context.limits.depth) this.#tooDeep(depth);
  }

  /** Every cycle ends here, so there is no separate search for cycles. */
  #tooDeep(depth: number): never {
    const { above } = this.#trail;
    const again = above.findIndex((container, at) => at > 0 && above.indexOf(container) < at);
    if (again > 0 && again <= depth) this.refuse('it contains itself', undefined, again);
    return this.refuse(`nested deeper than ${depth - 1}`, undefined, Math.min(depth, maxShownSteps));
  }

  #record(value: object, depth: number): unknown {
    // The copy comes first. It can be checked without getters or Proxies changing it.
    const tree: Record<string, unknown> = { ...value };
    if (this.#converts && hasJsonForm(tree)) return this.#substitute((value as typeof tree).toJSON(), depth);
    let shape = this.#context.shapes.root;
    let size = 0;
    for (const key in tree) {
      shape = shape.key === key ? shape.next! : this.#step(shape, key, depth);
      const item = tree[key];
      if (!this.plain(item)) this.#field(tree, key, depth);
      size++;
    }
    if (!shape.record) return this.#markedObject(tree, depth);
    this.weigh(size, 0, depth);
    this.#noteShape(shape);
    return tree;
  }

  #markedObject(tree: Record<string, unknown>, depth: number): unknown {
    const keys = Object.keys(tree);
    if (keys.some(needsEscape)) this.escapes = true;
    return this.marked(
      'object',
      keys.map((key) => [escapeKey(key), tree[key]]),
      depth,
    );
  }

  #field(tree: Record<string, unknown>, key: string, depth: number): void {
    // The loop also visits enumerable properties of Object.prototype, which are not sent.
    if (Object.hasOwn(tree, key)) tree[key] = this.convert(tree[key], key, depth);
  }

  #step(shape: Shape, key: string, depth: number): Shape {
    const known = shape.follow(key);
    if (known) return known;
    const problem = unfitField(key, this.#context.limits.keyBytes);
    if (problem !== undefined) this.refuse(problem, undefined, depth);
    return this.#context.shapes.grow(shape, key);
  }

  #noteShape(shape: Shape): void {
    if (shape.seen === this.#id) return;
    shape.seen = this.#id;
    if (this.shapes === NONE) this.shapes = shape.single;
    else if (this.shapes.length <= MAX_RECORDS) this.shapes = [...this.shapes, shape];
  }

  #array(value: readonly unknown[], depth: number): unknown[] {
    const { length } = value;
    this.weigh(length, 0, depth);
    const tree: unknown[] = [];
    for (let index = 0; index < length; index++) {
      const item = value[index];
      tree.push(this.plain(item) ? item : this.convert(item, index, depth));
    }
    return tree;
  }

  #instance(value: object, prototype: object, depth: number): unknown {
    const key = this.#context.refs?.encode(value);
    if (key !== undefined) return this.#ref(key, depth);
    const className = errorClass(value);
    if (className === undefined) return this.#foreign(value, prototype, depth);
    const fields = new Map<string, unknown>();
    for (const [name, item] of errorFields(value as Error, className))
      fields.set(name, this.plain(item) ? item : this.convert(item, name, depth));
    const own = this.#ownFields(value, depth);
    if (own.length > 0) fields.set('errors', withOwn((fields.get('errors') ?? []) as unknown[], own));
    return this.marked('error', fields, depth);
  }

  /** Handles an object of a built-in class from another realm. */
  #foreign(value: object, prototype: object, depth: number): unknown {
    const own = realms.ownOf(prototype);
    if (own === Object.prototype) return this.#record(value, depth);
    if (own === Array.prototype && Array.isArray(value)) return this.#array(value, depth);
    const form = own && forms.get(own);
    if (form !== undefined) return form(this, value as never, depth);
    if (isAttachment(value)) return this.#attached(this.attachments?.formOf(value) ?? misplaced, depth);
    if (this.#converts) return this.#asData(value, prototype, depth);
    return this.refuse(`${describe(value)} cannot be sent`, undefined, depth);
  }

  /**
   * Whether class instances are converted to plain data. Never in an error's fields: those of HTTP clients hold
   * credentials.
   */
  get #converts(): boolean {
    return isConverting() && this.#errorFieldPath.length === 0;
  }

  /** Undefined: the value is stored, or its reader takes none. */
  get attachments(): Attachments | undefined {
    return this.#converts ? currentAttachments() : undefined;
  }

  #attached(form: ReturnType<Attachments['formOf']>, depth: number): unknown {
    if (typeof form === 'string') return this.refuse(form, undefined, depth);
    this.attaches = true;
    this.weigh(HEAVY - 1, form.bytes, depth);
    const fields = form.fields.map(
      ([name, item]) =>
        [name, Buffer.isBuffer(item) || this.plain(item) ? item : this.convert(item, name, depth)] as const,
    );
    return this.marked(form.kind, fields, depth);
  }

  /** Sends an instance as the plain data that it stands for. */
  #asData(value: object, prototype: object, depth: number): unknown {
    const json = hasJsonForm(value) ? value.toJSON() : value;
    if (json !== value) return this.#substitute(json, depth);
    const flaw = flawOf(value, prototype);
    if (flaw !== undefined)
      this.refuse(
        `${describe(value)} cannot be sent, since ${flaw}; send plain data, or an object with toJSON()`,
        undefined,
        depth,
      );
    if (Array.isArray(value)) return this.#array(value, depth);
    return this.#record(dataOf(value, prototype), depth);
  }

  /** Sends `value` in place of the object at `depth`. */
  #substitute(value: unknown, depth: number): unknown {
    return this.plain(value) ? value : this.convert(value, this.#trail.steps[depth - 1] ?? '', depth - 1);
  }

  /** Returns the error's other fields as alternating names and values. Fields that cannot be sent are left out. */
  #ownFields(error: object, depth: number): unknown[] {
    const own: unknown[] = [];
    for (const [name, value] of ownFields(error)) {
      const { items, bytes, escapes, refs } = this;
      const [count, deepest] = [refs.length, this.#deepest];
      const outer = this.#errorFieldPath;
      this.#errorFieldPath = [...outer, name];
      try {
        // The field is nested in two lists, which also count.
        this.weigh(4, name.length, depth);
        own.push(...[name, value].map((item) => (this.plain(item) ? item : this.#inLists(item, name, depth))));
      } catch (refusal) {
        // Within a nested error, the whole outer field is left out, unless that is the `errors` of a validation. Trying
        // each field at every depth would take too long.
        if (outer.length > (outer[0] === 'errors' ? 1 : 0)) throw refusal;
        Object.assign(this, { items, bytes, escapes, refs: count === 0 ? NONE : refs.slice(0, count) });
        this.#copies = undefined;
        this.#deepest = deepest;
      } finally {
        this.#errorFieldPath = outer;
      }
    }
    return own;
  }

  #inLists(item: unknown, name: string, depth: number): unknown {
    this.#enter(NONE, 'errors', depth + 1);
    this.#enter(NONE, name, depth + 2);
    return this.convert(item, name, depth + 2);
  }

  #ref(key: string, depth: number): unknown {
    if (this.refs === NONE) this.refs = [];
    this.refs.push(key);
    this.bytes += key.length;
    return this.marked('ref', [['key', key]], depth);
  }
}

function describe(value: object): string {
  const { constructor } = value;
  const name = typeof constructor === 'function' ? constructor.name : '';
  return name === '' ? 'an object of an unknown class' : `an object of class ${name}`;
}
