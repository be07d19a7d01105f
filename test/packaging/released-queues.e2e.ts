import { lacksPostgres, sql, startPostgres } from '@muster/rigs/postgres';
import { prepareInbox } from 'muster/queue';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, lastRelease, ownBuild, releasedBuild, type Build } from '../harness/released-build.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const sourceFor = (build: Build, url: string): string => `
import { later, queue } from '${join(dirname(build.muster), build === ownBuild ? '../queue/index.js' : 'queue.js')}';
export const work = queue({ inbox: { url: '${url}' } });
export const echo = (args) => args;
export function fail(_, ctx) {
  ctx.log('trying');
  throw new Error('no');
}
export function throttled() {
  throw later(600_000, { holds: 'key' });
}
export const parent = async (args, ctx) => (await ctx.cluster.queue('work').add('echo', args)).result();
`;

it.skipIf(lacksRelease(lastRelease) || lacksPostgres())(
  'A queue on a node of 0.6 ignores no option that it lacks, and opens after this build has used them',
  async () => {
    const [old, server] = [await releasedBuild(), await startPostgres()];
    const lab = new Lab({ spares: 0, timeouts: 'real' });
    const transaction = new pg.Client(server.url);
    onTestFinished(() => Promise.all([lab.close(), transaction.end()]).then(() => server.stop()));
    await transaction.connect();
    const proxy = await lab.proxy();
    let node: Worker | undefined;
    async function deploy(build: Build): Promise<void> {
      node?.signal('SIGTERM');
      await node?.gone('the node', 45_000);
      const jobs = join(lab.dir, 'jobs.mjs');
      writeFileSync(jobs, sourceFor(build, server.url));
      node = await lab.node('a', { proxy, command: build.worker, jobs, args: ['--peers', 'none'] });
    }

    await deploy(old);
    const work = (await lab.cluster([proxy.address])).queue('work');
    const options = { id: 'own', onFailed: 'echo', attempts: 1 };
    for (const option of [{ id: 'own' }, { onFailed: 'echo' }])
      await expect(work.add('fail', 1, option)).rejects.toMatchObject({ code: 'unsupported' });
    await until(
      'it reads its inbox',
      async () => (await sql(server, 'select from muster.queues').catch(() => [])).length > 0,
    );
    await expect(work.add('fail', 1, { onFailed: 'echo', transaction })).rejects.toThrow(/onFailed.*0\.7/);
    await prepareInbox('work', { url: server.url });
    await work.add('fail', 1, { ...options, transaction });
    expect(await (await work.add('echo', 2, { transaction })).result()).toBe(2);
    expect(await work.stats()).toMatchObject({ completed: 1, waiting: 0, running: 0, failed: 0 });

    await deploy(ownBuild);
    await expect(work.result('own')).rejects.toMatchObject({ code: 'failed' });
    expect(await work.get('own')).toMatchObject({ logs: [{ message: 'trying' }] });
    const parent = await work.add('parent', 3);
    expect(await parent.result()).toBe(3);
    const held = await work.add('throttled', 4, { key: 'k' });
    await until('the key is held', async () => (await work.get(held.id))?.attempts[0]?.outcome === 'later');

    await deploy(old);
    expect(await work.result(parent.id)).toBe(3);
    const results: unknown[] = [];
    for await (const { id } of work.list({ job: 'echo' })) results.push(await work.result(id));
    expect(results).toContainEqual(expect.objectContaining({ id: 'own', job: 'fail', args: 1 }));
    expect(await (await work.add('echo', 5)).result()).toBe(5);
  },
  120_000,
);
