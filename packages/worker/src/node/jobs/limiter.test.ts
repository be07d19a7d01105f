import { describe, expect, it } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';
import { ValueCodec } from '@muster/rexi';
import { rulesOf } from '../../../../../features/actor/src/node/define/actor-rules.ts';
import type { Usage } from '../../contract/executor.ts';
import type { JobLimits } from '../../contract/limits.ts';
import type { Script } from '../../../../../tools/testkit/src/scripted/script.ts';
import { Limits, unenforced } from './limits.ts';

const hang: Script = { steps: [{ do: 'hang' }] };
const mebi = 2 ** 20;

const rules = rulesOf('keeper', {});

const scripts = {
  careless: hang,
  frugal: { ...hang, limits: { memory: 100 * mebi, cpu: 2 } },
  hasty: { ...hang, limits: { wall: 5_000 } },
  neighbour: { ...hang, isolation: 'shared', lane: 'crowd' },
  rows: { stream: true, limits: { rows: 3 }, steps: [{ do: 'rows', rows: [1, 2, 3, 4, 5] }, { do: 'hang' }] },
  batch: {
    stream: true,
    limits: { rows: 3 },
    steps: [{ do: 'rows', rows: [1, 2, 3, 4, 5], batch: 5 }, { do: 'hang' }],
  },
  fits: { stream: true, limits: { rows: 5 }, steps: [{ do: 'rows', rows: [1, 2, 3, 4, 5] }] },
  heavy: { limits: { bytes: 100 }, steps: [{ do: 'end', value: 'x'.repeat(100) }] },
  light: { limits: { bytes: 200 }, steps: [{ do: 'end', value: 'x'.repeat(100) }] },
  talks: { limits: { lines: 2 }, steps: [...Array.from({ length: 3 }, talk), { do: 'hang' }] },
  prints: {
    lane: 'crowd',
    steps: [{ do: 'print', lines: 10 }, { do: 'wait', ms: 50 }, { do: 'print', lines: 1 }, { do: 'hang' }],
  },
  keeper: { ...hang, isolation: 'shared' },
  'keeper.eats': { ...hang, limits: { memory: 100 * mebi }, actor: { kind: 'keeper', concurrent: false, rules } },
  fails: {
    limits: { files: 100 },
    steps: [
      { do: 'wait', ms: 50 },
      { do: 'fail', message: 'EMFILE' },
    ],
  },
  dies: { steps: [{ do: 'wait', ms: 100 }, { do: 'die' }] },
  crashes: { isolation: 'shared', steps: [{ do: 'die' }] },
  waits: { stream: true, isolation: 'shared', steps: [{ do: 'hang' }] },
} satisfies Record<string, Script>;

function talk() {
  return { do: 'log', value: { message: 'again' } } as const;
}

const idle = { memory: 60 * mebi, cpu: 1, files: 25, processes: 0 };

class Scene extends JobsBench {
  constructor(node: JobLimits = {}, lanes: Record<string, { limits: JobLimits }> = {}) {
    super({ scripts, lanes, limits: new Limits(node, lanes) });
  }

  /** The reported usage of the newest executor. */
  uses(more: Partial<Usage>): void {
    for (const executor of this.executors.executors) executor.used = { ...idle, ...more };
  }

  messageOf(counter: number): string {
    const exit = this.sent.find((message) => message.type === 'exit' && message.counter === counter);
    return exit?.type === 'exit' ? exit.message : '';
  }
}

