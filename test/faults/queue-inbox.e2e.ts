import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { prepareInbox } from '@muster/queue';
import { Cluster } from 'muster';
import pg from 'pg';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { lacksPgBouncer, sql, startPgBouncer } from '@muster/rigs/postgres';
import { freePort } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { moduleWith } from '../harness/queues.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/inbox.mjs', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

it.skipIf(lacksPgBouncer())(
  'Jobs that were committed while no node ran are done by the next one, with log and inbox behind PgBouncer',
  { tags: 'long' },
  async () => {
    const bouncer = await startPgBouncer(await lazyServer());
    onTestFinished(() => bouncer.stop());
    const { url } = bouncer;
    const logs = join(lab.dir, 'logs.json');
    writeFileSync(logs, JSON.stringify({ kind: 'postgres', url }), { mode: 0o600 });
    await prepareInbox('orders', { url });
    const port = await freePort();
    const alone = (await lab.cluster([`ws://127.0.0.1:${port}`], { minNodes: 0 })).queue('orders');
    const transaction = new pg.Client(url);
    await transaction.connect();
    onTestFinished(() => transaction.end());
    const add = async (n: number, end: string): Promise<string> => {
      await transaction.query('begin');
      const { id } = await alone.add('double', n, { transaction });
      await transaction.query(end);
      return id;
    };

    const ids: string[] = [];
    for (const [round, results] of [
      [2, 4],
      [2, 4, 6, 8],
    ].entries()) {
      const gone = await add(0, 'rollback');
      ids.push(await add(ids.length + 1, 'commit'));
      const node = await lab.node(`n${round}`, {
        jobs,
        args: ['--logs', logs, '--peers', 'none'],
        env: { ...lab.env, INBOX_URL: url },
      });
      const orders = (await lab.cluster([node.address])).queue('orders');
      // Nobody asks for the job: the node finds it by itself.
      await expect.poll(() => sql(bouncer, 'select from muster.inbox'), { timeout: 60_000 }).toEqual([]);
      ids.push(await add(ids.length + 1, 'commit'));
      expect(await Promise.all(ids.map((id) => orders.result(id)))).toEqual(results);
      expect(await orders.get(gone)).toBeUndefined();
      expect(await orders.stats()).toMatchObject({ completed: ids.length });
      node.signal('SIGKILL');
      await node.ended;
    }
  },
);

it.skipIf(lacksPgBouncer())(
  'A temporary queue leaves committed jobs in the inbox until they have finished',
  async () => {
    const server = await lazyServer();
    const inbox = { url: server.url, schema: 'passing' };
    await prepareInbox('work', inbox);
    const transaction = new pg.Client(server.url);
    await transaction.connect();
    onTestFinished(() => transaction.end());
    const options = {
      jobs: moduleWith(lab, { work: { inbox } }),
      nodes: 1,
      spares: 0,
      temporary: true,
    };
    await using first = await Cluster.local(options);
    const work = first.queue('work', { schema: inbox.schema });
    const { id } = await work.add('echo', 1, { transaction, delay: 86_400_000 });
    await (await work.add('echo', 2, { transaction })).result();
    await until('one row is left', async () => (await sql(server, 'select from passing.inbox')).length === 1);
    await first.close();
    await using second = await Cluster.local(options);
    expect(await second.queue('work').get(id)).toMatchObject({ state: 'delayed', args: 1 });
  },
);

it('A node whose queue cannot read its inbox shows that in its health', async () => {
  const env = { ...lab.env, INBOX_URL: `postgres://127.0.0.1:${await freePort()}/none` };
  const node = await lab.node('blind', { jobs, env, args: ['--peers', 'none', '--health-port', '0'] });
  const read = async (path: string) => (await fetch(new URL(path, String(node.lines('ready')[0]?.['metrics'])))).text();
  await expect.poll(() => read('/readyz'), { timeout: 60_000 }).toContain('cannot read its inbox');
  expect(await read('/metrics')).toMatch(/^muster_queue_unreachable_seconds{queue="orders"} [1-9]/m);
});
