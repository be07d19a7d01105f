import { ClusterError, pause, type Clock } from '@muster/base';
import type { Answers, NodeFailure } from '@muster/coordinator';
import type { JobFacts, NodeEvent, NodeFacts } from '@muster/rexi';
import type { Source } from '../src/source.ts';

/** What happens at the nodes. `failing`: some are gone, one drains, and a job often fails. */
export type Weather = 'idle' | 'busy' | 'failing';

export interface SimulatedNodesOptions {
  readonly nodes: number;
  readonly clock: Clock;
  readonly weather: Weather;
}

/** Jobs with their usual time in ms, and how often an executor gets one. */
const jobs = [
  { job: 'search', ms: 900, weight: 6 },
  { job: 'thumbnail', ms: 2_600, weight: 4 },
  { job: 'summarise', ms: 7_000, weight: 2 },
  { job: 'import', ms: 14_000, weight: 1 },
  { job: 'mail', ms: 300, weight: 3 },
] as const;
const tickets = jobs.flatMap((one) => Array.from({ length: one.weight }, () => one));
const executorsOf = 8;
const messages: Readonly<Record<string, string>> = {
  thumbnail: 'Input buffer contains unsupported image format',
  search: 'connect ECONNREFUSED 10.0.4.17:5432',
};

/** Nodes that exist only as numbers, to look at pages of large clusters. The same seed gives the same jobs. */
export class SimulatedNodes implements Source {
  readonly #all: readonly SimulatedNode[];
  /** Number of questions, by name. */
  readonly asked: Map<string, number> = new Map();

  constructor({ nodes, clock, weather }: SimulatedNodesOptions) {
    this.#all = Array.from({ length: nodes }, (_, index) => new SimulatedNode(index, clock, weather));
  }

  addresses(): Promise<readonly string[]> {
    return Promise.resolve(this.#all.map(({ address }) => address));
  }

  nodes: Source['nodes'] = (selection) => this.#ask('nodes', selection, (node) => node.facts);
  events: Source['events'] = async (question) => {
    const { after, wait = 0 } = question ?? {};
    const [node] = this.#chosen(question);
    // Something always happens soon, unless nothing happens at all.
    if (node !== undefined && !node.isLost) await node.until(after ?? 0, wait);
    return this.#ask('events', question, (one) => one.after(after ?? 0));
  };
  jobs: Source['jobs'] = (selection) => this.#ask('jobs', selection, (node) => ({ jobs: node.jobs, more: 0 }));
  sessions: Source['sessions'] = (selection) => this.#ask('sessions', selection, () => ({ sessions: [], more: 0 }));
  executors: Source['executors'] = (selection) => this.#ask('executors', selection, (node) => node.executors);
  failures: Source['failures'] = (selection) => this.#ask('failures', selection, (node) => node.failures);
  errors: Source['errors'] = (selection) => this.#ask('errors', selection, () => []);
  actors: Source['actors'] = (selection) => this.#ask('actors', selection, () => ({ actors: [], more: 0 }));
  objects: Source['objects'] = (selection) =>
    this.#ask('objects', selection, () => ({ owners: [], more: 0, objects: 0, bytes: 0, budget: 2 ** 30, refused: 0 }));
  tree: Source['tree'] = (selection) => this.#ask('tree', selection, () => []);
  config: Source['config'] = (selection) => this.#ask('config', selection, () => ({}));

  #chosen({ only }: { readonly only?: readonly string[] } = {}): readonly SimulatedNode[] {
    return this.#all.filter(({ id, address }) => only === undefined || only.includes(id) || only.includes(address));
  }

  #ask<T>(
    name: string,
    selection: { readonly only?: readonly string[] } | undefined,
    answer: (node: SimulatedNode) => T,
  ): Promise<Answers<T>> {
    this.asked.set(name, (this.asked.get(name) ?? 0) + 1);
    const nodes = this.#chosen(selection);
    const lost = (node: SimulatedNode): NodeFailure => ({
      node: node.id,
      address: node.address,
      error: new ClusterError('unreachable', `Nothing listens at ${node.address}.`),
    });
    return Promise.resolve({
      answers: nodes
        .filter(({ isLost }) => !isLost)
        .map((node) => ({ node: node.id, address: node.address, value: answer(node) })),
      failures: nodes.filter(({ isLost }) => isLost).map(lost),
    });
  }
}

interface SimulatedJob {
  readonly ref: string;
  readonly job: string;
  readonly start: number;
  readonly end: number;
  readonly fails: boolean;
}

class SimulatedNode {
  readonly id: string;
  readonly address: string;
  readonly #clock: Clock;
  readonly #weather: Weather;
  readonly #index: number;
  readonly #began: number;
  readonly #events: NodeEvent[] = [];
  /** What has happened since the last poll. */
  readonly #news: NodeEvent[] = [];
  /** What each executor does, and when it gets its next job. */
  readonly #runs: (SimulatedJob | undefined)[] = Array.from({ length: executorsOf }, () => undefined);
  readonly #free: number[];
  readonly #failed: Map<string, number> = new Map();
  #random: number;
  #done = 0;
  #refs = 0;

  constructor(index: number, clock: Clock, weather: Weather) {
    this.id = `w${index + 1}`;
    this.address = `ws://10.0.${Math.floor(index / 250)}.${(index % 250) + 1}:7101`;
    this.#index = index;
    this.#clock = clock;
    this.#weather = weather;
    this.#random = index + 1;
    this.#began = clock.now() - 60_000;
    this.#free = this.#runs.map(() => this.#began + 2_000 * this.#draw());
  }

  get isLost(): boolean {
    return this.#weather === 'failing' && (this.#index % 67 === 2 || this.#index % 67 === 41);
  }

