import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BatchClient, nodeUnits } from '@muster/pipeline';
import { afterAll, expect, it } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/batch.mjs', import.meta.url));
const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

const node = await lab.node('a', { jobs, args: ['--health-port', '0'] });
const cluster = await lab.cluster([node.address]);
const reach = ['--nodes', node.address, '--secret', lab.secretFile];

const open = (name: string) =>
  BatchClient.open({
    catalog: cluster.actor('catalog', name),
    storage: { kind: 'file', directory: join(lab.dir, name) },
  });

const command = (...words: readonly string[]): Promise<string> => codeAndText('batches', ...words);

it('A job with a relative directory is refused, since its cells would be where nobody reads', async () => {
  await using _ = await open('relative');
  const storage = { name: 'relative', kind: 'file', directory: 'relative' };
  await expect(cluster.call('produce', { storage, from: 0, to: 1 })).rejects.toThrow(
    'A relative directory is another one',
  );
});

it('A service stores a cell on the nodes that is larger than a message', async () => {
  const storage = nodeUnits({ cluster }, ['a']);
  await using batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'large'), storage });
  const large = randomBytes(20_000_001);
  const { pdf } = await batches.get(await batches.put({ pdf: [large] }));
  expect(large.equals(pdf?.[0] as Buffer)).toBe(true);
});

it('The messages to a unit are not counted as jobs', async () => {
  const storage = nodeUnits({ cluster }, ['a'], { name: 'uncounted' });
  await using batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'uncounted'), storage });
  await batches.get(await batches.put({ order: [1] }));
  const text = await (await fetch(String(node.lines('ready')[0]?.['metrics']))).text();
  expect(text.match(/^muster_job.*"unit\..*/m)?.[0]).toBeUndefined();
});

it('The status and the metrics have every stage of a pipeline with many partitions and long names', async () => {
  await using batches = await open('shops');
  const names = Array.from({ length: 300 }, (_, n) => `shop ${n}`.padEnd(n === 0 ? 900 : 0, '.'));
  await Promise.all(names.map((partition) => batches.put({ order: [1, 2] }, { partition })));
  await Promise.all(names.map((partition) => batches.claim(['order'], 1, { task: 'bill', partition, lease: 600_000 })));
  expect(Object.keys((await batches.status()).partitions).sort()).toEqual(names.sort());
  await until('the metrics count 300 ready rows', async () => {
    const text = await (await fetch(String(node.lines('ready')[0]?.['metrics']))).text();
    const counts = [...text.matchAll(/^muster_batch_rows\{catalog="(?:shops|_other)".*"ready"\} (\d+)$/gm)];
    return counts.reduce((sum, [, count]) => sum + Number(count), 0) === 300;
  });
});

it('`muster batches` lists and retries rows that are set aside, and removes partitions and checkpoints', async () => {
  await using batches = await open('tools');
  await batches.open({ attempts: 1 });
  await batches.put({ text: ['one'] });
  await batches.put({ text: ['two'] }, { partition: 'odd\u001b[2J\nname' });
  await (await batches.claim(['text'], 1, { task: 'read' }))?.nack('it is\nbroken');
  const directory = join(lab.dir, 'saved');
  await batches.checkpoint({ kind: 'file', directory }, 'monday');
  expect(await command('tools', ...reach)).toContain('odd·[2J·name: 1 rows');
  expect(await command('tools', 'aside', 'read', ...reach)).toMatch(/^0 ROW.*\n +0 +1 +it is·broken\n$/);
  expect(await command('tools', 'retry', 'raed', ...reach)).toMatch(/^2 .*has no task "raed"/);
  expect(await command('tools', 'retry', 'read', ...reach)).toBe('0 The task gets 1 row again.\n');
  expect((await batches.peek('read', 5)).rows).toEqual([0, 1]);
  expect(await command('tools', 'remove', 'main', ...reach)).toMatch(/^0 Removed the partition with 1 row/);
  expect(await command('tools', 'remove', 'main', ...reach)).toMatch(/^2 .*no partition "main"/);
  expect(await command('--checkpoints', directory)).toMatch(/^0 CHECKPOINT.*\nmonday /);
  expect(await command('--checkpoints', directory, '--remove', 'monday')).toMatch(/^0 Removed/);
  expect(await batches.checkpoints({ kind: 'file', directory })).toEqual([]);
});