describe('A job that exceeds its limit', () => {
  it('of memory is killed at the next sample, with both figures, and other jobs in the lane continue', async () => {
    const s = new Scene();
    await s.cast('frugal', [1, 2]);
    s.uses({});
    await s.clock.pass(1_000);
    expect(s.ends(1)).toEqual([]);
    const [first] = s.executors.executors;
    if (first !== undefined) first.used = { ...idle, memory: 612 * mebi };
    await s.clock.pass(100);
    expect(s.ends(1)).toEqual(['exit limit memory']);
    expect(s.messageOf(1)).toContain('612 MiB of memory were used, and 100 MiB are allowed');
    expect([s.ends(2), s.stateOf(2), first?.ending]).toEqual([[], 'running', true]);
  });

  it('of memory, only if pages that its processes share are counted for each of them goes on', async () => {
    const s = new Scene();
    await s.cast('frugal', 1);
    s.uses({ memory: 702 * mebi, ownMemory: 90 * mebi });
    await s.clock.pass(1_000);
    expect(s.ends(1)).toEqual([]);
    s.uses({ memory: 702 * mebi, ownMemory: 164 * mebi });
    await s.clock.pass(100);
    expect(s.messageOf(1)).toContain('164 MiB of memory were used, and 100 MiB are allowed');
  });

  it('of memory and lost a process to the kernel for it, is killed regardless of its remaining usage', async () => {
    const s = new Scene({ memory: 100 * mebi });
    await s.cast('careless', 1);
    s.uses({ memory: 70 * mebi, starved: true });
    await s.clock.pass(100);
    expect(s.ends(1)).toEqual(['exit limit memory']);
    expect(s.messageOf(1)).toContain('more than 100 MiB of memory were used, and 100 MiB are allowed');
  });

  it('of processor time is killed; time that its executor used earlier does not count', async () => {
    const s = new Scene();
    await s.cast('frugal', 1);
    // The script's executor had used 0 s at the start.
    s.uses({ cpu: 1.9 });
    await s.clock.pass(200);
    expect(s.ends(1)).toEqual([]);
    s.uses({ cpu: 2.1 });
    await s.clock.pass(100);
    expect(s.ends(1)).toEqual(['exit limit cpu']);
    expect(s.messageOf(1)).toContain('2.1 s of processor time were used, and 2 s are allowed');
  });

  it.each([
    ['files', { files: 90 }, { files: 91 }],
    ['processes', { processes: 4 }, { processes: 5 }],
  ])('of %s gets the limit of its node', async (name, within, beyond) => {
    const s = new Scene({ files: 90, processes: 4 });
    await s.cast('careless', 1);
    s.uses(within);
    await s.clock.pass(300);
    expect(s.ends(1)).toEqual([]);
    s.uses(beyond);
    await s.clock.pass(100);
    expect(s.ends(1)).toEqual([`exit limit ${name}`]);
  });

  it('and fails because of it gets the limit as its error', async () => {
    const s = new Scene();
    await s.cast('fails', 1);
    s.uses({ files: 132 });
    await s.clock.pass(60);
    expect(s.ends(1)).toEqual(['exit limit files']);
  });

  it('and is a message to an actor ends, and the actor is restarted', async () => {
    const s = new Scene();
    const parts = [{ counter: 1, shard: new ValueCodec().pack({ actor: 'k' }) }];
    await s.cast('keeper.eats', 1, { parts });
    s.uses({ memory: 101 * mebi });
    await s.clock.pass(1_000);
    expect(s.ends(1)).toEqual(['exit limit memory']);
    expect([s.jobs.all, s.executors.started.filter(({ job }) => job === 'keeper').length]).toEqual([[], 2]);
  });

  it('of time is killed, and its grace counts', async () => {
    const s = new Scene();
    await s.cast('hasty', 1);
    await s.clock.pass(4_999);
    expect(s.ends(1)).toEqual([]);
    await s.clock.pass(1);
    expect(s.ends(1)).toEqual(['exit limit wall']);
    await s.clock.pass(s.constants.killGrace);
    expect(s.jobs.all).toEqual([]);
  });

  it('of rows ends, and delivers no row beyond it', async () => {
    const s = new Scene();
    await s.cast('rows', 1);
    await s.start(1);
    await s.clock.pass(300);
    expect(s.said(1)).toEqual(['stream-init', 'rows 1', 'rows 2', 'rows 3', 'exit limit rows']);
    expect(s.messageOf(1)).toContain('more than 3 rows were used, and 3 are allowed');
    await s.cast('fits', 2);
    await s.start(2);
    expect(s.ends(2)).toEqual(['last after 5']);
  });

  it('of rows delivers all allowed rows, even from a batch that exceeds the limit', async () => {
    const s = new Scene();
    await s.cast('batch', 1);
    await s.start(1);
    expect(s.said(1)).toEqual(['stream-init', 'rows 1,2,3', 'exit limit rows']);
    expect(s.messageOf(1)).toContain('more than 3 rows were used, and 3 are allowed');
    expect(s.jobs.streams.rowsSent).toBe(3);
  });

  it("appears in the node's history once, like any other failure", async () => {
    const s = new Scene();
    await s.cast('heavy', 1);
    await s.cast('hasty', 2);
    await s.clock.pass(6_000);
    expect([s.ends(1), s.ends(2)]).toEqual([['exit limit bytes'], ['exit limit wall']]);
    expect(s.notes.filter((event) => event === 'exit')).toHaveLength(2);
    await s.cast('careless', 3);
    await s.kill(3);
    expect(s.notes.filter((event) => event === 'exit')).toHaveLength(2);
  });

  it('of total time appears there too, whoever notices it first', async () => {
    const s = new Scene();
    await s.cast('careless', 1, { timeLeft: 1_000 });
    await s.clock.pass(1_100);
    expect([s.ends(1), s.notes.filter((event) => event === 'exit')]).toEqual([['exit deadline'], ['exit']]);
    await s.cast('careless', 2, { timeLeft: 1_000 });
    await s.clock.pass(999);
    s.jobs.termination.overdue(s.session, { type: 'overdue', code: 'deadline', counters: [2] });
    await s.kill(2);
    expect(s.notes.filter((event) => event === 'exit')).toHaveLength(2);
    await s.cast('careless', 3, { timeLeft: 1_000 });
    await s.clock.pass(500);
    await s.kill(3);
    expect(s.notes.filter((event) => event === 'exit')).toHaveLength(2);
  });

  it('of bytes ends without its value', async () => {
    const s = new Scene();
    await s.cast('heavy', 1);
    await s.cast('light', 2);
    expect([s.ends(1), s.ends(2)]).toEqual([['exit limit bytes'], [`reply ${'x'.repeat(100)}`]]);
    await s.clock.pass(300);
    expect(s.jobs.all).toEqual([]);
  });

  it('of output lines ends', async () => {
    const s = new Scene();
    await s.cast('talks', 1);
    await s.clock.pass(300);
    expect(s.ends(1)).toEqual(['exit limit lines']);
  });

  it('of output lines by printing them ends too', async () => {
    const s = new Scene({}, { crowd: { limits: { lines: 10 } } });
    await s.cast('prints', 1);
    expect(s.ends(1)).toEqual([]);
    await s.clock.pass(100);
    expect(s.ends(1)).toEqual(['exit limit lines']);
    expect(s.messageOf(1)).toContain('11 output lines were used, and 10 are allowed');
  });

  it('is judged by the strictest limit of job, lane and node', () => {
    const s = new Scene({ memory: 300 * mebi, cpu: 1 }, { crowd: { limits: { memory: 200 * mebi, rows: 7 } } });
    const limits = new Limits({ memory: 300 * mebi, cpu: 1 }, { crowd: { limits: { memory: 200 * mebi, rows: 7 } } });
    const of = (name: string): JobLimits => limits.of(s.executors.jobs.get(name) as never);
    expect(of('neighbour')).toEqual({ memory: 200 * mebi, rows: 7, cpu: 1 });
    expect(of('frugal')).toEqual({ memory: 100 * mebi, cpu: 1 });
  });
});

