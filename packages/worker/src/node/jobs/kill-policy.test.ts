import type { Message } from '@muster/rexi';
import { describe, expect, it, vi } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';
import type { Script } from '../../../../../tools/testkit/src/scripted/script.ts';

const forever: Script = { isolation: 'shared', steps: [{ do: 'hang' }] };
const lasting = (ms: number): Script => ({
  isolation: 'shared',
  steps: [
    { do: 'wait', ms },
    { do: 'end', value: 'done' },
  ],
});
const scripts = {
  waits: { ...forever, stops: Infinity },
  spins: { ...forever, stops: Infinity },
  neighbour: lasting(2_000),
  long: lasting(60_000),
  longer: lasting(600_000),
} satisfies Record<string, Script>;

async function beside(job: keyof typeof scripts, neighbour: keyof typeof scripts): Promise<JobsBench> {
  const b = new JobsBench({ scripts, executors: { blocking: ['spins'] } });
  await b.cast(job, 1);
  await b.cast(neighbour, [2, 3]);
  expect(b.executors.executors).toHaveLength(1);
  return b;
}

/** Cancels like a coordinator whose request was abandoned. */
const leave = (b: JobsBench, grace = 250): Promise<unknown> =>
  b.jobs.termination.kill(b.session, { type: 'kill', confirm: 0, grace, counters: [1] });
const expire = (b: JobsBench): void =>
  b.jobs.termination.end(b.jobs.all[0] as never, { code: 'deadline', detail: '', message: '' });
const exits = (b: JobsBench): Message[] => b.sent.filter((message) => message.type === 'exit' && message.counter > 1);

/** Time passes, while the executor reports steps of its jobs every 100 ms. */
async function passWith(b: JobsBench, counter: 'steps' | 'progress', ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    Object.assign(b.executors.executors[0] ?? {}, { [counter]: passed });
    await b.clock.pass(100);
  }
}

it('An executor that has not read an abort lives while its jobs take steps, and ends soon after the last one', async () => {
  const b = await beside('spins', 'long');
  expire(b);
  await passWith(b, 'steps', 3_000);
  expect(exits(b)).toEqual([]);
  await b.clock.pass(500);
  expect(b.said(2)[0]).toMatch(/^exit executor_lost blocked event loop/);
});

it.each([
  { on: 'a machine that gives it a fifth of a processor', used: (ms: number) => ({ cpu: ms / 5_000 }) },
  { on: 'its main thread, while others compute', used: (ms: number) => ({ cpu: ms / 1_000, mainCpu: ms / 5_000 }) },
])('An executor that has not read an abort may compute a step of 150 ms on $on', async ({ used }) => {
  const b = await beside('spins', 'long');
  const start = b.clock.now();
  Object.assign(b.executors.executors[0] ?? {}, {
    usage: () => ({ ...used(b.clock.now() - start), isRunnable: true }),
  });
  expire(b);
  await b.clock.pass(750);
  expect(exits(b)).toEqual([]);
  await b.clock.pass(500);
  expect(b.said(2)[0]).toMatch(/^exit executor_lost blocked event loop/);
});

it('A blocked executor with other jobs gets 5 s after a caller has cancelled', async () => {
  const b = await beside('spins', 'long');
  await leave(b);
  await b.clock.pass(4_990);
  expect(exits(b)).toEqual([]);
  await b.clock.pass(10);
  expect(b.said(2)[0]).toMatch(/^exit executor_lost blocked event loop/);
});

describe('The executor of a job that waited for its client', () => {
  async function waiting(job: keyof typeof scripts): Promise<JobsBench> {
    const b = await beside(job, 'longer');
    b.jobs.parents.suspend(b.jobs.all[0] as never, true);
    return b;
  }

  it.each([
    { job: 'spins', after: 'its timeout', end: expire },
    { job: 'spins', after: 'its client has left', end: leave },
    { job: 'waits', after: 'it has read the abort', end: leave },
  ] as const)('may be blocked for a minute after $after', async ({ job, end }) => {
    const b = await waiting(job);
    await end(b);
    await b.clock.pass(59_000);
    expect(exits(b)).toEqual([]);
    await b.clock.pass(7_000);
    expect(b.said(2)[0]).toMatch(/^exit executor_lost/);
  });

  it.each([
    {
      by: 'the end of its session',
      end: (b: JobsBench) => b.jobs.termination.endSession(b.session, 'down', 'guardian'),
    },
    {
      by: 'the guardian',
      end: (b: JobsBench) =>
        void b.jobs.termination.kill(b.session, { type: 'kill', confirm: 0, grace: 250, counters: [1] }, 'guardian'),
    },
  ])('gets only the grace from $by, also after a timeout', async ({ end }) => {
    for (const hasExpired of [false, true]) {
      const b = await waiting('spins');
      if (hasExpired) expire(b);
      await b.clock.pass(1_000);
      end(b);
      await b.clock.pass(250);
      expect(b.jobs.all).toEqual([]);
    }
  });
});

it('Jobs that are cancelled together share one measurement of their executor', async () => {
  const b = await beside('waits', 'long');
  const usage = vi.fn(() => ({ cpu: 0 }));
  Object.assign(b.executors.executors[0] ?? {}, { usage });
  await b.jobs.termination.kill(b.session, { type: 'kill', confirm: 0, grace: 250, counters: [1, 2, 3] });
  expect(usage).toHaveBeenCalledOnce();
});

