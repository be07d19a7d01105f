import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import { isRefusal } from './repeats.ts';

const nodes = ['w1', 'w2', 'w3'];
const shards = [{ id: 0, nodes }];

describe('A job whose process crashes, on three nodes', () => {
  const runsOf = async (declared: Partial<Script>, request: (cluster: Cluster) => Promise<unknown>, map = shards) => {
    const mail: Script = { ...declared, steps: [{ do: 'wait', ms: 50 }, { do: 'die' }] };
    const { world, cluster } = await up(nodes, { shards: map, scripts: () => ({ mail }) });
    await world.run(request(cluster).catch(() => undefined));
    return world.started.length;
  };

  it.each<[string, number, (cluster: Cluster) => Promise<unknown>]>([
    ['call', 1, (cluster) => cluster.call('mail')],
    ['hedged', 1, (cluster) => cluster.hedged('mail', 0, { after: 1, share: 1 })],
    ['map', 2, (cluster) => cluster.map('mail', [1, 2]).toArray()],
    ['map in batches', 1, (cluster) => cluster.map('mail', [1, 2], { batch: 2, partial: true }).toArray()],
    ['all', 2, (cluster) => cluster.all('mail', 0, { parts: [1, 2], partial: true })],
    ['a scatter that races', 1, (cluster) => cluster.scatter('mail', 0, { parts: [1], race: true }).toArray()],
    ['broadcast', 3, (cluster) => cluster.broadcast('mail')],
    ['quorum', 3, (cluster) => cluster.quorum('mail', 0, { shard: 0, partial: true })],
  ])('runs once for each part of %s', async (_, runs, request) => {
    expect(await runsOf({}, request)).toBe(runs);
  });

  it.each<[string, number, Partial<Script>, object]>([
    ['is idempotent', 3, { idempotent: true }, {}],
    ['is idempotent, and its node is named', 2, { idempotent: true }, { node: 'w1' }],
    ['reads a replica', 3, {}, { shard: 0 }],
    ['is called with a retry for crashes', 2, {}, { retry: { executor_lost: 1 } }],
    ['is called with a retry for another error', 1, {}, { retry: { down: 3 } }],
    ['writes, although it is idempotent', 1, { idempotent: true, writes: true }, {}],
    ['writes, and is called with a retry', 2, { writes: true }, { retry: { executor_lost: 1 } }],
  ])('and that %s runs %i times', async (_, runs, declared, options) => {
    expect(await runsOf(declared, (cluster) => cluster.call('mail', 0, options))).toBe(runs);
  });

  it.each([
    [1, {}],
    [3, { resumable: true }],
  ])('runs %i times as a stream without rows that declares %o', async (runs, declared) => {
    expect(await runsOf({ stream: true, ...declared }, (cluster) => cluster.stream('mail').toArray())).toBe(runs);
  });
});

it.each<[string, (cluster: Cluster) => Promise<unknown>]>([
  ['a call', (cluster) => cluster.call('mail')],
  ['a call that names it', (cluster) => cluster.call('mail', 0, { node: 'w1' })],
  ['a broadcast', (cluster) => cluster.broadcast('mail')],
  ['a call of a shard without further replicas', (cluster) => cluster.call('mail', 0, { shard: 0 })],
  ['a write to its shard', (cluster) => cluster.call('write', 0, { shard: 0 })],
])('A node that restarts does not get %s again', async (_, request) => {
  const mail: Script = { steps: [{ do: 'wait', ms: 500 }, { do: 'end' }] };
  const scripts = { mail, write: { ...mail, writes: true } };
  const { world, cluster } = await up(['w1'], { shards: [{ id: 0, nodes: ['w1'] }], scripts: () => scripts });
  const outcome = request(cluster).catch((error: Error) => error.message);
  await world.clock.pass(100);
  const node = world.nodes.get('w1');
  await world.run(node?.crash() ?? Promise.resolve());
  await world.node('w1', scripts, { listen: node?.address ?? '' });
  expect(await world.run(outcome)).toContain('The session with the node was lost');
  expect(world.started).toHaveLength(1);
});

it('A call that one node refuses goes to another', async () => {
  const mail: Script = { steps: [{ do: 'end', value: 'sent' }] };
  const { world, cluster } = await up(nodes, { scripts: (id) => (id === 'w3' ? { mail } : { other: mail }) });
  for (let n = 0; n < 3; n += 1) expect(await world.run(cluster.call('mail'))).toBe('sent');
});

it.each([
  ['unreachable', undefined, true],
  ['unknown_job', undefined, true],
  ['maintenance', undefined, true],
  ['maintenance', 'drain', false],
  ['overloaded', 'executors', true],
  ['overloaded', 'objects', false],
  ['unavailable', 'lane', true],
  ['unavailable', 'lane-kill', false],
  ['not_serializable', 'args', true],
  ['not_serializable', 'result', false],
  ['down', undefined, false],
  ['lease_lost', undefined, false],
  ['executor_lost', undefined, false],
  ['timeout', 'message', false],
  ['protocol_error', undefined, false],
] as const)('The error %s with the detail %s proves that the job has not begun: %s', (code, detail, proves) => {
  expect(isRefusal({ code, detail })).toBe(proves);
});