describe('In a shared executor', () => {
  it('no job is blamed for the memory of all; they all end, and can be retried', async () => {
    const s = new Scene({}, { crowd: { limits: { memory: 100 * mebi } } });
    await s.cast('neighbour', [1, 2]);
    s.uses({ memory: 101 * mebi });
    await s.clock.pass(200);
    expect([s.ends(1), s.ends(2)].flat()).toEqual([
      expect.stringContaining('exit executor_lost 101 MiB of memory were used'),
      expect.stringContaining('exit executor_lost 101 MiB of memory were used'),
    ]);
  });

  it('the last remaining job is responsible for the memory', async () => {
    const s = new Scene({}, { crowd: { limits: { memory: 100 * mebi } } });
    await s.cast('neighbour', 1);
    s.uses({ memory: 101 * mebi });
    await s.clock.pass(200);
    expect(s.ends(1)).toEqual(['exit limit memory']);
  });
});

describe('Usage is not sampled', () => {
  it('unless a job has a limit that needs it', async () => {
    const s = new Scene();
    await s.cast('careless', 1);
    await s.cast('hasty', 2);
    const before = s.clock.now();
    s.uses({ memory: 2 ** 40 });
    await s.clock.pass(1_000);
    expect([s.ends(1), s.ends(2), s.clock.now() - before]).toEqual([[], [], 1_000]);
  });
});

