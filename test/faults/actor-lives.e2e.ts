import { operate } from '@muster/coordinator';
import { collect } from '@muster/rigs/collect';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { lacks, startNats, startRedis } from '@muster/rigs/servers';
import { actors } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { peerArgs } from '../harness/queues.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/reminded.mjs', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

async function start(id: string, logs?: string) {
  const node = await lab.node(id, { jobs, args: logs === undefined ? [] : ['--logs', logs] });
  const cluster = await lab.cluster([node.address]);
  const keys = async (kind: string): Promise<string[]> => {
    const all = await collect(cluster.actorKeys(kind));
    return all.sort();
  };
  return { node, cluster, keys, reach: ['--nodes', node.address, '--secret', lab.secretFile] };
}

it('Operators list, repeat and discard a failed reminder, with operate and with muster actors', async () => {
  const { node, cluster, reach } = await start('unlucky');
  await using operator = operate({ nodes: [node.address], secret: lab.secret, role: 'operator' });
  const ada = cluster.actor('unlucky', 'ada');
  const failureAfter = async (runs: number) => {
    await expect.poll(() => ada.call('all'), { timeout: 60_000 }).toHaveLength(runs);
    const { messages } = await operator.failedMessages();
    expect(messages).toMatchObject([
      { kind: 'unlucky', key: 'ada', reminder: 'later', why: 'The mail server is busy.' },
    ]);
    return messages[0]!;
  };
  await ada.call('remind', { ms: 0 });
  expect(await operator.repeatMessage(await failureAfter(1))).toBe(1);
  const { number } = await failureAfter(2);
  expect(await actors('failed', 'unlucky', ...reach)).toMatch(
    new RegExp(`^0 .*unlucky/ada +${number} +reminder later`, 's'),
  );
  expect(await actors('repeat', 'unlucky/ada', String(number), ...reach)).toMatch(/^0 1 reminder or message will run/);
  expect(await operator.discardMessage(await failureAfter(3))).toBe(1);
  await ada.call('remind', { ms: 0 });
  await failureAfter(4);
  expect(await actors('discard', 'unlucky/ada', 'all', ...reach)).toMatch(/^0 Discarded 1 failed/);
  expect(await operator.failedMessages()).toEqual({ messages: [], hasMore: false, failures: [] });
  node.signal('SIGKILL');
}, 120_000);

