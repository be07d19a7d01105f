// Detects lost messages between the copies of a service. The relay can lose messages without an error, as in a
// switchover behind a pooler. So each pair of nodes numbers its relay messages.
//
// Numbers count within an epoch. A node that finds a gap, or whose relay fails, fails all open calls between the two
// and begins the next epoch. The peer does the same when it sees that epoch, unless it is there already. Messages of
// earlier epochs are dropped. So both ends fail the same calls, and an outage that both have noticed fails no call that
// was sent after it.
//
// A lost last message leaves no gap. So a node whose messages are not acknowledged sends a `probe` with their count.
//
// Messages of releases 0.4 and 0.5 have no numbers, and are delivered as they come. Those releases ignore numbers and
// probes.
import type { Clock, Timer } from '@muster/base';
import { BoundedMap } from '../bounded-map.ts';
import type { Head, RelayMessage, Numbers } from './relay.ts';

interface PeerSequenceOptions {
  readonly clock: Clock;
  readonly send: (message: RelayMessage) => void;
  readonly deliver: (head: Head, body: Uint8Array) => void;
  /**
   * Called when all open calls with that node are lost. `read`: it has read the messages up to this number, and will
   * read no others.
   */
  readonly broke: (address: string, why: string, read?: number) => void;
}

/** The sequence state with one peer in the current epoch. */
interface Pair {
  readonly epoch: number;
  sent: number;
  received: number;
  /** The last message whose loss must be noticed. */
  awaited: number;
  /**
   * How many messages the peer has read. Undefined: this node began the epoch, and has not heard from the peer in it.
   */
  acked: number | undefined;
  /** How many messages this node had read when it began the epoch. */
  readonly read?: number | undefined;
  probe?: Timer | undefined;
}

/** Milliseconds until the first probe. Each further one waits twice as long. A node that answers none has ended, or has no numbers. */
const probeMs = 2_000;
const lastProbeMs = 32_000;
/** An id that no call has. */
const noId = -1;

/** Adds sequence numbers and epochs to relay messages, so that both nodes notice a loss. */
export class PeerSequence {
  readonly #options: PeerSequenceOptions;
  readonly #pairs: BoundedMap<Pair> = new BoundedMap();
  /** By address: whether its messages have numbers. */
  readonly #isNumbered: BoundedMap<boolean> = new BoundedMap();

  constructor(options: PeerSequenceOptions) {
    this.#options = options;
  }

  /** Whether messages of that node have had numbers. */
  hasNumbers(address: string): boolean {
    return this.#isNumbered.get(address) === true;
  }

  /**
   * Returns the sequence number of the message. A `break` has none, since the new epoch tells the same to nodes that
   * read epochs. `isRepeated`: another message follows soon in any case, so no probe is needed.
   */
  send(message: RelayMessage, isRepeated: boolean = false): number {
    const pair = this.#pairOf(message.to);
    if (message.head.is !== 'break') pair.sent += 1;
    if (!isRepeated) pair.awaited = pair.sent;
    this.#write(message, pair);
    this.#planProbe(message.to, pair);
    return pair.sent;
  }

  received(head: Head, body: Uint8Array): void {
    const { notifier: from, numbers } = head;
    if (from !== undefined) this.#isNumbered.set(from, numbers !== undefined);
    if (from === undefined || numbers === undefined) return this.#options.deliver(head, body);
    const pair = this.#follow(from, numbers);
    if (pair.epoch > numbers.epoch) return this.#probeNow(from);
    const isCounted = head.is !== 'break' && head.is !== 'probe' && head.is !== 'ack';
    if (numbers.sent !== pair.received + (isCounted ? 1 : 0)) {
      this.#nextEpoch(from, pair);
      this.#probeNow(from);
      return this.#options.broke(from, 'the database has lost some of its letters');
    }
    pair.received = numbers.sent;
    pair.acked = numbers.received;
    if (isCounted) this.#options.deliver(head, body);
    else if (head.is === 'probe') this.#tell(from, 'ack');
  }

  /** Begins a new epoch with every peer, except where the current one has had no messages. */
  reset(): void {
    for (const [address, pair] of [...this.#pairs]) if (pair.sent + pair.received > 0) this.#nextEpoch(address, pair);
  }

  #pairOf(address: string): Pair {
    return this.#pairs.get(address) ?? this.#begin(address, { epoch: 0, sent: 0, received: 0, awaited: 0, acked: 0 });
  }

  #begin(address: string, pair: Pair): Pair {
    this.#pairs.get(address)?.probe?.cancel();
    this.#pairs.set(address, pair);
    this.#planProbe(address, pair);
    return pair;
  }

  #nextEpoch(address: string, { epoch, received }: Pair): void {
    // A pair that was evicted from the map has read more than it knows.
    const read = received > 0 ? received : undefined;
    this.#begin(address, { epoch: epoch + 1, sent: 0, received: 0, awaited: 0, acked: undefined, read });
  }

  /** Enters the epoch of the other node, if that is a later one. */
  #follow(address: string, { epoch, read }: Numbers): Pair {
    const pair = this.#pairOf(address);
    if (epoch <= pair.epoch) return pair;
    const next = this.#begin(address, { epoch, sent: 0, received: 0, awaited: 0, acked: 0 });
    const why = 'it has lost letters, or its connection to the database';
    this.#options.broke(address, why, epoch === pair.epoch + 1 ? read : undefined);
    return next;
  }

  #planProbe(address: string, pair: Pair, ms: number = probeMs): void {
    const { awaited } = pair;
    if (pair.probe !== undefined || isAcked(pair, awaited) || ms > lastProbeMs) return;
    pair.probe = this.#options.clock.after(ms, () => {
      pair.probe = undefined;
      if (this.#isNumbered.get(address) === false) return;
      if (!isAcked(pair, awaited)) this.#tell(address, 'probe');
      this.#planProbe(address, pair, pair.awaited > awaited ? probeMs : Math.max(probeMs, 2 * ms));
    });
  }

  /** The peer is still in an earlier epoch. All its messages of one tick share the probe. */
  #probeNow(address: string): void {
    const pair = this.#pairOf(address);
    pair.probe?.cancel();
    pair.probe = undefined;
    this.#planProbe(address, pair, 0);
  }

  #tell(to: string, is: 'probe' | 'ack'): void {
    this.#write({ to, head: { is, id: noId } }, this.#pairOf(to));
  }

  #write(message: RelayMessage, { epoch, sent, received, acked, read }: Pair): void {
    const numbers = { epoch, sent, received, read: acked === undefined ? read : undefined };
    this.#options.send({ ...message, head: { ...message.head, numbers } });
  }
}

function isAcked({ acked = -1 }: Pair, message: number): boolean {
  return acked >= message;
}
