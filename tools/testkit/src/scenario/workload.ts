// The type of the simulation's scenarios, and those that consist of plain calls and streams (`mixed`, `quiet`, …). Each
// of these gives `Workload` weights for the kinds of requests. `Workload` draws requests at random times, and notes for
// the checker how each may end.
import type { Store } from '@muster/store';
import type { Facts } from '../history/history.ts';
import type { SimCoordinator } from '../machines/sim-coordinator.ts';
import type { Random } from '../simulation/random.ts';
import type { SimRow } from './sim-row.ts';
import type { Asked, Reading } from './request.ts';
import { Caller } from './request.ts';

/** The actions of a coordinator's users in one incarnation of its process. Everything that it starts ends with the process. */
export type Scenario = (life: CoordinatorRun) => void;

export interface CoordinatorRun {
  readonly coordinator: SimCoordinator;
  readonly nodes: readonly string[];
  readonly random: Random;
  readonly note: (event: string, facts?: Facts) => void;
  /** Returns a number for each request of the run. */
  readonly next: () => number;
  /** Knowledge of callers that survives the process. */
  readonly remembered: unknown[];
  /** A store beside the cluster that survives the process, with keys of its values. */
  readonly store: Store;
  readonly keys: string[];
  /** Whether callers still start requests. */
  readonly open: () => boolean;
}

/** Calls `act` at random times, on average `every` ms apart, as long as callers start requests. */
export function repeat(life: CoordinatorRun, every: number, act: () => void): void {
  const { coordinator, random, open } = life;
  coordinator.process.clock.after(random.exponential(every), () => {
    if (!open() || coordinator.closed) return;
    act();
    repeat(life, every, act);
  });
}

/** Maximum number of open requests in one incarnation of the process. */
const max = 16;

const kinds = {
  answer: 5,
  work: 3,
  narrow: 1,
  hang: 2,
  patient: 0,
  deaf: 1,
  slowToStop: 1,
  throws: 1,
  dies: 0.7,
  deadline: 1,
  rows: 4,
  narrowRows: 1,
  rowsThenThrow: 1,
  endless: 2,
  left: 2,
  scatter: 2,
  merge: 2,
  race: 1,
  partial: 1,
  fanOut: 1,
  calledStream: 0,
  fickle: 0,
  brittle: 0,
  crashes: 0,
  seasonal: 1,
  sized: 0,
};
type Kind = keyof typeof kinds;

/** Padding in bytes for nearly the largest row that can be sent. */
const largest = 16_711_680 - 200;

/** Allowed results of jobs that do not simply return a value. */
const ends: Readonly<Record<string, readonly string[]>> = {
  hang: ['cancelled', 'deadline'],
  deaf: ['cancelled', 'deadline'],
  slowToStop: ['cancelled', 'deadline'],
  throws: ['job_failed'],
  dies: ['executor_lost', 'poisoned', 'unavailable'],
  brittle: ['complete', 'unavailable'],
  seasonal: ['complete', 'unknown_job'],
};

/** Random calls and streams of all kinds. Callers read fast, slowly, or stop early. This is the default scenario. */
export function mixed(life: CoordinatorRun): void {
  new Workload(life).goOn();
}

/** Only fast calls and short streams, so that most traffic is that of the protocol itself. */
export function quiet(life: CoordinatorRun): void {
  new Workload(life, { answer: 3, seasonal: 1, rows: 1, calledStream: 0.5 }, 1_500).goOn();
}

/** Requests with pauses between them, in which sessions may end. */
export function sparse(life: CoordinatorRun): void {
  new Workload(life, { answer: 3, work: 2, hang: 2, rows: 2, left: 1, scatter: 1 }, 4_000).goOn();
}

/** Callers soon cancel all requests, so that kills overtake casts and reach jobs that wait for a slot. */
export function fickle(life: CoordinatorRun): void {
  new Workload(life, { fickle: 4, answer: 2, narrow: 1, hang: 1, rows: 1, left: 1 }).goOn();
}

/** Callers wait longer than a silent session is kept. */
export function patient(life: CoordinatorRun): void {
  new Workload(life, { answer: 3, patient: 2, deaf: 1, endless: 1, rows: 1 }).goOn();
}

/** Jobs often end their process, usually with new arguments, beside other jobs of their lane. */
export function brittle(life: CoordinatorRun): void {
  new Workload(life, { crashes: 4, dies: 2, brittle: 3, answer: 3, rows: 1 }, 300).goOn();
}

/** Only short requests, so that a second coordinator leaves room for the first one. */
export function brief(life: CoordinatorRun): void {
  new Workload(life, { answer: 3, work: 2, hang: 2, rows: 3, left: 1, scatter: 1 }, 1_500).goOn();
}

/** Only streams and scatters, for acks, windows and replacements. */
export function streams(life: CoordinatorRun): void {
  new Workload(life, {
    rows: 4,
    narrowRows: 1,
    endless: 1,
    left: 2,
    scatter: 3,
    merge: 3,
    race: 2,
    partial: 1,
    sized: 2,
  }).goOn();
}

