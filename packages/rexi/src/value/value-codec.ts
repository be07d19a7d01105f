// The codec for users' values: arguments, results and rows. Plain values take the fast paths in `fast/`. Other values
// are copied by `Walk` and packed by msgpackr; on receipt `guard` checks them before msgpackr decodes them.

// `msgpackr/pack` is imported, because msgpackr's main module would load its native part at once.
import { ClusterError, ProtocolError, refuseUnknown } from '@muster/base';
import { Packr, RESERVE_START_SPACE, Unpackr } from 'msgpackr/pack';
import { CloseCode } from '../close-code.ts';
import { addBallast } from '../ballast.ts';
import { LargeWriter } from './fast/large-writer.ts';
import { guard } from './guard.ts';
import { largeMemory, minLarge } from '../large-memory.ts';
import { excess, largeLimits, valueLimits } from './limits.ts';
import type { ValueLimits } from './limits.ts';
import { noteDecoded } from './native-strings.ts';
import { revive } from './revive.ts';
import { Shapes } from './shape.ts';
import type { Shape } from './shape.ts';
import { elsewhere, SmallValues } from './fast/small-value.ts';
import { spill } from './shape-overflow.ts';
import { ValueWriter } from './fast/value-writer.ts';
import { Walk } from './walk.ts';
import type { RefHook, Snapshot, WalkContext } from './snapshot.ts';
import { ATTACHED, ESCAPED, HEADER, MARKED, MAX_RECORDS } from './wire.ts';

export interface ValueCodecOptions {
  readonly limits?: Partial<ValueLimits>;
  readonly refs?: RefHook;
}

/** The encoder fills one buffer after the other, and each packed value keeps its whole buffer in memory. */
const SLAB = 8_192;
const LARGE = 65_536;

/** The values of one packed message. */
interface Packable {
  readonly tree: unknown;
  special: boolean;
  escapes: boolean;
  attaches: boolean;
  items: number;
  /** Its minimum size, if it goes into `largeMemory`. Otherwise 0. */
  bytes: number;
  /** Number of record definitions, or any number above the limit. */
  records: number;
}

/**
 * Packs and unpacks users' values. Each packed value is self-contained. Only own enumerable properties are sent, with
 * their values. A hole in an array becomes undefined. Without `Attachments`, a Uint8Array becomes a Buffer.
 */