describe('A job whose executors die', () => {
  async function die(s: Scene, counter: number, args = new Uint8Array([1])): Promise<string[]> {
    await s.cast('dies', counter, { args });
    await s.clock.pass(200);
    return s.ends(counter);
  }

  it('is refused for a minute after three deaths within a minute with the same arguments, and the node logs it', async () => {
    const s = new Scene();
    for (const counter of [1, 2, 3]) expect(await die(s, counter)).toEqual(['exit executor_lost it died']);
    expect(s.notes).toContain('poisoned');
    expect(await die(s, 4)).toEqual(['exit poisoned']);
    expect(s.messageOf(4)).toContain('it died); it is refused for 60 s');
    expect(s.jobs.exits.failures.list[0]).toMatchObject({ job: 'dies', code: 'poisoned' });
    expect(await die(s, 5, new Uint8Array([2]))).toEqual(['exit executor_lost it died']);
    await s.clock.pass(59_000);
    expect(await die(s, 6)).toEqual(['exit poisoned']);
    await s.clock.pass(1_000);
    expect(await die(s, 7)).toEqual(['exit executor_lost it died']);
    expect(await die(s, 8)).toEqual(['exit executor_lost it died']);
  });

  it('is refused only for the shard on which they die', async () => {
    const s = new Scene();
    const on = async (counter: number, shard: number): Promise<string[]> => {
      await s.cast('dies', counter, { parts: [{ counter, shard: new Uint8Array([shard]) }] });
      await s.clock.pass(100);
      return s.ends(counter);
    };
    for (const counter of [1, 2, 3]) await on(counter, 1);
    expect([await on(4, 1), await on(5, 2)]).toEqual([['exit poisoned'], ['exit executor_lost it died']]);
    expect(s.messageOf(4)).toContain('with these arguments for this shard');
  });

  it('is not refused if they die less often', async () => {
    const s = new Scene();
    for (const counter of [1, 2, 3, 4, 5]) {
      expect(await die(s, counter)).toEqual(['exit executor_lost it died']);
      await s.clock.pass(30_000);
    }
  });

  it('is also refused if it exceeded its limits, but never because somebody killed it', async () => {
    const s = new Scene();
    for (const counter of [1, 2, 3]) {
      await s.cast('frugal', counter);
      await s.kill(counter, 0);
      await s.clock.pass(10);
    }
    for (const counter of [4, 5, 6]) {
      await s.cast('frugal', counter);
      s.uses({ memory: 101 * mebi });
      await s.clock.pass(200);
      expect(s.ends(counter)).toEqual(['exit limit memory']);
    }
    await s.cast('frugal', 7);
    expect(s.ends(7)).toEqual(['exit poisoned']);
  });

  it('is not refused if other jobs were there, whether it had started or not', async () => {
    const s = new Scene();
    for (const counter of [1, 3, 5, 7]) {
      await s.cast('waits', counter);
      await s.cast('crashes', counter + 1, { args: new Uint8Array([counter]) });
      await s.clock.pass(10);
      expect(s.ends(counter)).toEqual(['exit executor_lost it died']);
    }
    for (const counter of [9, 11, 13, 15]) {
      await s.cast('waits', counter);
      await s.start(counter);
      await s.cast('crashes', counter + 1, { args: new Uint8Array([counter]) });
      await s.clock.pass(10);
    }
    expect(s.ends(15)).toEqual(['exit executor_lost it died']);
    expect(s.notes).not.toContain('poisoned');
  });
});

describe('On a system that does not measure everything', () => {
  it('only the limits that need the rest are reported as unsupported', () => {
    const limits = new Limits({ memory: 2 ** 30, rows: 5 }, { crowd: { limits: { cpu: 1, heap: 2 ** 25 } } });
    const entries = new JobsBench({ scripts: { hasty: scripts.hasty } }).executors.jobs.values();
    expect(unenforced(limits.names(entries), [])).toEqual(['memory', 'cpu']);
    expect(unenforced(limits.names(entries), ['cpu'])).toEqual(['memory']);
    expect(unenforced(limits.names([]), ['memory', 'cpu'])).toEqual([]);
  });
});