/** The callers of one simulated run, which make the requests of its scenario. */
class Workload {
  readonly #life: CoordinatorRun;
  readonly #caller: Caller;
  readonly #weights: Partial<Record<Kind, number>>;
  readonly #every: number;
  #open = 0;

  constructor(life: CoordinatorRun, weights: Partial<Record<Kind, number>> = kinds, every = 700) {
    this.#life = life;
    this.#caller = new Caller(life.coordinator.process, life.note);
    this.#weights = weights;
    this.#every = every * life.random.pick([0.3, 1, 1, 3]);
  }

  goOn(): void {
    repeat(this.#life, this.#every, () => {
      if (this.#open < max) void this.#one();
    });
  }

  async #one(): Promise<void> {
    this.#open += 1;
    try {
      await this.#ask(this.#life.random.weighed(this.#weights as Record<Kind, number>));
    } finally {
      this.#open -= 1;
    }
  }

  #ask(kind: Kind): Promise<void> {
    switch (kind) {
      case 'rows':
      case 'narrowRows':
      case 'rowsThenThrow':
      case 'endless':
      case 'left':
        return this.#stream(kind);
      case 'scatter':
      case 'merge':
      case 'race':
      case 'partial':
        return this.#scatter(kind);
      case 'sized':
        return this.#sized();
      default:
        return this.#call(kind);
    }
  }

  async #call(
    kind: Exclude<
      Kind,
      'rows' | 'narrowRows' | 'rowsThenThrow' | 'endless' | 'left' | 'scatter' | 'merge' | 'race' | 'partial' | 'sized'
    >,
  ): Promise<void> {
    const { coordinator, random } = this.#life;
    if (kind === 'fanOut') return this.#fanOut();
    if (kind === 'fickle') return this.#fickle();
    if (kind === 'calledStream') return this.#calledStream();
    if (kind === 'patient') return this.#patient();
    const job = kind === 'deadline' ? random.pick(['hang', 'deaf', 'work']) : kind === 'crashes' ? 'dies' : kind;
    const args = kind === 'crashes' ? random.between(0, 300) : random.pick([1, 20, 300, 2_500]);
    const abort = random.between(1, 3_000);
    const hangs = job === 'hang' || job === 'deaf' || job === 'slowToStop';
    const expected = ends[job] ?? (kind === 'deadline' ? ['complete', 'deadline'] : ['complete']);
    const timeout = kind === 'deadline' ? { timeout: random.between(1, 1_500) } : {};
    const signal = hangs && kind !== 'deadline' ? { signal: this.#abortIn(abort) } : {};
    // The seasonal job must be found wherever it is. Other requests may choose a node.
    const node = kind !== 'seasonal' && random.chance(0.3) ? { node: random.pick(this.#life.nodes) } : {};
    const asked = this.#asked(kind, job, 1, 1, expected);
    await this.#caller.call(asked, () => coordinator.cluster.call(job, args, { ...timeout, ...signal, ...node }));
  }

  /** Sends many small calls in one tick, whose casts share messages. */
  async #fanOut(): Promise<void> {
    const { coordinator, random } = this.#life;
    const all = Array.from({ length: 2 + random.int(6) }, () =>
      this.#caller.call(this.#asked('fanOut', 'answer', 1, 1, ['complete']), () => coordinator.cluster.call('answer')),
    );
    await Promise.all(all);
  }

  /** Sends several calls to one node that are too large to leave at once, and cancels most of them before they have left. */
  async #fickle(): Promise<void> {
    const { coordinator, nodes, random } = this.#life;
    const node = random.pick(nodes);
    const lane = random.pick(['hang', 'narrow'] as const);
    const all = Array.from({ length: 2 + random.int(6) }, () => {
      const signal = this.#abortIn(random.between(0, 25));
      const args = lane === 'narrow' ? 500 : 'x'.repeat(random.pick([1, 400, 3_000]));
      const asked = this.#asked('fickle', lane, 1, 1, ['cancelled', 'complete']);
      return this.#caller.call(asked, () => coordinator.cluster.call(lane, args, { node, signal }));
    });
    await Promise.all(all);
  }

  /** Cancels a job that hangs, after enough time for all guarantees with a time limit. */
  async #patient(): Promise<void> {
    const { coordinator, random, open } = this.#life;
    const stop = new AbortController();
    const { clock, now } = coordinator.process;
    const until = now + random.between(5_000, 30_000);
    // After the last request, it must not block a slot for others.
    const look = (): void => {
      if (!open() || coordinator.process.now >= until) stop.abort();
      else clock.after(500, look);
    };
    look();
    const { signal } = stop;
    const asked = this.#asked('patient', 'hang', 1, 1, ['cancelled']);
    await this.#caller.call(asked, () => coordinator.cluster.call('hang', undefined, { signal }));
  }

  /** A mistake: the job is a stream, so the call must be refused. */
  async #calledStream(): Promise<void> {
    const { coordinator } = this.#life;
    const asked = this.#asked('calledStream', 'endless', 1, 0, ['bad_options']);
    await this.#caller.call(asked, () => coordinator.cluster.call('endless', this.#streamArgs()));
  }

  async #stream(kind: 'rows' | 'narrowRows' | 'rowsThenThrow' | 'endless' | 'left'): Promise<void> {
    const { coordinator, random } = this.#life;
    const args = this.#streamArgs(kind === 'endless' ? 1 : 0);
    const job = kind === 'left' ? 'rows' : kind;
    const leave = kind === 'left' || kind === 'endless' ? 1 + random.int(args.count) : Infinity;
    const expected = kind === 'rowsThenThrow' ? ['job_failed'] : leave < Infinity ? ['left', 'complete'] : ['complete'];
    const limit = kind === 'left' && random.chance(0.5) ? { limit: leave } : {};
    const asked = this.#asked(kind, job, 1, 'limit' in limit ? Math.min(leave, args.count) : args.count, expected);
    const open = (): ReturnType<typeof coordinator.cluster.stream<SimRow>> =>
      coordinator.cluster.stream<SimRow>(job, args, limit);
    await this.#caller.read(asked, open, { ...this.#reading(), leave: 'limit' in limit ? Infinity : leave });
  }

  async #scatter(kind: 'scatter' | 'merge' | 'race' | 'partial'): Promise<void> {
    const { coordinator, random, nodes } = this.#life;
    const args = this.#streamArgs();
    const over = random.chance(0.3) ? { over: 'nodes' as const } : {};
    const merged = kind === 'merge' || random.chance(0.3);
    // The rows until the timeout are an answer as well.
    const timed = kind === 'partial' && random.chance(0.5) ? { timeout: random.between(1, 1_500) } : {};
    const options = {
      ...over,
      ...timed,
      race: kind === 'race',
      partial: kind === 'partial',
      ...(merged && { merge: { compare: (a: SimRow, b: SimRow) => a[1] - b[1] } }),
    };
    const job = random.chance(0.15) ? 'slowStart' : 'rows';
    // There are as many shards as nodes in total, but the lists may have removed some nodes.
    const members = coordinator.cluster.nodes().filter(({ state, listed }) => listed || state !== 'draining');
    const parts = 'over' in over ? members.length : nodes.length;
    const asked = { ...this.#asked(kind, job, parts, args.count, ['complete']), merged };
    const open = (): ReturnType<typeof coordinator.cluster.scatter<SimRow>> =>
      coordinator.cluster.scatter<SimRow>(job, args, options);
    await this.#caller.read(asked, open, { ...this.#reading(), leave: Infinity });
  }

  /** Rows of all sizes in a stream of one or several parts, and some before an error. */
  async #sized(): Promise<void> {
    const { coordinator, random, nodes } = this.#life;
    const max = random.chance(0.01) ? largest : 60_000;
    const sizes = Array.from({ length: 1 + random.int(6) }, () => random.pick([0, 0, 1, 40, 300, 2_000, max]));
    // A full batch, whose ack may wait, before a row that needs the whole window.
    const rows = sizes.length >= 5 ? { batch: 2, sizes: [20_000, 20_000, 1_040_000, 0] } : { batch: 1, sizes };
    const args = { count: random.pick([2, 5, 12]), gap: random.pick([0, 0, 5]), ...rows };
    const isAlone = random.chance(0.6);
    const fails = isAlone && random.chance(0.3);
    const job = fails ? 'rowsThenThrow' : 'rows';
    const asked = this.#asked('sized', job, isAlone ? 1 : nodes.length, args.count, [
      fails ? 'job_failed' : 'complete',
    ]);
    const open = (): ReturnType<typeof coordinator.cluster.stream<SimRow>> =>
      isAlone ? coordinator.cluster.stream<SimRow>(job, args) : coordinator.cluster.scatter<SimRow>(job, args);
    await this.#caller.read(asked, open, { ...this.#reading(), leave: Infinity });
  }

  #streamArgs(min = 0): { count: number; batch: number; gap: number } {
    const { random } = this.#life;
    return {
      count: Math.max(min, random.pick([0, 1, 3, 10, 40])),
      batch: random.pick([1, 2, 5]),
      gap: random.pick([0, 0, 5, 60]),
    };
  }

  #reading(): Pick<Reading, 'pause'> {
    return { pause: this.#life.random.pick([0, 0, 0, 2, 40]) };
  }

  #asked(kind: string, job: string, parts: number, count: number, expected: readonly string[]): Asked {
    return { request: this.#life.next(), kind, job, parts, count, expected };
  }

  #abortIn(ms: number): AbortSignal {
    const stop = new AbortController();
    this.#life.coordinator.process.clock.after(ms, () => stop.abort());
    return stop.signal;
  }
}
