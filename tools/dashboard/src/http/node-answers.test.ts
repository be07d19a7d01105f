import { describe, expect, it } from 'vitest';
import { failure, jobs, streams } from './node-answers.ts';

const some = (count: number, job: string, more = {}): object[] =>
  Array.from({ length: count }, (_, at) => ({ ref: `ref-${at}`, job, state: 'running', age: 0, ...more }));
const calls = (count: number): object[] => some(count, 'wait');
const open = (count: number): object[] => some(count, 'rows', { window: { rows: 1, bytes: 1 } });

/** One node with these jobs, in its order. */
function nodeWith(...all: object[]): Parameters<typeof jobs>[0] {
  const request = async ({ limit }: { readonly limit: number }): Promise<object> => ({
    answers: [{ node: 'a', value: { jobs: all.slice(0, limit), more: Math.max(0, all.length - limit) } }],
    failures: [],
  });
  return { source: { jobs: request }, now: () => 0 } as unknown as Parameters<typeof jobs>[0];
}

describe('The list of streams', () => {
  it.each([
    ['counts no other jobs', 1, 1_500, [1, 0]],
    ['says how many it leaves out', 230, 5, [200, 30]],
    ['counts those that a node has not named', 1_010, 0, [200, 810]],
  ])('%s', async (_what, streamCount, callCount, expected) => {
    const { list, more } = await streams(nodeWith(...open(streamCount), ...calls(callCount)));
    expect([list.length, more]).toEqual(expected);
  });
});

describe('A search for jobs', () => {
  const query = new URLSearchParams({ search: 'invoice' });

  it('finds a job behind a thousand older ones', async () => {
    const found = await jobs(nodeWith(...calls(1_020), ...some(1, 'invoice')), query);
    expect(found).toMatchObject({ list: [{ job: 'invoice' }], more: 0, missing: [] });
  });

  it('says so if it has not seen all jobs of a node', async () => {
    const { missing } = await jobs(nodeWith(...calls(5_000)), query);
    expect(missing).toEqual([{ node: 'the newest jobs of a', why: 'Only the oldest 4096 are searched.' }]);
  });
});

describe('A failure in full', () => {
  /** These failures, spread over three nodes. */
  function nodesWith(all: readonly object[]): Parameters<typeof failure>[0] {
    const answers = ['a', 'b', 'c'].map((node, own) => ({ node, value: all.filter((_, at) => at % 3 === own) }));
    const errors = async (): Promise<object> => ({ answers, failures: [] });
    return { source: { errors }, format: String } as unknown as Parameters<typeof failure>[0];
  }

  it('has the newest 200 attempts of all nodes', async () => {
    const all = Array.from({ length: 260 }, (_, age) => ({
      ref: `ref-${age}`,
      message: 'down',
      age,
      attempt: { number: 260 - age, series: 'mails/1' },
    }));
    const { attempts } = await failure(nodesWith(all), new URLSearchParams({ ref: 'ref-0' }));
    expect(attempts.map(({ attempt }) => attempt?.number)).toEqual(Array.from({ length: 200 }, (_, at) => 61 + at));
  });

  it('is found by a beginning of its message that ends within an emoji', async () => {
    const message = 'no 😀';
    const query = new URLSearchParams({ ref: 'ref-0', message: message.slice(0, 4) });
    expect(await failure(nodesWith([{ ref: 'ref-0', message }]), query)).toMatchObject({ failure: { message } });
  });
});
