// Sends the method calls between the two ends of an actor message (`RemoteExecutor`, `InboundCall`) to other copies of
// a service. Packs them into relay messages, and unpacks them again.

import type { Clock, Timer } from '@muster/base';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { PeerSequence } from './peer-sequence.ts';
import type { Head } from './relay.ts';
import { SentBatchCache } from './sent-batch-cache.ts';

/**
 * A method call between the two ends of an actor message. `id` is that message's task number at the caller's node, and
 * `say` is the method.
 */
export interface RelayCall {
  readonly id: number;
  readonly say: string;
  /** JSON, with bytes at any depth. */
  readonly args: readonly unknown[];
}

/** The sequence number of the relay message that carried a call, once it is sent. */
export interface Receipt {
  sequenceNumber?: number;
}

interface RelayChannelOptions {
  readonly address: string;
  readonly clock: Clock;
  readonly sequence: Pick<PeerSequence, 'send' | 'hasNumbers'>;
  /** Calls the function when the relay is about to send. */
  readonly beforeSending: (collect: () => void) => void;
  /** The addresses of all other nodes. */
  readonly others: () => Iterable<string>;
  readonly heard: (from: string, call: RelayCall) => void;
  /**
   * Calls from and to that node, or any node, may have been lost. Later ones arrive. `isUnsent`: none was ever sent.
   */
  readonly broke: (address: string | undefined, why: string, isUnsent?: boolean) => void;
}

/** A call without its byte arrays, which follow each other in the body of the relay message. */
type PackedCall = readonly [id: number, say: string, json: string];

/** The placeholder for bytes in the JSON of a call: their length, their slot in the `SentBatchCache`, or both. */
interface BytesMark {
  readonly $bytes?: number;
  readonly $slot?: number | undefined;
}

/** The calls for one node that share a relay message. */
interface Bundle {
  readonly calls: PackedCall[];
  readonly parts: Uint8Array[];
  readonly receipt: Receipt;
  bytes: number;
}

/** The state of the exchange with one node, which a break ends. */
class Peer {
  /** The pieces of the next body that have arrived so far. */
  readonly pieces: Uint8Array[] = [];
  readonly sent: SentBatchCache = new SentBatchCache();
  readonly received: SentBatchCache = new SentBatchCache();
  bundle: Bundle | undefined;
}

const pieceBytes = 2 ** 20;
/** Milliseconds until other nodes are told of a failure. The relay pauses for the same time. */
const noticeMs = 500;

/**
 * Sends method calls of any size to other nodes over the relay, and tells both ends when some may be lost. A peer with
 * sequence numbers gets all waiting calls in one message, and equal row batches once. So a publication travels once,
 * however many subscribers that node has.
 */
export class RelayChannel {
  readonly #options: RelayChannelOptions;
  readonly #peers: Map<string, Peer> = new Map();
  /** The nodes that have not been told of a failure yet. */
  readonly #toNotify: Set<string> = new Set();
  #notice: Timer | undefined;

  constructor(options: RelayChannelOptions) {
    this.#options = options;
  }

