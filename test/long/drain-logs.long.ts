import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { lmdbLogs } from '@muster/log/lmdb';
import { StoredActors } from '@muster/actor/node';
import { expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/durable.mjs', import.meta.url));
const count = 10_000;

it('A drain moves 10,000 logs', { timeout: 400_000 }, async () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  onTestFinished(() => lab.close());
  const start = (id: string) => lab.node(id, { jobs, args: ['--set', 'drain=300000'] });
  const first = await start('a');
  const writer = await lab.cluster([first.address]);
  await writer.actor('quietAccount', '0').call('add', {});
  await writer.close();
  first.signal('SIGTERM');
  await first.ended;
  const store = await lmdbLogs({ directory: join(lab.dir, 'data-a/logs'), alone: true });
  const stored = new StoredActors(store);
  const entries = await stored.read('quietAccount/0');
  await Promise.all(Array.from({ length: count - 1 }, (_, n) => stored.write(`quietAccount/${n + 1}`, entries)));
  await store.close();

  const [a, b] = await Promise.all([start('a'), start('b')]);
  const cluster = await lab.cluster([a.address, b.address]);
  const began = performance.now();
  a.signal('SIGTERM');
  await a.ended;
  console.log(`The drain of ${count} logs took ${((performance.now() - began) / 1_000).toFixed(1)} s.`);
  const found = new Set<string>();
  for await (const key of cluster.actorKeys('quietAccount')) found.add(key);
  expect(found.size).toBe(count);
  expect(await cluster.actor('quietAccount', '9999').call('add', {})).toBe(2);
});