it.skipIf(lacks('redis-server') || lacks('nats-server') || lacksPostgres())(
  'A backup of a running node brings its actors to Redis, NATS and PostgreSQL, where reminders fire, actors expire, one is deleted, and a stuck message is discarded',
  { tags: 'long' },
  async () => {
    const [redis, nats, postgres] = await Promise.all([startRedis(), startNats(), startPostgres()]);
    onTestFinished(async () => void (await Promise.all([redis.stop(), nats.stop(), postgres.stop()])));
    const backup = join(lab.dir, 'backup.jsonl');
    const first = await start('first');
    const large = 'x'.repeat(700_000);
    await first.cluster.actor('diary', 'a/😀').call('add', large);
    await first.cluster.actor('diary', 'gone').call('add', 1n);
    await first.cluster.actor('diary', 'only read').call('all');
    expect(await actors('show', 'diary/gone', ...first.reach)).toMatch(/^0 life .*\nevents \[ 1n \]\n$/s);
    expect(await actors('export', backup, 'diary', ...first.reach)).toMatch(/^0 Wrote the logs of 2 actors/);

    // No service is left that could deliver it before the node is killed.
    const setting = first.cluster.actor('diary', 'late').call('remind', { ms: 0, note: 'rung' });
    await setting.then(() => first.node.signal('SIGKILL'));
    await first.node.ended;
    const late = join(lab.dir, 'late.jsonl');
    expect(await actors('export', late, 'diary/late', '--logs', join(lab.dir, 'data-first/logs'))).toMatch(/^0 /);

    for (const config of [
      { kind: 'redis', url: redis.url },
      { kind: 'nats', servers: [nats.url] },
      { kind: 'postgres', url: postgres.url },
    ]) {
      const logs = join(lab.dir, `${config.kind}.json`);
      writeFileSync(logs, JSON.stringify(config), { mode: 0o600 });
      for (const file of [backup, late]) expect(await actors('import', file, '--logs', logs)).toMatch(/^0 Imported/m);
      const { node, cluster, keys, reach } = await start(config.kind, logs);
      await until(
        'the reminder has fired',
        async () => (await actors('show', 'diary/late', '--logs', logs)).includes("events [ 'rung' ]"),
        60_000,
      );
      expect(await cluster.actor('diary', 'late').call('all')).toEqual(['rung']);
      expect(await cluster.actor('diary', 'a/😀').call('all')).toEqual([large]);
      await cluster.actor('diary', 'gone').delete();
      await cluster.actor('draft', 'short').call('add', 1);
      await until('the draft has expired', async () => (await keys('draft')).length === 0, 60_000);
      expect(await keys('diary')).toEqual(['a/😀', 'late']);
      for (const handler of ['typo', 'add']) await cluster.actor('courier', 'one').call('post', handler);
      const [stuck = '', behind = ''] =
        (await actors('show', 'courier/one', '--logs', logs)).match(/(?<=number: )\d+/g) ?? [];
      expect(await actors('discard', 'courier/one', behind, ...reach)).toMatch(/^2 .*the first message/s);
      expect(await actors('discard', 'courier/one', stuck, ...reach)).toMatch(/^0 Discarded/);
      const received = async () => String(await cluster.actor('courier', 'other').call('all')) === 'posted';
      await until('the next message has arrived', received, 60_000);
      node.signal('SIGKILL');
    }

    const damaged = join(lab.dir, 'damaged.jsonl');
    writeFileSync(damaged, readFileSync(backup, 'utf8').replace('eHh4', 'eXh4'));
    expect(await actors('import', damaged, '--logs', join(lab.dir, 'empty'))).toMatch(/^2 .*cut off or damaged/);
    expect(await actors('import', late, '--logs', join(lab.dir, 'redis.json'))).toMatch(
      /^1 .*another log of actor diary\/late/s,
    );
  },
);

it('Nodes with peers deliver reminders and messages without a service, which first delivers a call that nobody awaited', async () => {
  const nodes = await Promise.all((await peerArgs(2)).map((args, n) => lab.node(`peer${n}`, { jobs, args })));
  const cluster = await lab.cluster(
    nodes.map(({ address }) => address),
    { reminders: false },
  );
  const [courier, file] = [cluster.actor('courier', 'one'), join(lab.dir, 'delivered')];
  await courier.call('forget', `${file}-unawaited`);
  await courier.call('remind', { ms: 0, note: file });
  await cluster.close();
  await until('the message has arrived', () => existsSync(file), 60_000);
  expect(existsSync(`${file}-unawaited`)).toBe(true);
  for (const node of nodes) node.signal('SIGKILL');
}, 90_000);

it('A service ends by itself while it delivers a reminder', async () => {
  const node = await lab.node('kept', { jobs });
  const program = `
    import { readFileSync } from 'node:fs';
    import { setTimeout } from 'node:timers/promises';
    import { connect } from 'muster';
    const cluster = await connect({ nodes: [process.argv[1]], secret: readFileSync(process.argv[2], 'utf8').trim() });
    const sleeper = cluster.actor('sleeper', 'a');
    await sleeper.call('remind', { ms: 0 });
    while ((await sleeper.call('all')).length === 0) await setTimeout(50);
    console.log('delivered');`;
  const args = ['--input-type=module', '-e', program, node.address, lab.secretFile];
  const ended = new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: root, timeout: 60_000 }, (error, out, err) =>
      resolve(`${error?.signal ?? error?.code ?? 0} ${out}${err}`),
    );
  });
  expect(await ended).toBe('0 delivered\n');
}, 90_000);
