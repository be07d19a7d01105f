// Tracks the state of a durable actor without `apply` in its executor: packs it after each change, gives the
// difference for the log, and undoes unsaved changes.

import { orUndefined } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { ClusterError, largeMemory } from '@muster/rexi';
import { maxListBytes } from '../agent/journal/journal-entry.ts';
import { applyChange, changeBetween, isChange } from '../agent/journal/state-change.ts';
import { readStored, withLinks, withVersion } from '../agent/journal/state-version.ts';
import type { ActorOptions } from '../define/actor.ts';
import { addedNaN, fieldWithoutFirstValue, lackedField } from './added-field.ts';
import { Checkpoint } from './checkpoint.ts';
import { survey } from './shared-objects.ts';
import { packWithRefs, passingRef } from './storing-codec.ts';
import { losesStrays, strayProperty } from './stray-properties.ts';

const nothing: Buffer = Buffer.alloc(0);
/**
 * With `snapshot`, a state may have far more than is stored. A checkpoint covers `minValues` values, plus
 * `valuesPerByte` for each stored byte.
 */
const minValues = 1_000;
const valuesPerByte = 4;

/** The state at one moment. */
interface Stage {
  /** The state that a replay of the log gives. Empty: nothing was saved yet. */
  readonly bytes: Buffer;
  /** The packed state. A start alone changes nothing in the log, even if it migrates the state. */
  readonly seen: Buffer;
  readonly checkpoint?: Checkpoint;
}

interface Packed {
  readonly bytes: Buffer;
  /** The value that was packed: the state, or its snapshot. */
  readonly value: unknown;
  readonly objects: Iterable<object>;
  readonly passing: readonly string[];
  /** An object with a property that the bytes lack. */
  readonly stray: object | undefined;
}

/** The packed state of a durable actor without `apply`. If a handler has changed the state, it packs all of it again. */
export class StoredState {
  /** The state at the last check. */
  #now: Stage = { bytes: nothing, seen: nothing };
  /** The state when a change was last sent to the log. */
  #saved: Stage = this.#now;
  #keepsFirst = false;
  /** Whether this activation has begun with `init`. */
  #isNew = false;
  /** Earlier releases have stored references that a restart ends. Those must not fail later messages. */
  #oldRefs: ReadonlySet<string> | undefined;
  /** `restore` has made stray properties, or would make them. Those must not fail messages. */
  #allowsStrays = false;
  readonly #rehearse: (saved: unknown) => unknown;
  readonly #codec: ValueCodec;
  readonly #options: ActorOptions<unknown, unknown>;

  constructor(
    codec: ValueCodec,
    options: ActorOptions<unknown, unknown>,
    rehearse = (saved: unknown): unknown => saved,
  ) {
    this.#rehearse = rehearse;
    this.#codec = codec;
    this.#options = options;
  }

  /** The state that a replay of the log gives. Empty: nothing was saved yet. */
  get bytes(): Buffer {
    return this.#now.bytes;
  }

  /** Takes a change or a snapshot from the log. @throws ClusterError `bad_options` */
  replay(change: Uint8Array): void {
    if (!isChange(change)) {
      const text = 'The log of the actor has events, so its kind needs "apply". Give a kind without events a new name.';
      throw new ClusterError('bad_options', text);
    }
    this.#now = { bytes: applyChange(this.bytes, change), seen: nothing };
  }

  clear(): void {
    this.#now = { bytes: nothing, seen: nothing };
  }

  /** The actor begins with this state. @throws ClusterError `not_serializable` */
  begin(state: unknown): Pick<Packed, 'bytes' | 'value'> {
    const { bytes } = this;
    this.#isNew = bytes.length === 0;
    const packed = this.pack(state);
    if (this.#isNew || this.#isMigrated) this.#refuseStrays(state, packed);
    else this.#allowsStrays = packed.stray !== undefined;
    if (packed.passing.length > 0) this.#oldRefs = new Set(packed.passing);
    const seen = packed.bytes.equals(bytes) ? bytes : packed.bytes;
    this.#now = this.#saved = { bytes, seen, checkpoint: this.#checkpoint(state, packed) };
    return packed;
  }

  /** Whether `migrate` has made the state. It does not run again once that is saved, unlike `restore`. */
  get #isMigrated(): boolean {
    const { migrate, version = 1 } = this.#options;
    return migrate !== undefined && readStored(this.bytes).version < version;
  }