export class ValueCodec {
  readonly limits: ValueLimits;
  readonly #context: WalkContext;
  readonly #small: SmallValues;
  readonly #writer: ValueWriter;
  #large: ValueCodec | undefined;
  /** Only a codec from `large` has one. */
  #largeWriter: LargeWriter | undefined;
  readonly #packr = new Packr({
    structuredClone: false,
    moreTypes: true,
    useToJSON: false,
    maxSharedStructures: 0,
    maxOwnStructures: MAX_RECORDS,
  });
  readonly #unpackr = new Unpackr({
    structuredClone: false,
    mapsAsObjects: false,
    useRecords: true,
    copyBuffers: true,
  });

  constructor(options: ValueCodecOptions = {}) {
    refuseUnknown(options, ['limits', 'refs'], 'ValueCodec');
    this.limits = { ...valueLimits, ...options.limits };
    this.#small = new SmallValues(this.limits);
    this.#writer = new ValueWriter(this.limits);
    this.#context = { limits: this.limits, refs: options.refs, shapes: new Shapes() };
  }

  /** The same codec with the limits of arguments and results. It packs into `largeMemory`. @internal */
  large(): ValueCodec {
    if (this.#large !== undefined) return this.#large;
    const { refs } = this.#context;
    const limits = { ...largeLimits, depth: this.limits.depth, keyBytes: this.limits.keyBytes };
    const large = new ValueCodec({ limits, ...(refs && { refs }) });
    large.#largeWriter = new LargeWriter(limits);
    return (this.#large = large);
  }

  /**
   * Checks, copies and packs a value. `root`: the start of the path in errors.
   * @throws ClusterError `not_serializable` with the path in its message and `detail`
   */
  pack(value: unknown, root = 'value'): Buffer {
    return this.packPlain(value) ?? this.packSnapshot(this.snapshot(value, root));
  }

  /** Packs a value that has only plain data, and so no references. Undefined: the value needs `pack`. */
  packPlain(value: unknown): Buffer | undefined {
    return this.#writer.pack(value) ?? (this.#writer.isFull ? this.#largeWriter?.pack(value) : undefined);
  }

  /**
   * Returns a checked copy that is independent of `value`, except for large binaries (see `shares`).
   * @throws ClusterError `not_serializable` with the path in its message and `detail`
   */
  snapshot(value: unknown, root = 'value'): Snapshot {
    return new Walk(this.#context).run(value, root);
  }

  /** @throws ClusterError `not_serializable` if the packed form exceeds a limit */
  packSnapshot(snapshot: Snapshot): Buffer {
    const { tree, special, escapes, attaches, items, shapes } = snapshot;
    const bytes = this.#largeWriter === undefined ? 0 : snapshot.bytes;
    return this.#encode({ tree, special, escapes, attaches, items, bytes, records: shapes.length });
  }

  /**
   * Packs snapshots as a batch.
   * @throws ClusterError `not_serializable` if together they exceed a limit
   */
  packRows(snapshots: readonly Snapshot[]): Buffer {
    return this.#encode(this.#batch(snapshots));
  }

  /** @throws ProtocolError `badValue` */
  unpack(bytes: Uint8Array): unknown {
    const small = this.#small.read(bytes);
    if (small !== elsewhere) return small;
    addBallast(guard(bytes, this.limits));
    return this.#decode(bytes);
  }

  /** Unpacks a small value that has only plain data, and so no references. Undefined: the value may need `unpack`. */
  unpackPlain(bytes: Uint8Array): unknown {
    const small = this.#small.read(bytes);
    return small === elsewhere ? undefined : small;
  }

  /**
   * Unpacks a batch with exactly `count` rows.
   * @throws ProtocolError `badValue`
   */
  unpackRows(bytes: Uint8Array, count: number): unknown[] {
    const few = this.unpackFewRows(bytes, count);
    if (few !== undefined) return few;
    addBallast(guard(bytes, this.limits, count));
    return this.#decode(bytes) as unknown[];
  }

  /**
   * Unpacks a batch of few plain rows, which take about as much memory as their bytes, and contain no references.
   * Undefined: it is another kind of batch, or an invalid one.
   */
  unpackFewRows(bytes: Uint8Array, count: number): unknown[] | undefined {
    const few = this.#small.readRows(bytes, count);
    return few === elsewhere ? undefined : few;
  }

  #batch(snapshots: readonly Snapshot[]): Packable {
    const rows: Packable = {
      tree: snapshots.map(({ tree }) => tree),
      special: false,
      escapes: false,
      attaches: false,
      items: 1,
      bytes: 0,
      records: 0,
    };
    const id = this.#context.shapes.begin();
    let last: readonly Shape[] | undefined;
    for (const { items, bytes, special, escapes, attaches, shapes } of snapshots) {
      if (bytes >= minLarge) rows.bytes += bytes;
      rows.items += items;
      rows.special ||= special;
      rows.escapes ||= escapes;
      rows.attaches ||= attaches;
      if (shapes !== last) rows.records += countNew(shapes, id);
      last = shapes;
    }
    return rows;
  }

  #encode(packable: Packable): Buffer {
    const { tree, items, special } = packable.records > MAX_RECORDS ? this.#spill(packable) : packable;
    if (packable.items > this.limits.items) refuse(`more than ${this.limits.items} items`);
    if (items > this.limits.items) refuseShapes(items, this.limits.items);
    const bytes = packable.bytes < minLarge ? this.#write(tree) : this.#writeLarge(tree, packable.bytes + 8 * items);
    bytes[0] = HEADER | (special ? MARKED : 0) | (packable.escapes ? ESCAPED : 0) | (packable.attaches ? ATTACHED : 0);
    return bytes.length <= this.limits.bytes ? bytes : refuse(excess(this.limits, 'bytes'));
  }

  #write(tree: unknown): Buffer {
    const bytes = this.#packr.pack(tree, RESERVE_START_SPACE | 1);
    if (bytes.length > LARGE) this.#packr.useBuffer(Buffer.allocUnsafeSlow(SLAB));
    return bytes;
  }

  /** Packs into `largeMemory`. If `size` is too small, the encoder allocates a buffer itself. */
  #writeLarge(tree: unknown, size: number): Buffer {
    const memory = largeMemory.take(size + SLAB);
    this.#packr.useBuffer(memory);
    try {
      const bytes = this.#packr.pack(tree, RESERVE_START_SPACE | 1);
      if (bytes.buffer === memory.buffer) return largeMemory.fit(memory, bytes.length);
      largeMemory.release(memory);
      return bytes;
    } finally {
      this.#packr.useBuffer(Buffer.allocUnsafeSlow(SLAB));
    }
  }

  #spill(packable: Packable): Packable {
    const spilled = spill(packable.tree, this.#context.shapes);
    return { ...packable, tree: spilled.tree, items: packable.items + spilled.items, special: true };
  }

  #decode(bytes: Uint8Array): unknown {
    noteDecoded(bytes.length);
    try {
      // A separate Buffer, because the decoder adds a property to its input and uses its class for binaries.
      const body = Buffer.from(bytes.buffer, bytes.byteOffset + 1, bytes.byteLength - 1);
      const value: unknown = this.#unpackr.unpack(body);
      // The decoder keeps a view of its last input, and small values never reach it.
      if (bytes.length > valueLimits.bytes) this.#unpackr.unpack(Buffer.alloc(1));
      return (bytes[0]! & MARKED) === 0 ? value : revive(value, this.#context.refs);
    } catch (error) {
      if (error instanceof ProtocolError) throw error;
      throw new ProtocolError(CloseCode.badValue, `A value cannot be decoded: ${String(error)}`);
    }
  }
}

/** Counts the shapes that are new in this batch. */
function countNew(shapes: readonly Shape[], id: number): number {
  let count = 0;
  for (const shape of shapes) {
    if (shape.seen !== id) count++;
    shape.seen = id;
  }
  return count;
}

function refuse(what: string): never {
  throw new ClusterError('not_serializable', `The values cannot be sent together: ${what}.`);
}

function refuseShapes(items: number, max: number): never {
  const why = `its objects have more than ${MAX_RECORDS} different sets of keys, so it counts as ${items} items, more than ${max}`;
  const todo = 'Give the objects the same keys, with undefined where a field is missing, or send them as rows';
  throw new ClusterError('not_serializable', `The value is not serializable: ${why}. ${todo}.`);
}
