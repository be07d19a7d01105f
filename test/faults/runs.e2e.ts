import type { Proxy } from '@muster/testkit/chaos';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import { Engine } from '@muster/workflow';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { failureOf, until, within } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/engine.mjs', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
let proxy: Proxy;
let cluster: Cluster;
beforeAll(async () => {
  proxy = await lab.proxy();
  const { port } = await lab.node('a', { jobs, proxy });
  cluster = await lab.cluster([`ws://127.0.0.1:${port}`]);
});
afterAll(() => lab.close());

it('A process that has fallen silent gets the time of one that hangs, before its checkpoint is undone', async () => {
  const args = { file: join(lab.dir, 'said'), text: 'begun', until: join(lab.dir, 'never') };
  const open = (on: Cluster) => new Engine(on, { run: 'silent' }).register('lingers', { args, compensate: 'takeBack' });
  const first = failureOf(open(await lab.cluster([`ws://${proxy.authority}`])).execute().done);
  await until('the checkpoint runs', () => existsSync(args.file));
  proxy.fault({ kind: 'hold' });
  const engine = open(cluster);
  await until('the lease is over', async () => !(await engine.overview()).isHeld);
  const lines: string[] = [];
  const second = engine.execute().on('line', ({ message }) => lines.push(message));
  await second.accepted;
  expect(Number(/^Waiting up to (\d+) s/.exec(lines[0] ?? '')?.[1])).toBeGreaterThan(12);
  await second.cancel();
  proxy.heal();
  expect(await first).toMatchObject({ code: 'taken_over' });
});

it('A run answers while it has more watchers than an ordinary actor has places', async () => {
  const engine = new Engine(cluster, { run: 'watched' });
  const stop = new AbortController();
  const watchers = Array.from({ length: 1_001 }, () => engine.follow(stop.signal));
  await within('all have an overview', 240_000, Promise.all(watchers.map((each) => each.next())));
  expect(await engine.overview()).toMatchObject({ status: 'unknown' });
  stop.abort();
});
