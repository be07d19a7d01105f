/** Rejects a group's JetStream consumer if its settings could lose events. */
import type { JetStreamOptions } from '@muster/backends';
import type { ConsumerConfig, ConsumerInfo } from '@nats-io/jetstream';
import type { Nats } from './connection.ts';

/** The storage options of the streams. */
export interface Kept extends JetStreamOptions {
  readonly storage?: 'file' | 'memory' | undefined;
}

/**
 * Validates the JetStream consumer of a group, which an operator may have created or edited.
 * @throws ClusterError `bad_options`
 */
export function checkedGroup(nats: Nats, group: string, consumer: ConsumerInfo, kept: Kept): ConsumerInfo {
  const [setting, which] = [
    lossySettingOf(consumer.config, kept),
    `${consumer.name} of the stream ${consumer.stream_name}`,
  ];
  if (setting)
    throw nats.failure(
      'refused',
      `the group "${group}" would miss events, because the consumer ${which} has ${setting}: change that, or let Muster make it anew`,
    );
  // An account can impose it.
  if (consumer.config.inactive_threshold)
    nats.warn(
      `The NATS consumer ${which} has an inactive_threshold, after which its group loses the waiting events. Remove that limit.`,
    );
  return consumer;
}

function lossySettingOf(config: ConsumerConfig, { storage, replicas = 1 }: Kept): string | undefined {
  const { ack_policy: policy, max_deliver: max = -1, filter_subject: one, filter_subjects: filters = [] } = config;
  if (policy !== 'explicit') return `the ack_policy "${policy}" in place of "explicit"`;
  if (max > 0) return `a max_deliver of ${max}`;
  if (config.headers_only) return 'headers_only';
  // A restart would remove the group and leave its topic, whose events nobody then needs.
  if (config.mem_storage && storage !== 'memory') return 'mem_storage';
  // With 0, it has as many as its stream.
  if (config.num_replicas && config.num_replicas < replicas)
    return `${config.num_replicas} of the ${replicas} replicas`;
  const filter = [one, ...filters].find((each) => each && !/[*>]$/.test(each));
  return filter && `the filter ${filter}`;
}