  /** Makes the result of `init` count as a change, since it may differ next time. */
  keepFirst(): void {
    this.#keepsFirst = true;
  }

  /**
   * The change that the log must get now. Undefined: the state is as it was. @throws ClusterError `not_serializable`
   */
  changeOf(state: unknown): Uint8Array | undefined {
    const { bytes, seen } = this.#now;
    const mustSave = this.#keepsFirst && bytes.length === 0;
    if (!mustSave && this.#isUntouched(state)) return undefined;
    const packed = this.pack(state);
    this.#refuseStrays(state, packed);
    if (!mustSave && packed.bytes.equals(seen)) return undefined;
    const ref = packed.passing.find((key) => this.#oldRefs?.has(key) !== true);
    if (ref !== undefined) throw passingRef(packed.value, 'state', ref);
    const lacked = addedNaN(this.#codec, seen, packed.bytes);
    if (lacked !== undefined) throw this.#isNew ? fieldWithoutFirstValue(lacked) : lackedField(lacked);
    this.#now = { bytes: packed.bytes, seen: packed.bytes, checkpoint: this.#checkpoint(state, packed) };
    return changeBetween(bytes, packed.bytes);
  }

  #refuseStrays(state: unknown, { value, stray }: Packed): void {
    if (stray === undefined || this.#allowsStrays) return;
    if (losesStrays(this.#options, this.#codec, this.#rehearse, { state, value }))
      throw strayProperty(value, 'state', stray);
    this.#allowsStrays = true;
  }

  /** To compare costs far less than to pack. `snapshot` may read more than the checkpoint has. */
  #isUntouched(state: unknown): boolean {
    return this.#options.snapshot === undefined && orUndefined(() => this.#now.checkpoint?.isCurrent(state)) === true;
  }

  /** The changes so far have left for the log. */
  commit(): void {
    this.#saved = this.#now;
  }

  /** Undoes all changes since `commit`. False: some are out of its reach, such as private fields. */
  undo(state: unknown): boolean {
    if (this.#now === this.#saved && !this.differs(state)) return true;
    this.#now = this.#saved;
    this.#saved.checkpoint?.restore();
    return !this.differs(state);
  }

  /** Whether the state has changed since `changeOf` looked at it. */
  differs(state: unknown): boolean {
    const packed = orUndefined(() => this.pack(state));
    return packed?.bytes.equals(this.#now.seen) !== true || (packed.stray !== undefined && !this.#allowsStrays);
  }

  /** A change that needs no earlier one. */
  get snapshot(): Uint8Array {
    return changeBetween(nothing, this.bytes);
  }

  /** @throws ClusterError `not_serializable` */
  pack(state: unknown): Packed {
    const { snapshot, version } = this.#options;
    const value = snapshot === undefined ? state : snapshot(state);
    const plain = this.#codec.large().packPlain(value);
    const { packed, passing } = plain ? { packed: plain, passing: [] } : packWithRefs(this.#codec, value, 'state');
    const { links, objects, stray } = survey(value);
    const whole = withLinks(withVersion(packed, version), links);
    // The codec may return a part of a buffer that it shares.
    const bytes = Buffer.from(whole);
    largeMemory.release(packed);
    if (bytes.length <= maxListBytes) return { bytes, value, objects, passing, stray };
    const text = `The state of an actor without "apply" may have at most ${maxListBytes} bytes; got ${bytes.length}. Divide it among several actors, or record events.`;
    throw new ClusterError('not_serializable', text, { detail: 'state' });
  }

  #checkpoint(state: unknown, { value, objects, bytes }: Packed): Checkpoint {
    return value === state ? new Checkpoint(objects) : Checkpoint.of(state, minValues + valuesPerByte * bytes.length);
  }
}
