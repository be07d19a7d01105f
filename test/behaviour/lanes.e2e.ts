import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());
const jobs = join(lab.dir, 'lanes.mjs');
writeFileSync(
  jobs,
  `import { job } from ${JSON.stringify(new URL('../../lib/muster/jobs.js', import.meta.url).href)};
export const crash = job({ lane: 'bad', run: () => process.kill(process.pid, 'SIGSEGV') });
export const wait = job({ lane: 'bad', isolation: 'shared', run: () => new Promise(() => undefined) });
export const add = async ({ a, b }) => a + b;\n`,
);

describe('a lane whose jobs end their executors in a loop', () => {
  it('is down: what it has and what is cast ends in unavailable, with the cause, while other lanes serve', async () => {
    const node = await lab.node('lanes', { jobs });
    const cluster = await lab.cluster([node.address]);
    const waiting = failureOf(cluster.call('wait', undefined, { node: 'lanes' }));
    const each = Array.from({ length: 12 }, (_, i) => i);
    // With arguments of its own each, so that none is poison.
    const crashed = each.map(async (i) => (await failureOf(cluster.call('crash', { i }, { node: 'lanes' }))).code);
    const sums = each.map((i) => cluster.call('add', { a: i, b: 1 }));
    for (const code of await Promise.all(crashed)) expect(['executor_lost', 'unavailable']).toContain(code);
    await until('the lane is down', () => node.lines('lane-down').length > 0);
    const why = { code: 'unavailable', message: expect.stringMatching(/lane "bad" is down: 11 .*SIGSEGV/) as unknown };
    expect(await failureOf(cluster.call('crash', { i: 99 }, { node: 'lanes' }))).toMatchObject({
      ...why,
      detail: 'lane',
    });
    expect(await waiting).toMatchObject({ ...why, detail: 'lane-kill' });
    expect(await Promise.all(sums)).toEqual(sums.map((_, i) => i + 1));
    expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
    await until('the lane takes jobs again', () => node.lines('lane-up').length > 0);
    expect((await failureOf(cluster.call('crash', { i: 100 }, { node: 'lanes' }))).code).toBe('executor_lost');
    await cluster.close();
  });
});

it('a lane with options in which no job is, as one with a slip of the pen, is named in the log', async () => {
  const node = await lab.node('typo', { jobs, args: ['--limit', 'bda:memory=1GiB', '--lane', 'bad=4'] });
  const named = (): (string | undefined)[] => [...node.errors.matchAll(/"lane":"(\w+)"/g)].map(([, lane]) => lane);
  await until('a lane is named', () => named().length > 0);
  expect(named()).toEqual(['bda']);
});
