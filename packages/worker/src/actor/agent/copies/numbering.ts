// The relay can lose letters without an error, as in a switchover behind a pooler. So each pair of nodes numbers its letters.
//
// Numbers count within an epoch. A node that finds a gap, or whose relay fails, gives up all messages between the two and begins the
// next epoch. The other does the same when it sees that epoch, unless it is there already. Letters of earlier epochs are dropped. So
// both ends give up the same messages, and an outage that both have noticed ends none that was sent after it.
//
// A lost last letter leaves no gap. So a node whose letters are not acknowledged sends a `probe` with their count.
//
// Letters of releases 0.4 and 0.5 have no numbers, and pass as they come. Those releases ignore numbers and probes.
import type { Clock, Timer } from '@muster/base';
import { BoundedMap } from '../recent.ts';
import type { Head, RelayMessage, Numbers } from './relay.ts';

interface PeerSequenceOptions {
  readonly clock: Clock;
  readonly send: (message: RelayMessage) => void;
  readonly deliver: (head: Head, body: Uint8Array) => void;
  /** All messages between this node and that one are over. `read`: it has read the letters up to this number, and will read no others. */
  readonly broke: (address: string, why: string, read?: number) => void;
}

/** What a node knows of another in their present epoch. */
interface Pair {
  readonly epoch: number;
  sent: number;
  received: number;
  /** The last letter whose loss must be noticed. */
  awaited: number;
  /** How many letters the other has read. Undefined: it was not heard in this epoch, which this node has begun. */
  acked: number | undefined;
  /** How many letters this node had read when it began the epoch. */
  readonly read?: number | undefined;
  probe?: Timer | undefined;
}

/** Milliseconds until the first probe. Each further one waits twice as long. A node that answers none has ended, or has no numbers. */
const probeMs = 2_000;
const lastProbeMs = 32_000;
/** No message has it. */
const noId = -1;

export class PeerSequence {
  readonly #options: PeerSequenceOptions;
  readonly #pairs: BoundedMap<Pair> = new BoundedMap();
  /** By address: whether its letters have numbers. */
  readonly #isNumbered: BoundedMap<boolean> = new BoundedMap();

  constructor(options: PeerSequenceOptions) {
    this.#options = options;
  }

  /** Whether letters of that node have had numbers. */
  hasNumbers(address: string): boolean {
    return this.#isNumbered.get(address) === true;
  }

  /**
   * Returns the number of the letter. A `break` has none, since an epoch says the same to those who read it.
   * `isRepeated`: another one follows soon in any case, so no probe has to.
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

  /** This node gives up all its messages. An epoch that has had none can stay. */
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
    // A pair that was forgotten has read more than it knows.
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

  /** That node is still in an earlier epoch. All its letters of one turn share the probe. */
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
