import type { Cluster } from '@muster/coordinator';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { now } from '../harness/child.ts';
import type { Coordinator } from '../harness/coordinator.ts';
import { beginBadJobs, deathsAfter, quiet, scatterBy, tell } from '../harness/evidence.ts';
import { killBoth } from '../harness/kill-both.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import type { Proxy } from '../harness/proxy.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

type Constants = Readonly<Record<string, number>>;

interface Scene {
  readonly proxies: readonly Proxy[];
  readonly workers: readonly Worker[];
  readonly observer: Cluster;
  readonly coordinator: Coordinator;
  readonly incarnation: string;
  readonly beat: string;
}

const short = { lease: 1_500, heartbeat: 300 };
const usual = {};
const lab = new Lab({ spares: 0 });
const started: { readonly constants: Constants; readonly proxy: Proxy; readonly worker: Worker }[] = [];
afterAll(() => lab.close());

/** Nodes, each behind a proxy. Only coordinators die here, so tests with the same constants share them. */
async function nodesWith(constants: Constants, count: number): Promise<typeof started> {
  const fitting = () => started.filter((node) => node.constants === constants);
  const start = async (): Promise<void> => {
    const proxy = await lab.proxy();
    started.push({ constants, proxy, worker: await lab.node(`n${lab.workers.length}`, { proxy, set: constants }) });
  };
  await Promise.all(Array.from({ length: Math.max(0, count - fitting().length) }, start));
  return fitting().slice(0, count);
}

/** Deaf, blocked, forking and streaming jobs of one coordinator at so many nodes. With `spin`, the deaf ones are busy. */
async function busy(count: number, constants: Constants = short, job: 'spin' | 'hold' = 'hold'): Promise<Scene> {
  const nodes = await nodesWith(constants, count);
  const [proxies, workers] = [nodes.map(({ proxy }) => proxy), nodes.map(({ worker }) => worker)];
  const observer = await lab.cluster(workers.map(({ address }) => address));
  onTestFinished(() => observer.close());
  const coordinator = lab.coordinator();
  const addresses = proxies.map(({ address }) => address);
  const incarnation = await coordinator.connect({ ...lab.options(addresses), constants });
  const beat = lab.beat();
  await beginBadJobs(scatterBy(coordinator, beat), { beat, nodes: count, busy: job });
  await until('rows arrive', async () => (await coordinator.state('tick')).rows > 5);
  return { proxies, workers, observer, coordinator, incarnation, beat };
}

/** Who ended the session at each node. */
function endedBy(workers: readonly Worker[], incarnation: string): unknown[] {
  return workers.map(
    (worker) => worker.lines('session-ended').find((line) => line['incarnation'] === incarnation)?.['by'],
  );
}

describe('Nothing of a coordinator runs any more', () => {
  it('1 s after it was killed, whatever its jobs do: the guardian fences', async () => {
    const scene = await busy(2, short, 'spin');
    const died = scene.coordinator.signal('SIGKILL');
    const gone = until('the guardian has gone', () => guardiansIn(lab).length === 0 && now() - died, 2_000);
    const deaths = await deathsAfter(died, 1_000, scene);
    tell('coordinator killed', { ...deaths, guardian: Math.round(await gone) });
    expect(endedBy(scene.workers, scene.incarnation)).toEqual(['fence', 'fence']);
    await quiet(lab);
  });

  it('2 s after it and its guardian were killed at once: both links are closed and not back', async () => {
    const scene = await busy(1, usual);
    const died = await killBoth(scene.coordinator);
    const deaths = await deathsAfter(died, 2_000, scene);
    tell('both killed', deaths);
    expect(new Set(endedBy(scene.workers, scene.incarnation))).toEqual(new Set(['closed links']));
    await quiet(lab);
  });

  it('one lease after both were killed while an answer was unread at the guardian: both links are reset', async () => {
    const scene = await busy(1);
    const [wire] = scene.proxies.flatMap((proxy) => proxy.of('guardian'));
    wire?.hold('down');
    await until('an answer is on its way', () => wire?.heldBytes('down') !== 0);
    const died = await killBoth(scene.coordinator, () => wire?.release('down'));
    tell('both killed, links reset', await deathsAfter(died, short.lease + 500, scene));
    expect(endedBy(scene.workers, scene.incarnation)).toEqual(['lease']);
    await quiet(lab);
  });

  it.each([
    ['a short lease', short, 'spin'],
    ['the lease as it is by default', usual, 'hold'],
  ] as const)('one lease after both were killed behind links that stay open: %s', async (_name, constants, job) => {
    const scene = await busy(1, constants, job);
    for (const { wires } of scene.proxies) for (const wire of wires) wire.hold();
    const died = await killBoth(scene.coordinator);
    const { lease = 5_000 } = constants as { lease?: number };
    const deaths = await deathsAfter(died, lease + 500, scene);
    tell(`both killed, links held, lease ${lease}`, deaths);
    expect(endedBy(scene.workers, scene.incarnation)).toEqual(['lease']);
    for (const proxy of scene.proxies) proxy.cut();
    await quiet(lab);
  });
});

describe('A coordinator that ends by process.exit', () => {
  it('right after a cast leaves nothing, whatever of it had left', async () => {
    const { coordinator, ...scene } = await busy(1);
    const since = now();
    void coordinator.tell('exitAfterCast', 'spin', { beat: scene.beat });
    const deaths = await deathsAfter(since, 1_000, scene);
    await until('the guardian has gone', () => guardiansIn(lab).length === 0, 2_000);
    tell('process.exit', deaths);
    expect((await coordinator.ended).code).toBe(7);
    await quiet(lab);
  });
});

describe('A coordinator that closes', () => {
  it('takes its jobs and its guardian with it, and its process ends by itself', async () => {
    const { coordinator, ...scene } = await busy(2);
    const since = now();
    const closed = coordinator.tell('close');
    const deaths = await deathsAfter(since, 1_000, scene);
    await closed;
    await until('the guardian has gone', () => guardiansIn(lab).length === 0, 2_000);
    tell('closed', deaths);
    expect((await coordinator.state('tick')).error?.code).toBe('closed');
    await quiet(lab);
  });
});
