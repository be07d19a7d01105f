import type { MetricName } from '@muster/metrics';
import { otherValue } from '@muster/metrics';
import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf } from '../../test/in-process.ts';
import { Lists } from '../../test/lists.ts';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';

/** The series of a metric that are not 0, by their labels; of histograms the number and the seconds. */
function seen(cluster: Cluster, name: MetricName): Record<string, unknown> {
  const { samples = [] } = cluster.metrics().families.find((family) => family.name === name) ?? {};
  return Object.fromEntries(
    samples.flatMap(({ labels, value }) => {
      const shown = typeof value === 'number' ? value : value.count && [value.count, Number(value.sum.toFixed(1))];
      return shown === 0 ? [] : [[Object.values(labels).join(' '), shown]];
    }),
  );
}

describe('A cluster handle counts', () => {
  it('requests by job and error, how long they took, and the rows that callers got', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    await world.run(cluster.call('answer', 1));
    await world.run(cluster.scatter('slowly', { count: 2 }, { over: 'nodes' }).toArray());
    await world.failure(cluster.call('any text of a caller'));
    expect(seen(cluster, 'muster_requests_ended_total')).toEqual({
      answer: 1,
      slowly: 1,
      [`${otherValue} unknown_job`]: 1,
    });
    expect(seen(cluster, 'muster_request_rows_total')).toEqual({ answer: 1, slowly: 4 });
    expect(seen(cluster, 'muster_request_duration_seconds')['slowly']).toEqual([1, expect.any(Number)]);
    expect(seen(cluster, 'muster_cluster_nodes')).toEqual({ up: 2 });
  });

  it('why nodes were asked, and the parts that nobody has answered', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: [{ id: 'a', nodes: ['w1', 'w2'] }] });
    await world.failure(cluster.call('dies', undefined, { shard: 'a' }));
    expect(seen(cluster, 'muster_request_attempts_total')).toEqual({ 'dies first': 1, 'dies replacement': 1 });
    expect(seen(cluster, 'muster_request_parts_missing_total')).toEqual({ 'dies executor_lost': 1 });
  });

  it('lost sessions, but not those that it has closed, and keeps its numbers', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    await world.run(cluster.call('answer', 1));
    await world.nodes.get('w1')?.crash();
    await world.clock.pass(10_000);
    expect(seen(cluster, 'muster_sessions_lost_total')).toEqual({ '': 1 });
    expect(seen(cluster, 'muster_cluster_nodes')).toEqual({ up: 1, dialling: 1 });
    await world.run(cluster.close());
    expect(seen(cluster, 'muster_sessions_lost_total')).toEqual({ '': 1 });
    expect(seen(cluster, 'muster_requests_ended_total')).toEqual({ answer: 1 });
  });

  it('what lists of nodes have changed, and for how long there has been none', async () => {
    const world = new InProcess();
    for (const id of ['w1', 'w2']) await world.node(id, jobsOf(id));
    const [first = '', second = ''] = [...world.nodes.values()].map(({ address }) => address);
    const lists = new Lists([first]);
    const cluster = await world.connect({ nodes: lists.source, minNodes: 1 });
    expect(seen(cluster, 'muster_discovery_changes_total')).toEqual({ added: 1 });
    lists.say([first, second]);
    await world.clock.pass(1_000);
    expect(seen(cluster, 'muster_cluster_nodes')).toEqual({ up: 2 });
    lists.say(new Error('DNS does not answer'));
    await world.clock.pass(10_000);
    expect(seen(cluster, 'muster_discovery_changes_total')).toEqual({ added: 2 });
    expect(Number(seen(cluster, 'muster_discovery_age_seconds')[''])).toBeGreaterThan(8);
    await world.run(cluster.close());
  });
});