describe('An executor that gets a fiftieth of a processor', () => {
  /** `waiting`: the part of the time in which it wants one. Every third look finds it asleep. */
  async function starve(job: keyof typeof scripts, waiting = 0.98): Promise<JobsBench> {
    const b = await beside(job, 'longer');
    const start = b.clock.now();
    const usage = (): object => {
      const seconds = (b.clock.now() - start) / 1_000;
      return { cpu: seconds / 50, waited: seconds * waiting, isRunnable: Math.round(seconds * 4) % 3 !== 0 };
    };
    Object.assign(b.executors.executors[0] ?? {}, { usage });
    await leave(b);
    return b;
  }

  it('is taken for blocked only after it has computed for 200 ms without a step', async () => {
    const b = await starve('spins');
    await b.clock.pass(9_900);
    expect(exits(b)).toEqual([]);
    await b.clock.pass(500);
    expect(b.said(2)[0]).toMatch(/^exit executor_lost blocked event loop/);
  });

  it('has 2 s of processor time to make progress beside a cancelled job', async () => {
    const b = await starve('waits');
    await b.clock.pass(99_000);
    expect(exits(b)).toEqual([]);
    await b.clock.pass(7_000);
    expect(b.said(2)[0]).toMatch(/^exit executor_lost patience of /);
  });

  it('has 5 s for that if it does not want more', async () => {
    const b = await starve('waits', 0);
    await b.clock.pass(5_000);
    expect(b.said(2)[0]).toMatch(/^exit executor_lost patience of /);
  });
});

describe('Cancelling a job that is idle and shares its executor', () => {
  it.each([0, 250])('lets the other jobs finish, and then ends the executor (grace %i ms)', async (grace) => {
    const b = await beside('waits', 'neighbour');
    await leave(b, grace);
    await b.clock.pass(1_900);
    expect([b.executors.executors.length, exits(b)]).toEqual([1, []]);
    await b.clock.pass(110);
    expect([b.said(2), b.said(3), b.said(1)]).toEqual([['reply done'], ['reply done'], []]);
    expect([b.executors.executors, b.jobs.all]).toEqual([[], []]);
  });

  it('ends the executor after 5 s in which the other jobs made no progress', async () => {
    const b = await beside('waits', 'long');
    await leave(b);
    await b.clock.pass(4_990);
    expect(exits(b)).toEqual([]);
    await b.clock.pass(10);
    expect([b.said(2).length, b.jobs.all]).toEqual([1, []]);
    expect(b.said(2)[0]).toMatch(/^exit executor_lost patience of /);
  });

  it('spares other jobs for as long as they make progress, and ends the executor with the last one', async () => {
    const b = await beside('waits', 'long');
    await leave(b);
    await passWith(b, 'progress', 59_900);
    expect([b.executors.executors.length, exits(b)]).toEqual([1, []]);
    await b.clock.pass(200);
    expect([exits(b), b.executors.executors, b.jobs.all]).toEqual([[], [], []]);
  });

  it('ends the executor within the grace once somebody waits for the end of the job', async () => {
    const b = await beside('waits', 'long');
    await leave(b);
    await passWith(b, 'progress', 8_000);
    const confirmed = await b.kill(1);
    await b.clock.pass(250);
    expect([confirmed, b.jobs.all]).toEqual([['killed'], []]);
  });

  it('does not wait for other cancelled jobs', async () => {
    const b = await beside('waits', 'waits');
    await b.jobs.termination.kill(b.session, { type: 'kill', confirm: 0, grace: 250, counters: [1, 2, 3] });
    await b.clock.pass(250);
    expect(b.jobs.all).toEqual([]);
  });
});

describe('The executor of a cancelled job ends within the grace, even with other jobs,', () => {
  it('if its event loop is blocked, and its time is over', async () => {
    const b = await beside('spins', 'long');
    expire(b);
    await b.clock.pass(250);
    expect(b.jobs.all).toEqual([]);
  });

  it('if its event loop is blocked, and the guardian kills it after its caller', async () => {
    const b = await beside('spins', 'long');
    await leave(b);
    await b.clock.pass(1_000);
    void b.jobs.termination.kill(b.session, { type: 'kill', confirm: 0, grace: 250, counters: [1] }, 'guardian');
    await b.clock.pass(250);
    expect(b.jobs.all).toEqual([]);
  });

  it('if somebody waits for the end of its process', async () => {
    const b = await beside('waits', 'long');
    const confirmed = await b.kill(1);
    await b.clock.pass(250);
    expect([confirmed, b.jobs.all]).toEqual([['killed'], []]);
  });

  it('if an operator kills it', async () => {
    const b = await beside('waits', 'long');
    void b.jobs.termination.killAll([b.jobs.all[0] as never], {
      code: 'killed',
      detail: 'operator ann',
      message: 'Killed.',
    });
    await b.clock.pass(250);
    expect(b.jobs.all).toEqual([]);
  });

  it('at once if its coordinator has ended', async () => {
    const b = await beside('waits', 'long');
    await leave(b);
    await b.clock.pass(1_000);
    b.jobs.termination.endSession(b.session, 'down', 'guardian');
    await b.clock.pass(250);
    expect([b.jobs.all, b.gone.length]).toEqual([[], 1]);
  });
});
