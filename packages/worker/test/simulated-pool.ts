import assert from 'node:assert';
import type { Cast } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import type { VirtualClock } from '@muster/rexi/testing';
import { virtualClock } from '@muster/rexi/testing';
import type { Session } from '../src/node/sessions.ts';
import type { ExecutorProcess } from '../src/pool/executor-process.ts';
import { Pool } from '../src/pool/pool.ts';
import { JobsBench, newSession } from './jobs-bench.ts';
import type { Deed, Machine } from './simulated-process.ts';
import { SimulatedProcess } from './simulated-process.ts';

const codec = new ValueCodec();
const shard = new Uint8Array();

type Options = Partial<Pick<Machine, 'bug' | 'isOld' | 'jobMs'>> & {
  readonly executors?: number;
  readonly spares?: number;
};

/** A node's real job table and pool, on two simulated processors. It throws when a job begins that must not. */
export class SimulatedPool implements Machine {
  readonly clock: VirtualClock = virtualClock(1_000);
  readonly bug: Machine['bug'];
  readonly isOld: boolean;
  readonly pool: Pool<ExecutorProcess>;
  readonly bench: JobsBench;
  readonly processes: SimulatedProcess[] = [];
  /** Where each job has begun, in the order in which they did. */
  readonly begun: Map<number, SimulatedProcess> = new Map();
  readonly otherClient: Session = { ...newSession(1), incarnation: 'bbbbbbbbbbbbbbbb' };
  begunAhead = 0;
  jobMs: number;
  share = 1;
  isFull: () => boolean = () => false;
  readonly #sessions: Map<number, Session> = new Map();

  private constructor({ bug, isOld = false, jobMs = 0, executors = 64, spares = 2 }: Options) {
    const { clock, processes } = this;
    this.bug = bug;
    this.isOld = isOld;
    this.jobMs = jobMs;
    const sizes = { limits: { executors, shared: 2 }, spares, processors: 2, loadTimeout: 30_000 };
    this.pool = new Pool(
      { ...sizes, jobs: 'jobs.mjs', node: 'n', clock, warn: () => undefined },
      {
        launch: async (listener) => {
          const process = new SimulatedProcess(processes.length, listener, this);
          processes.push(process);
          return process.executor;
        },
        load: async ({ id }) => processes[id]?.load(),
        follow: () => undefined,
        hasDescendants: () => false,
        clear: async () => undefined,
        close: async () => undefined,
      },
    );
    this.bench = new JobsBench({ scripts: {}, use: this.pool }, clock);
  }

  /** A pool that has its spares, and has seen that "job" is short, or steady if it takes `jobMs`. */
  static async open(options: Options = {}): Promise<SimulatedPool> {
    const node = new SimulatedPool(options);
    void node.pool.open();
    await node.run(4, 500);
    for (let job = 0; job < 12; job += 1) {
      node.cast('returns');
      await node.run(1, node.jobMs === 0 ? 0 : 20);
    }
    return node;
  }

  /** Returns the number of the job. */
  cast(deed: Deed, more: Partial<Cast> = {}, session: Session = this.bench.session): number {
    const counter = this.#sessions.size + 1;
    this.#sessions.set(counter, session);
    const args = codec.pack([counter, deed]);
    this.bench.jobs.cast(session, {
      type: 'cast',
      job: 'job',
      timeLeft: 0,
      priority: 128,
      args,
      parts: [{ counter, shard }],
      ...more,
    });
    return counter;
  }

  castMany(count: number, deed: Deed = 'returns', more: Partial<Cast> = {}): number[] {
    return Array.from({ length: count }, () => this.cast(deed, more));
  }

  kill(job: number, grace: number): void {
    void this.bench.jobs.termination.kill(this.#sessions.get(job) as Session, {
      type: 'kill',
      confirm: 0,
      grace,
      counters: [job],
    });
  }

  /** Whether the node still answers for the job. */
  has(job: number): boolean {
    return this.bench.jobs.table.get(this.#sessions.get(job) as Session, job) !== undefined;
  }

  began(job: number, process: SimulatedProcess, wasAhead: boolean): void {
    assert.ok(!this.begun.has(job), `Job ${job} runs twice.`);
    assert.ok(this.has(job), `Job ${job} begins after its end.`);
    assert.ok(process.running === undefined, `Job ${job} runs beside another one.`);
    this.begun.set(job, process);
    if (wasAhead) this.begunAhead += 1;
  }

  /** In each round, every executor has time for about two short jobs, the agent reads, and `ms` pass. */
  async run(rounds: number, ms: number = 1): Promise<void> {
    for (let round = 0; round < rounds; round += 1) {
      await this.clock.settle();
      for (const process of this.processes) {
        for (let step = 0; step < 8; step += 1) process.step();
        process.poll();
      }
      this.clock.advance(ms);
    }
  }
}
