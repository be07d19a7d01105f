// Reports the counters and gauges of the queues that run in this process.
import { shared, type Counter, type Histogram } from '@muster/metrics';
import type { QueueStats } from '../protocol.ts';
import type { QueueOwner } from '../state/queue-owner.ts';
import type { Fact, Gates } from '../state/facts.ts';
import { waitsSince } from '../state/job.ts';
import type { Table } from '../state/table.ts';

/** The queues of this process, with their names. Undefined: there was none yet. */
let owners: Map<QueueMetrics, readonly [string, QueueOwner]> | undefined;

/** The metrics of one activation of a queue. Counters follow its facts; gauges are read at each scrape. */
export class QueueMetrics {
  readonly #name: string;
  readonly #table: Table;
  readonly #added: Counter;
  readonly #failed: Counter;
  readonly #waited: Histogram;
  readonly #ended: Partial<Record<string, Counter>> = {};

  constructor(name: string, table: Table) {
    this.#name = name;
    this.#table = table;
    this.#added = shared.counter('muster_queue_jobs_added_total').of(name);
    this.#failed = shared.counter('muster_queue_jobs_failed_total').of(name);
    this.#waited = shared.histogram('muster_queue_wait_seconds').of(name);
  }

  /** Updates the counters. The table must already have applied these facts. */
  count(facts: readonly Fact[]): void {
    for (const fact of facts) {
      if (fact[0] === 'add') this.#added.add();
      else if (fact[0] === 'lease' && fact[4] !== undefined) this.#opened(fact[1], fact[4]);
      else if (fact[0] === 'start' && fact[5] !== true) for (const id of fact[4]) this.#started(id, fact[3]);
      else if (fact[0] === 'end') this.#end(fact[3], fact[4] === 'failed');
      else if (fact[0] === 'finish' && fact[3] === 'failed') this.#failed.add();
    }
  }

  #opened(runner: string, [at, , opened]: Gates): void {
    for (const fence of opened) this.#started(this.#table.leases.get(runner)?.jobs.get(fence)?.id ?? '', at);
  }

  #started(id: string, at: number): void {
    const job = this.#table.open.get(id);
    this.#waited.observe(job === undefined ? 0 : Math.max(0, at - waitsSince(job)));
  }

  #end(outcome: string, hasFailed: boolean): void {
    (this.#ended[outcome] ??= shared.counter('muster_queue_attempts_ended_total').of(this.#name, outcome)).add();
    if (hasFailed) this.#failed.add();
  }

  /** Adds the gauges of the queue to the metrics of this process, until `hide`. */
  show(owner: QueueOwner): void {
    if (owners === undefined) observe();
    (owners ??= new Map()).set(this, [this.#name, owner]);
  }

  hide(): void {
    owners?.delete(this);
  }
}

type Sample = QueueStats & { readonly name: string; readonly isHeldBack: boolean };
let samples: readonly Sample[] | undefined;

/** `stats` visits every key, so all gauges of one scrape share a sample. */
function sample(): readonly Sample[] {
  if (samples === undefined) queueMicrotask(() => (samples = undefined));
  samples ??= Array.from(owners?.values() ?? [], ([name, owner]) => ({
    ...owner.stats(),
    name,
    isHeldBack: owner.isHeldBack,
  }));
  return samples;
}

function observe(): void {
  const states = ['waiting', 'delayed', 'running', 'completed', 'failed', 'cancelled'] as const;
  shared.observed('muster_queue_jobs', () =>
    sample().flatMap((one) => states.map((state) => [one.name, state, one[state]] as const)),
  );
  const each = (of: (one: Sample) => number) => () => sample().map((one) => [one.name, of(one)] as const);
  const gauges = [
    ['muster_queue_oldest_job_seconds', each(({ oldest }) => oldest / 1_000)],
    ['muster_queue_paused', each(({ isPaused }) => Number(isPaused))],
    ['muster_queue_held_back', each(({ waiting, isHeldBack }) => Number(waiting > 0 && isHeldBack))],
    ['muster_queue_unserved', each(({ unserved }) => unserved.length)],
  ] as const;
  for (const [name, read] of gauges) shared.observed(name, read);
}
