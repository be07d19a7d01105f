import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BatchClient } from '@muster/pipeline';
import { expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/batch.mjs', import.meta.url));

it('A stage that outlasts a drain gives its rows back untried, and its caller hears of the drain', async () => {
  const lab = new Lab({ spares: 0 });
  onTestFinished(() => lab.close());
  const [a, b] = await Promise.all([lab.node('a', { jobs }), lab.node('b', { jobs, args: ['--set', 'drain=10000'] })]);
  const cluster = await lab.cluster([a.address, b.address], { minNodes: 2 });
  const storage = { kind: 'file', directory: join(lab.dir, 'cells') };
  await using batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'e2e', { node: 'a' }), storage });
  await batches.put({ text: ['one'] });
  const onProgress = (): void => void process.kill(b.pid, 'SIGTERM');
  const holding = cluster.call('hold', { storage: { ...storage, node: 'a' } }, { node: 'b', onProgress });
  await expect(holding).rejects.toMatchObject({ code: 'maintenance' });
  expect((await batches.claim(['text'], 1, { task: 'hold' }))?.attempt(0)).toBe(1);
});

it('A service that closes gives back the rows of its running stage untried, but not those of a crashed one', async () => {
  const lab = new Lab({ spares: 0 });
  onTestFinished(() => lab.close());
  const { address } = await lab.node('a', { jobs });
  const [stays, leaves] = await Promise.all([lab.cluster([address]), lab.cluster([address])]);
  const storage = { kind: 'file', directory: join(lab.dir, 'cells') };
  await using batches = await BatchClient.open({ catalog: stays.actor('catalog', 'e2e', { node: 'a' }), storage });
  await batches.put({ text: ['one'] });
  const args = { storage: { ...storage, node: 'a' } };
  await expect(leaves.call('crash', args)).rejects.toMatchObject({ code: 'executor_lost' });
  const holding = leaves.call('hold', args, { onProgress: () => void leaves.shutdown({ timeout: 0 }) });
  await expect(holding).rejects.toMatchObject({ code: 'closed' });
  const { tasks } = (await batches.status()).partitions['main'] ?? {};
  expect(tasks).toMatchObject({ hold: { claimed: 0 }, crash: { claimed: 1 } });
  expect((await batches.claim(['text'], 1, { task: 'hold' }))?.attempt(0)).toBe(1);
});