  /** Copies the bytes in `args`. */
  send(to: string, { id, say, args }: RelayCall): Receipt {
    const { sequence, beforeSending } = this.#options;
    this.#tellFailure(to);
    const peer = this.#peerAt(to);
    const isBundled = sequence.hasNumbers(to);
    if (isBundled && peer.bundle === undefined) beforeSending(() => this.#flush(to));
    peer.bundle ??= { calls: [], parts: [], receipt: {}, bytes: 0 };
    const { bundle } = peer;
    const json = JSON.stringify(args, function (this: Record<string, unknown>, name, value: unknown) {
      const given = this[name];
      if (!(given instanceof Uint8Array)) return value;
      const cache = isBundled && say === 'rows' ? peer.sent : undefined;
      const known = cache?.find(given);
      if (known !== undefined) return { $slot: known } satisfies BytesMark;
      bundle.parts.push(Buffer.from(given));
      bundle.bytes += given.length;
      return { $bytes: given.length, $slot: cache?.keep(given) } satisfies BytesMark;
    });
    bundle.calls.push([id, say, json]);
    bundle.bytes += json.length;
    if (!isBundled || bundle.bytes > pieceBytes) this.#flush(to);
    return bundle.receipt;
  }

  received(head: Extract<Head, { is: 'word' | 'piece' | 'break' }>, last: Uint8Array): void {
    const { from } = head;
    const peer = this.#peerAt(from);
    peer.pieces.push(last);
    if (head.is === 'piece') return;
    const pieces = peer.pieces.splice(0);
    if (head.is === 'break') return this.#options.broke(from, 'it has lost its connection to the database');
    const body = pieces.length === 1 ? last : Buffer.concat(pieces);
    // The first pieces were lost. The sender is told of that separately.
    if (body.length !== head.bytes) return;
    let at = head.listBytes ?? 0;
    const list = at > 0 ? inflateRawSync(body.subarray(0, at)).toString() : undefined;
    const calls = list === undefined ? [[head.id, head.say, head.json] as const] : (JSON.parse(list) as PackedCall[]);
    let isComplete = true;
    const revive = (_name: string, mark: BytesMark | null): unknown => {
      const { $bytes, $slot } = mark ?? {};
      if ($bytes === undefined && $slot === undefined) return mark;
      const bytes = $bytes === undefined ? peer.received.copyOf($slot) : body.subarray(at, (at += $bytes));
      if (bytes === undefined) isComplete = false;
      else if ($bytes !== undefined && $slot !== undefined) peer.received.keep(bytes, $slot);
      return bytes;
    };
    for (const [id, say, json] of calls) {
      const args = JSON.parse(json, revive) as unknown[];
      // Otherwise the call belongs to a message that this node has failed, because it considered the sender dead.
      if (isComplete) this.#options.heard(from, { id, say, args });
      isComplete = true;
    }
  }

  /** Drops the state for that node, after all messages with it have ended. */
  forget(address: string): void {
    this.#peers.delete(address);
  }

  /** The relay may have lost messages. */
  failed(why: string, isUnsent: boolean = false): void {
    const { others, clock, broke } = this.#options;
    this.#peers.clear();
    for (const address of others()) this.#toNotify.add(address);
    this.#notice?.cancel();
    this.#notice = clock.after(noticeMs, () => this.#toNotify.forEach((to) => this.#tellFailure(to)));
    broke(undefined, why, isUnsent);
  }

  /** Ends all messages at both ends. The others hear of it at once, before they send new ones. */
  reset(why: string): void {
    this.failed(why);
    for (const to of this.#toNotify) this.#tellFailure(to);
  }

  #peerAt(address: string): Peer {
    const peer = this.#peers.get(address) ?? new Peer();
    this.#peers.set(address, peer);
    return peer;
  }

  #flush(to: string): void {
    const { address: from, sequence } = this.#options;
    const peer = this.#peers.get(to);
    if (peer?.bundle === undefined) return;
    const { calls, parts, receipt } = peer.bundle;
    peer.bundle = undefined;
    const list = calls.length > 1 ? deflateRawSync(JSON.stringify(calls)) : undefined;
    const [id, say, json] = list === undefined ? (calls[0] as PackedCall) : [0, '', ''];
    let body = Buffer.concat(list === undefined ? parts : [list, ...parts]);
    const head = { is: 'word', from, id, say, json, bytes: body.length, listBytes: list?.length } as const;
    for (; body.length > pieceBytes; body = body.subarray(pieceBytes))
      sequence.send({ to, head: { is: 'piece', from, id }, body: body.subarray(0, pieceBytes) });
    receipt.sequenceNumber = sequence.send({ to, head, body });
  }

  #tellFailure(to: string): void {
    const { address: from, sequence } = this.#options;
    if (this.#toNotify.delete(to)) sequence.send({ to, head: { is: 'break', from, id: 0 } });
  }
}