  get facts(): NodeFacts {
    this.#pass();
    const busy = this.#runs.filter((run) => run !== undefined).length;
    const failed = [...this.#failed.values()].reduce((sum, count) => sum + count, 0);
    const waiting = this.#weather === 'failing' && this.#index % 19 === 4 ? 140 : 0;
    return {
      node: this.id,
      incarnation: `${this.id}-life`,
      labels: { zone: String.fromCodePoint(97 + (this.#index % 3)) },
      uptime: 3 * 86_400_000,
      draining: this.#weather === 'failing' && this.#index % 50 === 7,
      logLevel: 'info',
      version: '0.1.0',
      troubles: [],
      ended: { done: this.#done, failed },
      executors: { busy, all: executorsOf, most: executorsOf },
      slots: { default: 64 },
      jobs: busy + waiting,
      sessions: 2,
      circuits: 0,
      rows: this.#done * 40,
      tombstones: 0,
      links: {},
      lanes: { default: { running: busy, waiting } },
      objects: { objects: 0, bytes: 0, budget: 2 ** 30 },
      holds: { times: 0, longest: 0 },
    };
  }

  get executors(): Awaited<ReturnType<Source['executors']>>['answers'][number]['value'] {
    this.#pass();
    const now = this.#clock.now();
    const executors = this.#runs.map((run, id) => ({
      id: id + 1,
      pid: 4_000 + id,
      isolation: 'exclusive' as const,
      state: run === undefined ? ('free' as const) : ('busy' as const),
      jobs: run === undefined ? 0 : 1,
      age: Math.round(now - this.#began),
      memory: (62 + 9 * id) * 2 ** 20,
      cpu: (0.6 * (now - this.#began)) / 1_000,
    }));
    return { executors, more: 0, most: executorsOf };
  }

  get jobs(): JobFacts[] {
    this.#pass();
    const now = this.#clock.now();
    return this.#runs.flatMap((run, id) =>
      run === undefined
        ? []
        : [
            {
              ref: run.ref,
              job: run.job,
              coordinator: '00c0ffee00c0ffee',
              name: 'shop',
              state: 'running',
              age: Math.round(now - run.start),
              rows: 0,
              queue: 'default',
              executor: id + 1,
              ran: Math.round(now - run.start),
            },
          ],
    );
  }

  get failures(): Awaited<ReturnType<Source['failures']>>['answers'][number]['value'] {
    this.#pass();
    const failures = [...this.#failed].map(([job, count]) => ({
      job,
      code: 'job_failed',
      text: (messages[job] ?? 'failed').replaceAll(/\d+/g, '#'),
      count,
      first: 3_600_000,
      last: 2_000,
      example: { ref: `00c0ffee00c0ffee-${count}`, message: messages[job] ?? 'failed' },
    }));
    return { failures, more: 0 };
  }

  after(seq: number): Awaited<ReturnType<Source['events']>>['answers'][number]['value'] {
    this.#pass();
    const events = this.#events.slice(seq);
    return { now: this.#clock.now(), events, next: this.#events.length, lost: 0 };
  }

  /** Resolves when there is an event behind `seq`, or after `ms`. */
  async until(seq: number, ms: number): Promise<void> {
    const began = this.#clock.now();
    this.#pass();
    while (this.#events.length <= seq && this.#clock.now() - began < ms) {
      await pause(100, { clock: this.#clock });
      this.#pass();
    }
  }

  /** Lets happen what has happened since the last time. */
  #pass(): void {
    const now = this.#clock.now();
    for (const [executor, run] of this.#runs.entries()) this.#passOne(executor, run, now);
    this.#events.push(...this.#news.splice(0).sort((a, b) => a.at - b.at));
  }

  #passOne(executor: number, first: SimulatedJob | undefined, now: number): void {
    let run = first;
    while (true) {
      if (run === undefined) {
        const start = this.#free[executor] ?? 0;
        if (start > now) break;
        run = this.#begin(start);
        this.#tell('start', executor, run, start);
      }
      if (run.end > now) break;
      this.#finish(executor, run);
      run = undefined;
    }
    this.#runs[executor] = run;
  }

  #begin(start: number): SimulatedJob {
    const { job, ms } = tickets[Math.floor(this.#draw() * tickets.length)] ?? jobs[0];
    const fails = this.#weather === 'failing' && job in messages && this.#draw() < 0.3;
    const length = ms * (0.4 + 1.2 * this.#draw()) * (fails ? 0.3 : 1);
    this.#refs += 1;
    return { ref: `00c0ffee00c0ffee-${this.#index}${this.#refs}`, job, start, end: start + length, fails };
  }

  #finish(executor: number, run: SimulatedJob): void {
    if (run.fails) this.#failed.set(run.job, (this.#failed.get(run.job) ?? 0) + 1);
    else this.#done += 1;
    this.#tell('end', executor, run, run.end);
    const pause = this.#weather === 'idle' ? 40_000 : 900;
    this.#free[executor] = run.end + 20 + pause * this.#draw() ** 3;
  }

  #tell(is: 'start' | 'end', executor: number, { ref, job, start, fails }: SimulatedJob, at: number): void {
    const failure = is === 'end' && fails ? { code: 'job_failed', cause: messages[job] } : {};
    const ms = is === 'end' ? { ms: Math.round(at - start) } : {};
    const seq = this.#events.length + this.#news.length + 1;
    this.#news.push({
      seq,
      at,
      is,
      ref,
      job,
      executor: executor + 1,
      coordinator: '00c0ffee00c0ffee',
      ...ms,
      ...failure,
    });
  }

  /** A number from 0 to 1, the same in each run. */
  #draw(): number {
    this.#random = (this.#random * 48_271) % 2_147_483_647;
    return this.#random / 2_147_483_647;
  }
}
