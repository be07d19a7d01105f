import type { TopicInfo } from '../wire/answers.ts';
import type { ServiceCluster } from './cluster.ts';

/** Lists for the dashboard the topics that this process sends to or reads, and the lag of its consumers. */
export async function topicsOf(cluster: ServiceCluster): Promise<TopicInfo[]> {
  const { consumerGroups } = await import('@muster/stream');
  const { families } = cluster.metrics();
  const counted = (name: string, result?: string): ReadonlyMap<string, number> => {
    const samples = families.find((family) => family.name === name)?.samples ?? [];
    return new Map(
      samples.flatMap(({ labels: { topic = '', result: how }, value }) =>
        how === result ? [[topic, Number(value)] as const] : [],
      ),
    );
  };
  const sent = counted('muster_stream_events_sent_total');
  const received = counted('muster_stream_events_received_total');
  const ended = 'muster_stream_events_ended_total';
  const [acknowledged, retried, dead] = [
    counted(ended, 'acknowledged'),
    counted(ended, 'retried'),
    counted(ended, 'dead'),
  ];
  const groups = await consumerGroups();
  const topics = new Set([...sent.keys(), ...received.keys(), ...groups.map((group) => group.topic)]);
  return [...topics].sort().map((topic) => ({
    topic,
    sent: sent.get(topic) ?? 0,
    received: received.get(topic) ?? 0,
    acknowledged: acknowledged.get(topic) ?? 0,
    retried: retried.get(topic) ?? 0,
    dead: dead.get(topic) ?? 0,
    groups: groups
      .filter((one) => one.topic === topic)
      .map(({ group, consumers, behind }) => ({ group, consumers, behind })),
  }));
}
