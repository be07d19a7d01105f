import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { lacks, startNats } from '@muster/rigs/servers';
import { actors } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import type { Worker } from '../harness/worker.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/durable.mjs', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const reach = (...nodes: Worker[]) => [
  '--nodes',
  nodes.map(({ address }) => address).join(),
  '--secret',
  lab.secretFile,
];

/** Backs up six actors. Returns a function that tries to replace the file, which must stay. */
async function backUp(name: string, nodes: Worker[]) {
  const cluster = await lab.cluster(nodes.map(({ address }) => address));
  for (const key of '123456') await cluster.actor('quietAccount', key).call('add', {});
  const file = join(lab.dir, name);
  expect(await actors('export', file, 'quietAccount', 'account', ...reach(...nodes))).toMatch(/^0 .* 6 actors/);
  const good = readFileSync(file, 'utf8');
  return async (refusal: RegExp, ...words: string[]): Promise<void> => {
    expect.soft(await actors('export', file, ...words)).toMatch(refusal);
    expect.soft(readFileSync(file, 'utf8') === good).toBe(true);
  };
}

it(
  'An export keeps the earlier backup if a node with logs is left out or down, or a kind has no actors',
  { tags: 'long' },
  async () => {
    const [a, b] = (await lab.nodes(['a', 'b'], { jobs })) as [Worker, Worker];
    const expectRefused = await backUp('nodes.jsonl', [a, b]);
    await expectRefused(/^1 .*incomplete, because of node b/, 'quietAccount', ...reach(a));
    await expectRefused(/^1 .*no actor of the kind account/i, 'account', ...reach(a, b));
    b.signal('SIGKILL');
    await b.ended;
    await expectRefused(/^1 .*incomplete/, 'quietAccount', ...reach(a, b));
    const logs = ['--logs', join(lab.dir, 'data-b/logs')];
    await expectRefused(/^1 .*no actor of the kind acount/i, 'quietAccount', 'acount', ...logs);
  },
);

it.skipIf(lacks('nats-server'))('An export keeps the earlier backup if NATS has come back empty', async () => {
  const nats = await startNats();
  onTestFinished(() => nats.stop());
  const logs = join(lab.dir, 'nats.json');
  writeFileSync(logs, JSON.stringify({ kind: 'nats', servers: [nats.url] }), { mode: 0o600 });
  const node = await lab.node('n', { jobs, args: ['--logs', logs] });
  const expectRefused = await backUp('nats.jsonl', [node]);
  await nats.stop();
  const empty = await startNats(nats.port);
  onTestFinished(() => empty.stop());
  await expectRefused(/^1 .*has no actor/, '--logs', logs);
  await expectRefused(/^1 .*incomplete.*lost its data/s, 'quietAccount', ...reach(node));
});
