import type { Capability, Cast, CastTrace, ClusterError, Exit, Last, Message, Peer, Reply, Rows } from '@muster/rexi';
import { CloseCode, hasEscapedKeys, ProtocolError, tooOld, TurnoverMap } from '@muster/rexi';

export interface CastSpec {
  readonly job: string;
  readonly args: Uint8Array;
  readonly inlineUpTo?: number | undefined;
  readonly trace?: CastTrace | undefined;
  readonly priority: number;
  /** On the coordinator's clock. Infinity: none. */
  readonly deadline: number;
}

const nothing = new Uint8Array();

/** The highest timeout that a cast can carry, in ms. */
const maxTimeLeft = 2 ** 32 - 1;

/** Arguments above this size follow their cast, so that they keep no other cast waiting. */
export const mostArgs = 16_384;

/** Messages to an actor run in the order in which they were sent, so none of them may overtake another. */
export function staysInOrder({ job }: Pick<CastSpec, 'job'>): boolean {
  return job.includes('.');
}

/** Bytes of a cast beside its arguments and parts, at most. */
const castBytes = 2_048;

/** A node, as far as it decides on the form of a cast. */
interface Receiver {
  supports(name: Capability): boolean;
}

/** Whether the arguments travel in a message of their own. `message`: the bytes of the largest one. */
export function argsFollow(spec: CastSpec, node: Receiver, message: number): boolean {
  const { length } = spec.args;
  // What no message can carry is sent whole, which throws before anything was registered.
  const isLarge = length > mostArgs && length <= message - castBytes;
  return isLarge && !staysInOrder(spec) && node.supports('late-arguments');
}

/** Bytes that the parts of one cast may have together. */
export function roomForParts(spec: CastSpec, node: Receiver, message: number): number {
  return message - castBytes - (argsFollow(spec, node, message) ? 0 : spec.args.length);
}

/** Bytes that a part takes in a cast. */
export function partBytes({ shard }: { readonly shard: Uint8Array }): number {
  return shard.length + 10;
}

/** Builds the cast message. `now`: when its first byte is written to the socket. `follow`: without its arguments. */
export function castMessage(order: CastSpec, parts: Cast['parts'], now: number, follow = false): Cast {
  const { job, inlineUpTo, trace, priority, deadline } = order;
  const timeLeft = deadline === Infinity ? 0 : Math.min(maxTimeLeft, Math.max(1, Math.ceil(deadline - now)));
  const args = follow ? nothing : order.args;
  const cast: Cast = { type: 'cast', job, timeLeft, priority, inlineUpTo, trace, args, parts };
  return follow ? { ...cast, following: order.args.length } : cast;
}

/**
 * Receives the events of one cast. Exactly one of `value`, `last`, `exit` and `down` is called, once, as the last
 * event.
 */
export interface CastHandler {
  init?(): void;
  rows?(message: Rows): void;
  ping?(): void;
  progress?(value: Uint8Array): void;
  log?(value: Uint8Array): void;
  value(value: Uint8Array): void;
  last(rows: number, value: Uint8Array): void;
  exit(exit: Exit): void;
  down(error: ClusterError): void;
}

/** The final event of a cast. */
export type CastEnd = 'value' | 'last' | 'exit' | 'down';

/** The running casts of one session. Passes each message to the handler of its cast. */
export class Casts {
  readonly #handlers: TurnoverMap<number, CastHandler> = new TurnoverMap();
  /** Callers that wait for the end of a cast. */
  readonly #watchers: Map<number, (() => void)[]> = new Map();
  readonly #ended: (counter: number, how: CastEnd, code?: string) => void;
  /** Number of dropped messages for casts that had ended or were cancelled. */
  late = 0;

  /** `ended` is called before the handler, once for each cast that was not cancelled. */
  constructor(ended: (counter: number, how: CastEnd, code?: string) => void = () => undefined) {
    this.#ended = ended;
  }

  get size(): number {
    return this.#handlers.size;
  }

  get counters(): number[] {
    return [...this.#handlers.keys()];
  }

  has(counter: number): boolean {
    return this.#handlers.has(counter);
  }

  add(counter: number, handler: CastHandler): void {
    this.#handlers.set(counter, handler);
  }

  /** Removes a cast. Returns false if it was not there. */
  forget(counter: number): boolean {
    const was = this.#handlers.delete(counter);
    this.#notifyWatchers(counter);
    return was;
  }

  /** Resolves when the cast has ended or was cancelled. If there is none, it resolves at once. */
  async whenOver(counter: number): Promise<void> {
    if (!this.has(counter)) return;
    await new Promise<void>((resolve) =>
      this.#watchers.set(counter, [...(this.#watchers.get(counter) ?? []), resolve]),
    );
  }

  #notifyWatchers(counter: number): void {
    if (this.#watchers.size === 0) return;
    for (const told of this.#watchers.get(counter) ?? []) told();
    this.#watchers.delete(counter);
  }

  /** Passes a worker's message to its cast. @throws ProtocolError for a message that a worker may not send */
  pass(message: Extract<Message, { counter: number }>): void {
    const handler = this.#handlers.get(message.counter);
    if (handler === undefined) {
      this.late += 1;
      return;
    }
    switch (message.type) {
      case 'stream-init':
        handler.init?.();
        return;
      case 'rows':
        handler.rows?.(message);
        return;
      case 'ping':
        handler.ping?.();
        return;
      case 'progress':
        handler.progress?.(message.value);
        return;
      case 'log':
        handler.log?.(message.value);
        return;
      case 'reply':
      case 'last':
      case 'exit':
        return this.#end(handler, message);
      default:
        throw new ProtocolError(CloseCode.forbidden, `A worker may not send "${message.type}".`);
    }
  }

  /** The session was lost: every cast gets `down` once, in the order of submission. */
  down(error: ClusterError): void {
    const lost = [...this.#handlers];
    this.#handlers.clear();
    for (const [counter, handler] of lost) {
      this.#ended(counter, 'down', error.code);
      this.#notifyWatchers(counter);
      handler.down(error);
    }
  }

  /**
   * The cast is removed after its handler has accepted the end. If the end cannot be decoded, the session fails, and
   * the cast gets `down` like all others.
   */
  #end(handler: CastHandler, message: Reply | Last | Exit): void {
    const how = message.type === 'reply' ? 'value' : message.type;
    this.#ended(message.counter, how, message.type === 'exit' ? message.code : undefined);
    if (message.type === 'reply') handler.value(message.value);
    else if (message.type === 'last') handler.last(message.rows, message.value);
    else handler.exit(message);
    this.#handlers.delete(message.counter);
    this.#notifyWatchers(message.counter);
  }
}

/** @throws ClusterError `version_mismatch` if the node could not read the arguments or the value of a part */
export function checkKeys(
  peer: Peer | undefined,
  args: Uint8Array,
  parts: readonly { readonly shard: Uint8Array }[],
): void {
  if (peer === undefined || peer.supports('escaped-keys')) return;
  if (hasEscapedKeys(args) || parts.some(({ shard }) => hasEscapedKeys(shard)))
    throw tooOld(peer, 'cannot read keys that start with a byte order mark, or "__proto__" in a Map');
}
