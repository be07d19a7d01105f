import { Child, processesWith } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { serverConnector } from '@muster/store/server';
import { Cluster } from 'muster';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lacks, startRedis, type TestServer } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

const jobs = fileURLToPath(new URL('../fixtures/jobs/durable.mjs', import.meta.url));
const objects = fileURLToPath(new URL('../../lib/store/bin/muster-objects.js', import.meta.url));
const password = `hidden-${process.pid}`;

describe.skipIf(lacks('redis-server'))('A server with a password', () => {
  let server: TestServer;
  let store: { kind: string; url: string };
  beforeAll(async () => {
    server = await startRedis(['--requirepass', password]);
    store = { kind: 'redis', url: server.url.replace('//', `//:${password}@`) };
  });
  afterAll(() => server.stop());

  it('keeps the durable actors of one local cluster for the next, and no node shows the password', async () => {
    for (const sum of [1, 2]) {
      await using cluster = await Cluster.local({ jobs, nodes: 1, spares: 0, logs: store, snapshots: store });
      expect(await cluster.actor('account', 'ann').call('add', {})).toBe(sum);
      const nodes = processesWith().filter(({ command }) => command.includes(jobs));
      expect(nodes).not.toEqual([]);
      expect(nodes.filter(({ command }) => command.includes(password))).toEqual([]);
    }
  });

  it('takes what muster-objects spills', async () => {
    const [name, file] = [`spilling-${process.pid}`, join(lab.dir, 'spill.json')];
    writeFileSync(file, JSON.stringify(store), { mode: 0o600 });
    const args = [
      '--secret',
      lab.secretFile,
      '--name',
      name,
      '--budget',
      '1MB',
      '--when-full',
      'spill',
      '--spill',
      file,
    ];
    const child = spawn(process.execPath, [objects, ...args], { env: lab.env, stdio: ['ignore', 'pipe', 'pipe'] });
    const started = new Child(child);
    onTestFinished(async () => {
      child.kill();
      await started.gone('the object server', 25_000);
    });
    await until('the object server has started', () => started.output + started.errors !== '');
    expect(started.output + started.errors).toContain('is ready');
    const connector = await serverConnector({ secret: lab.secret, server: name });
    const keys: string[] = [];
    for (let n = 0; n < 6; n += 1) keys.push(await connector.put(Buffer.alloc(300_000, n)));
    for (const [n, key] of keys.entries()) expect((await connector.get(key))?.[0]).toBe(n);
    await connector.close();
  });
});
