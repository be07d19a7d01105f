import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { JobsBench, newSession } from '../../../test/jobs-bench.ts';
import { ActorLogs } from '../../../../../features/actor/src/node/agent/journal/actor-logs.ts';
import type { ActorManner } from '../../../../../features/actor/src/node/define/actor-rules.ts';
import { rulesOf } from '../../../../../features/actor/src/node/define/actor-rules.ts';
import { FragileLogs } from '../../../../../tools/testkit/src/scripted/fragile-logs.ts';
import type { Script } from '../../../../../tools/testkit/src/scripted/script.ts';

const codec = new ValueCodec();
const other = newSession(2);

/** Actors of one process. The handler `work` ends so long after it was asked to. */
class Bench extends JobsBench {
  readonly logs: FragileLogs;

  constructor(stops: number, manner: ActorManner = {}, wall?: number) {
    const actor = { kind: 'a', concurrent: false, rules: rulesOf('a', { isolation: 'shared', ...manner }) };
    const record = { do: 'ask', aside: true, operation: 'record', payload: codec.pack([1]), next: () => [] } as const;
    const scripts: Record<string, Script> = {
      a: { isolation: 'shared', steps: [{ do: 'hang' }] },
      'a.quick': { actor, steps: [{ do: 'end', value: 'done' }] },
      'a.$halt': { actor, steps: [{ do: 'end', value: 'done' }] },
      'a.record': { actor, steps: [record, { do: 'end', value: 'done' }] },
      'a.work': { actor, stops, steps: [{ do: 'hang' }], ...(wall !== undefined && { limits: { wall } }) },
    };
    const logs = new FragileLogs();
    super({ scripts, logs: new ActorLogs('n', logs.store) });
    this.logs = logs;
  }

  ask(handler: string, counter: number, key: string, session = this.session, timeLeft = 0): Promise<void> {
    const parts = [{ counter, shard: codec.pack({ actor: key }) }];
    return this.cast(`a.${handler}`, [], { parts, timeLeft }, session);
  }

  /** Another service uses a second actor of the process. */
  async busy(timeLeft = 0): Promise<this> {
    await this.ask('quick', 100, 'neighbour', other);
    await this.ask('work', 1, 'k', this.session, timeLeft);
    return this;
  }

  get isKilled(): boolean {
    return this.notes.includes('actor-crashed');
  }
}

const endSession = (b: Bench): void => b.jobs.termination.endSession(b.session, 'down', 'guardian');
const ends: [string, (b: Bench) => unknown][] = [
  ['its session ends', endSession],
  ['its guardian kills it, and the session ends', async (b) => (await b.kill(1, 250, 'guardian'), endSession(b))],
  ['it is cancelled, and the session ends', (b) => (b.jobs.termination.cancel(b.session, 1), endSession(b))],
  ['its service closes', (b) => b.kill(1)],
];

describe.each(ends)('The process of a message is', (when, end) => {
  it(`kept if ${when}, and the handler follows its signal`, async () => {
    const b = await new Bench(200).busy();
    await end(b);
    await b.clock.pass(10_000);
    expect([b.isKilled, b.jobs.all]).toEqual([false, []]);
  });

  it(`killed after 250 ms if ${when}, and the handler goes on`, async () => {
    const b = await new Bench(Infinity).busy();
    await end(b);
    await b.clock.pass(260);
    expect([b.isKilled, b.jobs.all]).toEqual([true, []]);
  });

  it(`kept if ${when} while only the reply waits for the log`, async () => {
    const b = new Bench(0, { durable: true });
    await b.ask('quick', 100, 'k', other);
    b.logs.hang();
    await b.ask('record', 1, 'k');
    await end(b);
    await b.clock.pass(3_000);
    expect([b.isKilled, b.jobs.all, b.ends(1).includes('reply done')]).toEqual([false, [], false]);
  });

  it(`kept if ${when}, and the handler ends within finishMs`, async () => {
    const b = await new Bench(20_000, { finishMs: 30_000 }).busy();
    await end(b);
    await b.ask('quick', 101, 'k', other);
    await b.clock.pass(19_999);
    expect([b.jobs.table.count(b.session), b.ends(101)]).toEqual([0, []]);
    await b.clock.pass(60_000);
    expect([b.isKilled, b.ends(101), b.jobs.actors.all.map(({ running }) => running)]).toEqual([
      false,
      ['reply done'],
      [0, 0],
    ]);
  });
});

describe('A handler that may finish', () => {
  const hanging = (wall?: number) => new Bench(Infinity, { finishMs: 30_000 }, wall).busy();

  it('has 30 s from its timeout, and then the next message runs in a new process', async () => {
    const b = await new Bench(Infinity, { isolation: 'exclusive' }).busy(100);
    await b.ask('quick', 101, 'k', other);
    await b.clock.pass(30_099);
    expect([b.ends(1), b.isKilled]).toEqual([['exit deadline'], false]);
    await b.clock.pass(300);
    expect([b.isKilled, b.ends(101)]).toEqual([true, ['reply done']]);
  });

  it.each(['shared', 'exclusive'] as const)(
    'loses none of its 30 s while its %s process is suspended',
    async (isolation) => {
      const b = await new Bench(Infinity, { isolation }).busy(100);
      await b.clock.pass(10_100);
      b.lacksLease = true;
      await b.clock.pass(75_000);
      b.lacksLease = false;
      await b.clock.pass(19_000);
      expect(b.isKilled).toBe(false);
      await b.clock.pass(2_000);
      expect(b.isKilled).toBe(true);
    },
  );

  it('keeps neither a kill nor its session waiting', async () => {
    const b = await hanging();
    expect(await b.kill(1)).toEqual(['killed']);
    endSession(b);
    expect(b.gone).toHaveLength(1);
  });

  it.each<[string, number | undefined, (b: Bench) => unknown]>([
    ['its limit of time', 1_000, endSession],
    ['a drain', undefined, (b) => (endSession(b), b.jobs.termination.drain(1_000))],
    [
      'an operator',
      undefined,
      (b) => void b.jobs.termination.killAll(b.jobs.all, { code: 'killed', detail: 'op', message: '' }),
    ],
  ])('gets no more time than %s allows', async (_, wall, end) => {
    const b = await hanging(wall);
    end(b);
    await b.clock.pass(1_300);
    expect(b.isKilled).toBe(true);
  });

  it('needs a positive number of milliseconds', () => {
    expect(() => rulesOf('a', { finishMs: 0 })).toThrow('finishMs must be milliseconds, 1 or more; got 0');
  });
});
