import { ClusterError } from '@muster/base';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Lab, next } from '../test/lab.ts';
import { dispatch, type StreamConsumer, type StreamConsumerOptions, type StreamEvent } from './index.ts';

type Work = (event: StreamEvent<number>) => Promise<void>;

const ways = {
  async loop(consumer: StreamConsumer<number>, work: Work): Promise<void> {
    try {
      for await (const event of consumer) await work(event);
    } catch {
      await ways.loop(consumer, work);
    }
  },
  async retry(consumer: StreamConsumer<number>, work: Work): Promise<void> {
    for await (const event of consumer) await work(event).catch((error: unknown) => event.retry({ error }));
  },
  async dispatch(consumer: StreamConsumer<number>, work: Work, { clock }: Lab): Promise<void> {
    await dispatch(consumer, work, { clock, args: (event) => event, key: () => 'one' });
  },
};

function warnings(): unknown[] {
  const said: unknown[] = [];
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => void said.push(text));
  onTestFinished(() => spy.mockRestore());
  return said;
}

it.each([
  ['loop', undefined, '1@0 1@1 1@3 1@7 2@7'],
  ['dispatch', undefined, '1@0 1@1 1@3 1@7 2@7'],
  ['retry', 1, '1@0 1@1 1@3 1@7 2@7'],
  ['retry', undefined, '1@0 1@1 1@3 1@7 2@7'],
] as const)('A %s with the window %s waits for a service that is away', async (way, window, expected) => {
  const lab = new Lab();
  await lab.fill(2);
  const [start, calls] = [lab.clock.now(), [] as string[]];
  const work: Work = async (event) => {
    const seconds = Math.floor((lab.clock.now() - start) / 1_000);
    calls.push(`${await event.get()}@${seconds}`);
    if (seconds < 4) throw new Error('refused');
  };
  await lab.within(8_000, ways[way](await lab.consumer({ backoff: undefined, window }), work, lab));
  expect(calls.join(' ')).toBe(expected);
});

it('The backoff of a retry changes no order with a window of 1', async () => {
  const orderWith = async (backoff: number | undefined): Promise<number[]> => {
    const [lab, calls] = [new Lab(), [] as number[]];
    await lab.fill(12);
    const work: Work = async (event) => {
      calls.push(await event.get());
      if (calls.at(-1) === 5 && event.attempt < 3) throw new Error('refused');
    };
    await lab.within(4_000, ways.retry(await lab.consumer({ backoff, window: 1 }), work));
    return calls;
  };
  expect(await orderWith(undefined)).toEqual(await orderWith(0));
});

it.each(['retry', 'dispatch'] as const)('A %s counts no attempt while its job is being deployed', async (way) => {
  const [lab, said, attempts] = [new Lab(), warnings(), [] as number[]];
  await lab.fill(1);
  const work: Work = ({ attempt }) =>
    attempts.push(attempt) < 3
      ? Promise.reject(new ClusterError('unknown_job', 'No such job.', { detail: 'deployment' }))
      : Promise.resolve();
  await lab.within(4_000, ways[way](await lab.consumer({ attempts: 1 }), work, lab));
  expect([attempts, said]).toEqual([[1, 1, 1], [expect.stringContaining('wait for their job')]]);
});

it.each(['loop', 'retry'] as const)(
  'In an unordered %s, later events pass bad ones, which wait side by side',
  async (way) => {
    const [lab, said, done] = [new Lab(), warnings(), [] as number[]];
    await lab.fill(60);
    const [start, tries] = [lab.clock.now(), [] as number[]];
    const work: Work = async (event) => {
      const n = await event.get();
      if (n === 15) tries.push(Math.floor((lab.clock.now() - start) / 1_000));
      if (n % 10 === 5) throw new Error('bad');
      done.push(n);
    };
    const working = ways[way](await lab.consumer({ backoff: undefined, ordered: false }), work);
    await lab.clock.pass(900);
    expect(done).toHaveLength(54);
    await lab.within(16_000, working);
    expect([tries, said.length]).toEqual([[0, way === 'loop' ? 0 : 1, 3, 7, 15], 1]);
  },
);

it.each(['loop', 'retry'] as const)(
  'An unordered %s takes few new events during an outage, and loses none',
  async (way) => {
    const [lab, refused, done] = [new Lab(), new Set<number>(), new Set<number>()];
    await lab.fill(100);
    const start = lab.clock.now();
    const work: Work = async (event) => {
      const n = await event.get();
      if (n <= 10 || lab.clock.now() - start >= 14_000) return void done.add(n);
      refused.add(n);
      throw new Error('refused');
    };
    await lab.within(60_000, ways[way](await lab.consumer({ backoff: undefined, window: 8, ordered: false }), work));
    expect(done.size).toBe(100);
    expect(refused.size).toBeLessThan(20);
  },
);

it('A consumer warns of dead letters once a minute', async () => {
  const [lab, said] = [new Lab(), warnings()];
  await lab.fill(3);
  const consumer = await lab.consumer();
  for (const n of [1, 2, 3]) await lab.within(40_000, (await next(consumer)).reject(`bad ${n}`));
  expect(said).toEqual([expect.stringContaining('"t.dead": bad 1'), expect.stringContaining('bad 3')]);
});

it('A producer names the option with which it waits for a full topic when it closes', async () => {
  const [hasty, patient] = [new Lab(), new Lab()];
  await expect(hasty.within(70_000, hasty.fill(3, { behind: 1 }))).rejects.toThrow('patience: Infinity');
  const filling = patient.fill(3, { behind: 1, patience: Infinity });
  await patient.clock.pass(600_000);
  expect(await patient.rest()).toEqual(['1/1', '2/1', '3/1']);
  await filling;
});

