import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

it('Inline jobs run in the node itself where it allows that; what they do to it is named, and it lives on', async () => {
  const jobs = join(lab.dir, 'inline.mjs');
  writeFileSync(
    jobs,
    `const inline = (run) => ({ [Symbol.for('muster.job')]: true, isolation: 'inline', run });
     export const where = inline(async () => process.pid);
     export const leaks = inline(async () => { setTimeout(() => { throw new Error('nobody cares'); }); await new Promise(() => {}); });
     export const computes = inline(async () => { for (const from = Date.now(); Date.now() - from < 150;); return 'late'; });`,
  );
  const [allowing, other] = await Promise.all([lab.node('a', { jobs, args: ['--inline'] }), lab.node('b', { jobs })]);
  const cluster = await lab.cluster([allowing.address, other.address]);
  expect(await cluster.call('where', undefined, { node: 'a' })).toBe(allowing.pid);
  expect(await cluster.call('where', undefined, { node: 'b' })).not.toBe(other.pid);
  expect(await failureOf(cluster.call('leaks', undefined, { node: 'a' }))).toMatchObject({
    code: 'job_failed',
    message: expect.stringContaining('nobody cares') as string,
  });
  expect(await cluster.call('computes', undefined, { node: 'a' })).toBe('late');
  await until('the job is named', () => /computes.* blocked the node's event loop/.test(allowing.errors));
  // On a busy machine, the node may also have stood still during the other jobs.
  const errors = (await cluster.request('a', 'errors')) as { job: string; detail: string }[];
  expect(errors.filter(({ job }) => job === 'computes')).toMatchObject([{ detail: 'event-loop' }]);
  const { holds } = (await cluster.request('a', 'stats')) as { holds: { times: number; longest: number } };
  expect(holds.times).toBeGreaterThanOrEqual(1);
  expect(holds.longest).toBeGreaterThanOrEqual(149);
  await cluster.close();
});
