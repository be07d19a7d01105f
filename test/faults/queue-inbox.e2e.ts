import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { prepareInbox } from '@muster/queue';
import pg from 'pg';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { lacksPgBouncer, sql, startPgBouncer } from '@muster/rigs/postgres';
import { freePort } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/inbox.mjs', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

it.skipIf(lacksPgBouncer())(
  'Jobs that were committed while no node ran are done by the next one, with log and inbox behind PgBouncer',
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