it('A loop makes no last attempt without the whole wait, also if it is the second', async () => {
  const [lab, done] = [new Lab(), [] as number[]];
  await lab.fill(8);
  const start = lab.clock.now();
  const work: Work = async (event) => {
    const n = await event.get();
    if (n >= 5 && lab.clock.now() - start < 4_000) throw new Error('refused');
    done.push(n);
  };
  await lab.within(6_000, ways.loop(await lab.consumer({ attempts: 2, backoff: 5_000 }), work));
  expect(done).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
});

it('Unordered events pass a bad one also if each error opens a new consumer', async () => {
  const [lab, done] = [new Lab(), [] as number[]];
  warnings();
  await lab.fill(30);
  const reopening = async (): Promise<void> => {
    await using consumer = await lab.consumer({ backoff: undefined, subscriber: lab.events, ordered: false });
    for await (const event of consumer) {
      const n = await event.get();
      if (n % 10 === 5) throw new Error('bad');
      done.push(n);
    }
  };
  const loop = (): Promise<void> => reopening().catch(loop);
  const working = loop();
  await lab.clock.pass(900);
  expect(done).toHaveLength(27);
  await lab.within(16_000, working);
});

it('A first event that is bad holds unordered ones with a warning, and not during its last wait', async () => {
  const [lab, said, calls] = [new Lab(), warnings(), [] as string[]];
  await lab.fill(2);
  const start = lab.clock.now();
  const work: Work = async (event) => {
    const n = await event.get();
    calls.push(`${n}@${Math.floor((lab.clock.now() - start) / 1_000)}`);
    if (n === 1) throw new Error('bad');
  };
  await lab.within(16_000, ways.loop(await lab.consumer({ backoff: undefined, ordered: false }), work));
  expect([calls.join(' '), said[0]]).toEqual(['1@0 1@1 1@3 1@7 2@7 1@15', expect.stringContaining('Later events')]);
});

/** The calls for six events, of which the third fails `failures` times, with the second of each. */
async function callsOf(way: keyof typeof ways, failures: number, options: Partial<StreamConsumerOptions>) {
  const lab = new Lab();
  await lab.fill(6);
  const start = lab.clock.now();
  const calls: string[] = [];
  const work: Work = async (event) => {
    const n = await event.get();
    calls.push(`${n}@${Math.floor((lab.clock.now() - start) / 1_000)}`);
    if (n === 3 && event.attempt <= failures) throw new Error('refused');
  };
  const consumer = await lab.consumer({ backoff: undefined, ...options });
  const working: Promise<unknown> =
    way === 'dispatch'
      ? dispatch(consumer, work, { clock: lab.clock, backoff: options.backoff, args: (event) => event })
      : ways[way](consumer, work);
  await lab.within(16_000, working);
  return calls.join(' ');
}

describe.each(['loop', 'retry', 'dispatch'] as const)('In a %s, later events wait', (way) => {
  const ordered = way === 'dispatch' ? true : undefined;

  it('until one that has failed succeeds, without a warning', async () => {
    const said = warnings();
    expect(await callsOf(way, 2, { ordered })).toBe('1@0 2@0 3@0 3@1 3@3 4@3 5@3 6@3');
    expect(said).toEqual([]);
  });

  it('until it is a dead letter', async () => {
    warnings();
    expect(await callsOf(way, 5, { ordered })).toBe('1@0 2@0 3@0 3@1 3@3 3@7 3@15 4@15 5@15 6@15');
  });

  it('also without a backoff', async () => {
    expect(await callsOf(way, 1, { ordered, backoff: 0 })).toBe('1@0 2@0 3@0 3@0 4@0 5@0 6@0');
  });
});

it('By default, later events pass a failed one in a dispatch without keys', async () => {
  expect(await callsOf('dispatch', 1, {})).toBe('1@0 2@0 3@0 4@0 5@0 6@0 3@1');
});

it('Later events pass one that is retried with a time of its own', async () => {
  const lab = new Lab();
  await lab.fill(3);
  const consumer = await lab.consumer();
  await (await next(consumer)).retry({ after: 500 });
  expect(await lab.within(1_000, lab.rest(consumer))).toEqual(['2/1', '3/1', '1/2']);
});

it('Other members of a group get a retried event only after its backoff', async () => {
  const lab = new Lab();
  await lab.fill(2);
  const [one, other] = [await lab.consumer({ backoff: 1_000 }), await lab.consumer()];
  await (await next(one)).retry();
  await (await next(other)).acknowledge();
  const got = vi.fn();
  const again = next(other).then(({ attempt }) => got(attempt));
  await lab.clock.pass(900);
  expect(got).not.toHaveBeenCalled();
  await lab.within(200, again);
  expect(got).toHaveBeenCalledWith(2);
});

it.each(['args', 'onResult'] as const)('In a dispatch, retry() in %s keeps the order of a key', async (place) => {
  const [lab, done] = [new Lab(), [] as number[]];
  await lab.fill(4);
  const decide = async (event: StreamEvent<number>): Promise<void> => {
    const n = await event.get();
    if (n === 1 && event.attempt < 3) await event.retry();
    else done.push(n);
  };
  const running = dispatch(await lab.consumer({ backoff: 100 }), async () => {}, {
    clock: lab.clock,
    key: (event) => `${event.inlineValue % 2}`,
    ...(place === 'args' ? { args: decide } : { onResult: (_, event) => decide(event) }),
  });
  expect(await lab.within(1_000, running)).toMatchObject({ done: 4, retried: 2 });
  expect(done).toEqual([2, 4, 1, 3]);
});
