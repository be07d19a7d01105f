// One test for each bound in the first table of docs/guarantees/clean-up.md, with the default constants.
import { defaults, surelyDeadAfter } from '@muster/rexi';
import { now } from '@muster/testkit/chaos';
import type { Proxy } from '@muster/testkit/chaos';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { serviceWithBadJobs } from '../harness/bad-jobs.ts';
import { guardiansOf } from '../harness/coordinator.ts';
import { beating, callBadJobs, endedBy, expectDeadWithin } from '../harness/evidence.ts';
import { killBoth } from '../harness/kill-both.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

let lab: Lab;
let proxy: Proxy;
let node: Worker;

beforeEach(async () => {
  lab = new Lab({ spares: 0, timeouts: 'real' });
  proxy = await lab.proxy();
  node = await lab.node('a', { proxy });
});
afterEach(() => lab.close());

const service = (busy: 'spin' | 'hold' = 'spin') => serviceWithBadJobs(lab, [node], { through: [proxy], busy });

it('A job that spins is dead within 1 s after its request was aborted', async () => {
  const cluster = await lab.cluster([node.address]);
  const [beat, abort] = [lab.beat(), new AbortController()];
  const failed = failureOf(cluster.call('spin', { beat }, { signal: abort.signal }));
  await beating(beat, 1);
  abort.abort();
  await expectDeadWithin(1_000, now(), { workers: [node], incarnation: cluster.incarnation, beat });
  expect((await failed).code).toBe('cancelled');
});

describe('The jobs of a service are dead', () => {
  it('within 1 s after it was killed, and its guardian has gone a second later', async () => {
    const scene = await service();
    await expectDeadWithin(1_000, scene.coordinator.signal('SIGKILL'), scene);
    expect(await endedBy(scene)).toEqual(['fence']);
    await until('the guardian has gone', () => guardiansIn(lab).length === 0, 1_000);
  });

  it('within 1.5 s after it was killed together with its guardian', async () => {
    const scene = await service();
    await expectDeadWithin(1_500, await killBoth(scene.coordinator), scene);
    expect(await endedBy(scene)).toEqual(['closed links']);
  });

  it('within 5.5 s after its machine was lost', async () => {
    const scene = await service();
    for (const wire of proxy.wires) wire.hold();
    await expectDeadWithin(5_500, await killBoth(scene.coordinator), scene);
    expect(await endedBy(scene)).toEqual(['lease']);
    proxy.cut();
  });

  it('at the first heartbeats after it has been stopped for 30 s, and no sooner', async () => {
    const { vouch, heartbeat, kill } = defaults;
    const scene = await service('hold');
    const stopped = scene.coordinator.signal('SIGSTOP');
    await expectDeadWithin(vouch + 2 * heartbeat + kill, stopped, scene);
    expect(now() - stopped).toBeGreaterThan(vouch - heartbeat);
    expect(await endedBy(scene)).toEqual(['fence']);
  });
});

describe('The jobs of a node are dead, and their callers hear that it is down,', () => {
  const silence = surelyDeadAfter(defaults) + 2 * defaults.heartbeat + 200;

  it.each([
    { when: 'within 1 s after it was killed', signal: 'SIGKILL', dead: 1_000, told: 1_000, reaper: false },
    {
      when: 'within 1 s after it was killed with its reaper',
      signal: 'SIGKILL',
      dead: 1_000,
      told: 1_000,
      reaper: true,
    },
    { when: 'one lease after it was stopped', signal: 'SIGSTOP', dead: 5_650, told: silence, reaper: false },
  ] as const)('$when', async ({ signal, dead, told, reaper }) => {
    const { address } = node;
    const cluster = await lab.cluster([address]);
    const beat = lab.beat();
    const ends = await callBadJobs(cluster, 'a', beat);
    if (reaper) process.kill(await until('there is a reaper', () => node.reaper), 'SIGKILL');
    const since = node.signal(signal);
    await expectDeadWithin(dead, since, { workers: [node], incarnation: cluster.incarnation, beat });
    for (const { code, at } of await Promise.all(ends)) {
      expect(code).toBe('down');
      expect(at - since).toBeLessThan(told);
    }
    // A successor removes the files of a killed node.
    if (signal === 'SIGKILL') await lab.node('a', { args: ['--listen', address] });
    else node.signal('SIGCONT');
  });
});

it.each([
  ['SIGKILL', 2_000],
  ['SIGSTOP', defaults.connect + 2 * defaults.heartbeat],
] as const)('A guardian that gets %s is replaced within %i ms', async (signal, bound) => {
  const coordinator = lab.coordinator();
  await coordinator.connect({ ...lab.options([node.address]) });
  const guardian = await coordinator.guardian();
  process.kill(guardian, signal);
  await until('another one is there', () => guardiansOf(coordinator.pid).some((pid) => pid !== guardian), bound);
  expect(await coordinator.tell('call', 'add', { a: 1, b: 2 })).toBe(3);
  await coordinator.tell('close');
});
