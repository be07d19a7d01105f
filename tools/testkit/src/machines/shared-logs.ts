// The simulated log store of durable actors: it has latency, loses some answers, and records appends for the checker.
import type { Clock, Entropy } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import type { LogStore } from '@muster/log';
import { BackedLogs, LogError, MemoryBackend, readRecord } from '@muster/log';
import { entryKinds, readEntry } from '@muster/actor/node';
import type { History } from '../history/history.ts';
import type { Random } from '../simulation/random.ts';

const codec = new ValueCodec();
/** Time in ms that a request to the store or its answer takes. */
const underWay = [1, 3, 40] as const;
/** How often an answer is lost although the entries were stored. */
const lost = 0.03;
/** Timeout of a node's request in ms. */
const timeout = 3_000;

/** Logs of durable actors that survive all processes. All nodes share them, each with its own client, unless they are on a disk. */
export class SharedLogs {
  readonly #memory: MemoryBackend = new MemoryBackend();
  readonly #random: Random;
  readonly #history: History | undefined;
  readonly #names: Set<string> = new Set();

  /** Without a history, they are on the disk of one node. Their entries move, so the rules about entries do not apply. */
  constructor(random: Random, history?: History) {
    this.#random = random;
    this.#history = history;
  }

  /** The client of a node. Requests of a dead process may still arrive, but it gets no answer. */
  open(node: string, clock: Clock, entropy: Entropy): LogStore {
    const memory = this.#memory;
    const passed = (): Promise<void> =>
      new Promise((resolve) => void clock.after(this.#random.pick(underWay), resolve));
    const note = this.#history?.observer(node);
    const backend = {
      append: async (...[log, record, span]: Parameters<MemoryBackend['append']>): Promise<boolean> => {
        await passed();
        const isWritten = await memory.append(log, record, span);
        if (isWritten) this.#names.add(log);
        if (isWritten) for (const entry of readRecord(record).values) note?.('log-entry', { log, ...factsOf(entry) });
        await passed();
        if (this.#random.chance(lost)) throw new LogError('unavailable', { detail: 'the answer was lost' });
        return isWritten;
      },
      newest: async (log: string) => (await passed(), memory.newest(log)),
      read: (log: string, after: number) => memory.read(log, after),
      trim: (log: string, upTo: number) => memory.trim(log, upTo),
      remove: (log: string) => (this.#names.delete(log), memory.remove(log)),
      watch: (log: string, wake: () => void) => memory.watch(log, wake),
      close: () => Promise.resolve(), // Others use it.
    };
    if (note !== undefined)
      return new BackedLogs({ name: 'shared', reach: 'network', backend, clock, entropy, timeout });
    const own = new BackedLogs({ name: 'disk', reach: 'machine', backend, clock, entropy, timeout });
    return Object.assign(own, { names: () => [...this.#names] });
  }
}

/** Describes a log entry for the history: the message that recorded it, or that it begins a new activation (`life`). */
function factsOf(value: Uint8Array): Record<string, unknown> {
  const entry = readEntry(value);
  if (entry?.kind !== entryKinds.events) return { kind: 'life' };
  const [ref] = codec.unpack(entry.bytes) as readonly unknown[];
  return { kind: 'event', ref };
}
