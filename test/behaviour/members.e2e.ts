import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from 'muster';
import { nodesFromDns, nodesFromFile } from '@muster/coordinator';
import { afterAll, expect, it } from 'vitest';
import { nameServer } from '../../packages/coordinator/test/name-server.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const up = (cluster: Cluster): string[] =>
  cluster
    .nodes()
    .filter(({ state }) => state === 'up')
    .map(({ name }) => name)
    .sort();

it('A service finds nodes that join and leave, through a file and through DNS', async () => {
  const [a, b] = await lab.nodes(['a', 'b']);
  const addresses = [a, b].map((node) => node?.address ?? '');
  const file = join(lab.dir, 'nodes');
  writeFileSync(file, `${addresses[0]}\n`);
  await using server = await nameServer();
  const loopback = { type: 'A', records: [Uint8Array.of(127, 0, 0, 1)] } as const;
  server.tell('nodes.test', loopback);
  const port = Number(new URL(addresses[1] ?? '').port);
  const dns = { servers: [server.address], port, secure: false, every: 50 };

  const byFile = await lab.cluster(addresses, { nodes: nodesFromFile(file, { every: 50 }), minNodes: 1 });
  const byName = await lab.cluster(addresses, { nodes: nodesFromDns('nodes.test', dns), minNodes: 1 });
  expect([up(byFile), up(byName)]).toEqual([['a'], ['b']]);

  writeFileSync(file, `${addresses.join('\n')}\n`);
  await until('the second node is up', () => up(byFile).length === 2);

  // Half a list, and none, change nothing.
  writeFileSync(file, `["${addresses[0]}", "ws:`);
  server.tell('nodes.test', 2);
  await until('both sources are in trouble', () =>
    [byFile, byName].every((cluster) => cluster.discovery?.trouble !== undefined),
  );
  expect([up(byFile), up(byName)]).toEqual([['a', 'b'], ['b']]);

  // A node that has drained is forgotten as soon as the list lacks it.
  b?.signal('SIGTERM');
  writeFileSync(file, `${addresses[0]}\n`);
  await until('the node that has left is forgotten', () => byFile.nodes().length === 1);
  expect(up(byFile)).toEqual(['a']);
});

it('A service disconnects from nodes that it does not use, and calls them all the same', async () => {
  const [a, b] = await lab.nodes(['idle-a', 'idle-b']);
  const cluster = await lab.cluster([a?.address ?? '', b?.address ?? ''], { rest: 1_000 });
  const states = (): string[] => cluster.nodes().map(({ state }) => state);
  for (const node of ['idle-a', 'idle-b']) {
    await until('nobody is connected', () => states().every((state) => state === 'resting'));
    expect(await cluster.call('where', {}, { node })).toMatchObject({ node });
  }
});
