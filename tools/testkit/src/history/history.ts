// The history of a simulated run: the ordered list of events that all components report, and that the checker reads.
import { createHash } from 'node:crypto';

/** One event of a run's history. */
export interface HistoryEvent {
  readonly seq: number;
  /** Virtual ns. */
  readonly at: number;
  /** The source: `w1`, `c1`, `caller`, `faults`. */
  readonly on: string;
  readonly event: string;
  /** The incarnation that it concerns, or the life of the component that reports it. */
  readonly incarnation?: string;
  readonly ref?: string;
  readonly refs?: readonly string[];
  readonly node?: string;
  readonly session?: number;
  readonly [fact: string]: unknown;
}

export type Facts = Readonly<Record<string, unknown>>;

/** All events of a run, in the order in which they happened. */
export class History {
  readonly events: HistoryEvent[] = [];
  readonly #now: () => number;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Returns an observer for the events of one component. */
  observer(on: string): (event: string, facts?: Facts) => void {
    // The facts come last. Before the other fields, they would cost a microsecond per field.
    return (event, facts) => void this.events.push({ seq: this.events.length, at: this.#now(), on, event, ...facts });
  }

  /** One JSON object per line. */
  toJsonl(): string {
    return this.events.map((event) => `${JSON.stringify(event)}\n`).join('');
  }

  /** A hash of all events. Equal runs have equal hashes. */
  hash(): string {
    return createHash('sha256').update(this.toJsonl()).digest('hex').slice(0, 16);
  }
}
