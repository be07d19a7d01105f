import type { FailureFacts, FailureGroup } from '@muster/rexi';
import { isFoundBy } from '@muster/rexi';
import { clipped } from './failure-texts.ts';
import { traceIdOf } from './history/history.ts';
import { RecentCount } from './recent-count.ts';

/** A failed attempt. */
export interface FailureRecord extends Omit<FailureFacts, 'age'> {
  /** On the node's monotonic clock, in ms. */
  readonly at: number;
}

const maxRecords = 100;
const maxGroups = 200;

/** Failures with the same job, code and text. */
interface Group {
  readonly text: string;
  readonly first: number;
  count: number;
  last: FailureRecord;
}

/** Remembers the last 100 failures of a node, newest first, and the last 200 kinds of failures, for operators. */
export class Failures {
  readonly #records: FailureRecord[] = [];
  /** Ordered by their last failure, oldest first. */
  readonly #groups: Map<string, Group> = new Map();
  /** Number of all failures since the start of the node. */
  count = 0;
  readonly recent: RecentCount = new RecentCount();

  add(record: FailureRecord): void {
    this.count += 1;
    this.recent.add(record.at, 1);
    this.#records.unshift(record);
    if (this.#records.length > maxRecords) this.#records.pop();
    this.#group(record);
  }

  get list(): readonly FailureRecord[] {
    return this.#records;
  }

  /** The newest failures that match `search`. The last failure of each group is searched too. */
  find(search: string): FailureRecord[] {
    const all = new Set([...this.#records, ...Array.from(this.#groups.values(), ({ last }) => last)]);
    const found = [...all].filter((record) => isFoundBy(record, search));
    return found.sort((a, b) => b.at - a.at).slice(0, maxRecords);
  }

  /** The groups, the latest first. `now`: on the node's clock. */
  groups(now: number): FailureGroup[] {
    return [...this.#groups.values()].toReversed().map(({ text, first, count, last }) => {
      const { job, code, ref, message, at } = last;
      const trace = traceIdOf(last.trace?.traceparent);
      const example = { ref, message, ...(trace !== undefined && { trace }) };
      return { job, code, text, count, first: Math.round(now - first), last: Math.round(now - at), example };
    });
  }

  #group(record: FailureRecord): void {
    const text = withoutNumbers(record.message);
    const key = `${record.job}\n${record.code}\n${text}`;
    const group = this.#groups.get(key) ?? { text, first: record.at, count: 0, last: record };
    group.count += 1;
    group.last = record;
    // The order of the map is the order of their last failures.
    this.#groups.delete(key);
    this.#groups.set(key, group);
    if (this.#groups.size <= maxGroups) return;
    const [oldest = ''] = this.#groups.keys();
    this.#groups.delete(oldest);
  }
}

/** Masks numbers and ids, which would otherwise put each failure into its own group. */
function withoutNumbers(message: string): string {
  return clipped(message, 200).replaceAll(/\b[a-f]*\d[\da-f]*|\d+/gi, '#');
}
