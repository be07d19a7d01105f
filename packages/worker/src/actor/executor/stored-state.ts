import { orUndefined } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import type { Packer } from './storing-codec.ts';
import { maxListBytes } from '../agent/journal/journal-entry.ts';
import { applyChange, changeBetween, isChange } from '../agent/journal/state-change.ts';
import { withVersion } from '../agent/journal/state-version.ts';
import type { ActorOptions } from '../define/actor.ts';

const nothing: Buffer = Buffer.alloc(0);

/** The packed state of a durable actor without `apply`. It finds what handlers have changed by packing the state again. */
export class StoredState {
  /** What the log gives. Empty: nothing was saved yet. */
  bytes: Buffer = nothing;
  /** The state when it was last looked at. A start alone changes nothing in the log, even if it migrates the state. */
  #seen: Buffer = nothing;
  readonly #codec: Packer;
  readonly #options: ActorOptions<unknown, unknown>;
  /** Undefined: it has warned. */
  #warn: ((text: string) => void) | undefined;
  #changes = 0;

  constructor(codec: Packer, options: ActorOptions<unknown, unknown>, warn: (text: string) => void) {
    this.#warn = options.snapshot === undefined ? warn : undefined;
    this.#codec = codec;
    this.#options = options;
  }

  /** Takes a change or a snapshot from the log. @throws ClusterError `bad_options` */
  replay(change: Uint8Array): void {
    if (!isChange(change)) {
      const text = 'The log of the actor has events, so its kind needs "apply". Give a kind without events a new name.';
      throw new ClusterError('bad_options', text);
    }
    this.bytes = applyChange(this.bytes, change);
  }

  clear(): void {
    this.bytes = nothing;
  }

  /** The actor begins with this state. @throws ClusterError `not_serializable` */
  begin(state: unknown): void {
    const packed = this.#pack(state);
    this.#seen = packed.equals(this.bytes) ? this.bytes : packed;
  }

  /** The actor leaves a trace, such as a reminder. So what `init` has returned counts as a change, since it may differ next time. */
  keepFirst(): void {
    if (this.bytes.length === 0) this.#seen = nothing;
  }

  /** What the log must get now. Undefined: the state is as it was. @throws ClusterError `not_serializable` */
  changeOf(state: unknown): Uint8Array | undefined {
    const packed = this.#pack(state);
    if (packed.equals(this.#seen)) return undefined;
    const change = changeBetween(this.bytes, packed);
    this.bytes = this.#seen = packed;
    this.#changes += 1;
    // At the first, second, fourth change and so on, so that it costs next to nothing.
    if (Number.isInteger(Math.log2(this.#changes))) this.#warnOfSharing(state);
    return change;
  }

  /** Whether the state has changed since `changeOf` looked at it. */
  differs(state: unknown): boolean {
    return orUndefined(() => this.#pack(state).equals(this.#seen)) !== true;
  }

  #warnOfSharing(state: unknown): void {
    const paths = this.#warn && sharedIn(state, 'state', new Map());
    if (paths === undefined) return;
    this.#warn?.(
      `${paths.join(' and ')} are one object, but will be two when the actor starts again. Keep its key in one of the places, or freeze it if it never changes.`,
    );
    this.#warn = undefined;
  }

  /** A change that needs no earlier one. */
  get snapshot(): Uint8Array {
    return changeBetween(nothing, this.bytes);
  }

  #pack(state: unknown): Buffer {
    const { snapshot, version } = this.#options;
    const packed = withVersion(this.#codec.pack(snapshot === undefined ? state : snapshot(state), 'state'), version);
    // The codec may return a part of a buffer that it shares.
    if (packed.length <= maxListBytes) return Buffer.from(packed);
    const text = `The state of an actor without "apply" may have at most ${maxListBytes} bytes; got ${packed.length}. Divide it among several actors, or record events.`;
    throw new ClusterError('not_serializable', text, { detail: 'state' });
  }
}

/** Two paths to one changeable object. `seen`: the path of each object so far. */
function sharedIn(value: unknown, path: string, seen: Map<object, string>): readonly [string, string] | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  // oxlint-disable-next-line no-restricted-globals -- it reads no time
  if (Object.isFrozen(value) || value instanceof Date || ArrayBuffer.isView(value)) return undefined;
  const first = seen.get(value);
  if (first !== undefined) return [first, path];
  seen.set(value, path);
  const entries: [unknown, unknown][] =
    value instanceof Map ? [...value] : Object.entries(value instanceof Set ? [...value] : value);
  for (const [key, part] of entries) {
    const paths = typeof part === 'object' ? sharedIn(part, `${path}.${String(key)}`, seen) : undefined;
    if (paths !== undefined) return paths;
  }
  return undefined;
}
