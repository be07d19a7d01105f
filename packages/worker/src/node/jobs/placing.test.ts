import { describe, expect, it, vi } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';
import type { Executor, Executors, JobEntry } from '../../contract/executor.ts';
import type { Job } from './job.ts';
import { newJob } from './job.ts';
import { Lanes } from '../lanes/lanes.ts';
import { Jobs } from './jobs.ts';

interface Bench {
  readonly jobs: Jobs;
  readonly told: string[];
  /** The job, and its placing. */
  start(counter: number): [Job, Promise<void>];
  place(counter: number): Promise<Job>;
}

const entry: JobEntry = { name: 'j', stream: true, isolation: 'shared', lane: 'default' };

/** One shared executor that records its messages, or any other executors. */
function bench(others?: Executors, lanes: Lanes = new Lanes()): Bench {
  const told: string[] = [];
  const tell = (what: string) => (): void => void told.push(what);
  const executor = { run: tell('run'), pause: tell('pause'), resume: tell('resume') } as unknown as Executor;
  const one = {
    jobs: new Map([['j', entry]]),
    acquire: () => Promise.resolve(executor),
    release: tell('release'),
  } as unknown as Executors;
  const {
    session,
    jobs: { clock, constants, port },
  } = new JobsBench({ scripts: {} });
  const jobs = new Jobs({ clock, constants, port, executors: others ?? one, lanes });
  const start = (counter: number): [Job, Promise<void>] => {
    const task = {
      id: counter,
      job: 'j',
      ref: `r-${counter}`,
      args: new Uint8Array(),
      shard: new Uint8Array(),
    };
    const job = newJob({ session, counter, kind: {}, entry, task, priority: 128, limits: {}, since: 0 });
    jobs.table.open(session).jobs.set(counter, job);
    return [job, (async () => jobs.place(job))()];
  };
  return {
    jobs,
    told,
    start,
    async place(counter) {
      const [job, placed] = start(counter);
      await placed;
      return job;
    },
  };
}

describe('a job that waits while the jobs module is reloaded', () => {
  const after = (now: JobEntry | undefined): Bench & { readonly released: string[] } => {
    const released: string[] = [];
    const executors = {
      jobs: new Map(now === undefined ? [] : [['j', now]]),
      acquire: () => Promise.resolve({ run: () => undefined }),
      release: () => void released.push('released'),
    };
    return { ...bench(executors as unknown as Executors), released };
  };

  it('runs if the new module has it too', async () => {
    const { place, released } = after({ ...entry, lane: 'other' });
    expect([(await place(1)).state, released]).toEqual(['sent', []]);
  });

  it.each([undefined, { ...entry, stream: false }])(
    'is unknown if the new module does not have it, or has another kind of job: %j',
    async (now) => {
      const { place, released } = after(now);
      await expect(place(1)).rejects.toMatchObject({ code: 'unknown_job' });
      expect(released).toEqual(['released']);
    },
  );
});

describe('a stream that is killed in the tick in which it gets a slot', () => {
  it.each(['queued', 'parked'] as const)('returns the slot, whether it was %s', async (was) => {
    const slot = vi.fn();
    let give: (slot: () => void) => void = () => undefined;
    const given = new Promise<() => void>((resolve) => (give = resolve));
    const enter = (): unknown => (was === 'queued' ? given : () => undefined);
    const { jobs, start } = bench(undefined, { enter, reenter: () => given, offer: vi.fn() } as unknown as Lanes);
    const [stream, placed] = start(1);
    if (was === 'parked') {
      await placed;
      jobs.streams.park(stream);
      jobs.streams.resume(stream, () => expect.fail('It continued.'));
    }
    give(slot);
    stream.state = 'dying';
    await new Promise((resolve) => setImmediate(resolve));
    expect(slot).toHaveBeenCalledTimes(1);
  });
});

describe('an executor that is paused', () => {
  it('is read again once when its session has room', async () => {
    const { jobs, told, place } = bench();
    const job = await place(1);
    jobs.backpressure.full(job);
    jobs.backpressure.drained(job.session);
    jobs.backpressure.drained(job.session);
    expect(told).toEqual(['run', 'pause', 'resume']);
  });

  it('is read again before it is released, so that its next job is read', async () => {
    const { jobs, told, place } = bench();
    const job = await place(1);
    jobs.backpressure.full(job);
    jobs.termination.finish(job);
    expect(told).toEqual(['run', 'pause', 'resume', 'release']);
  });

  it('is read while one of its jobs is being killed', async () => {
    const { jobs, told, place } = bench();
    const [job, other] = [await place(1), await place(2)];
    other.state = 'dying';
    jobs.backpressure.full(job);
    expect(told).toEqual(['run', 'run']);
  });

  it('is shared as long as another of its jobs should survive', async () => {
    const { jobs, place } = bench();
    const [job, other] = [await place(1), await place(2)];
    expect(jobs.table.hasNeighbours(job)).toBe(true);
    other.state = 'dying';
    expect(jobs.table.hasNeighbours(job)).toBe(false);
  });
});

describe('a job that waits for an executor', () => {
  it('requests another one if that was killed before the job reached it', async () => {
    const told: string[] = [];
    const executor = (name: string): Executor =>
      ({ ending: name === 'dead', run: () => void told.push(name) }) as unknown as Executor;
    const given = [executor('dead'), executor('dead'), executor('fresh')];
    const executors = {
      jobs: new Map([['j', entry]]),
      acquire: () => Promise.resolve(given.shift()),
      release: () => undefined,
    } as unknown as Executors;
    await bench(executors).place(1);
    expect([told, given]).toEqual([['fresh'], []]);
  });

  it('withdraws its request when it is parked or ends', async () => {
    const wishes: AbortSignal[] = [];
    const acquire = (_request: unknown, getSignal: () => AbortSignal): Promise<Executor> => {
      const signal = getSignal();
      wishes.push(signal);
      return new Promise((_resolve, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason as Error));
      });
    };
    const { jobs, start } = bench({ acquire, release: () => undefined } as unknown as Executors);
    const [job, placed] = start(1);
    await vi.waitFor(() => expect(wishes).toHaveLength(1));
    jobs.termination.stopWaiting(job);
    await expect(placed).rejects.toMatchObject({ name: 'AbortError' });
  });
});
