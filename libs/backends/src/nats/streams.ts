/**
 * Finds or creates the JetStream stream that a feature needs, and checks its settings for size limits and risks of data
 * loss.
 */
import type { StreamConfig, StreamInfo } from '@nats-io/jetstream';
import { BackendError } from '../backend-error.ts';
import type { NatsConnection } from './connection.ts';
import { isAnswer } from './errors.ts';
import { Leader } from './leader.ts';
import type { JetStreamOptions } from './options.ts';
import type { Padding } from './padding.ts';

/** A stream as a feature needs it. */
export interface WantedStream extends JetStreamOptions {
  readonly config: Partial<StreamConfig> & { readonly name: string; readonly subjects: [string] };
  /** Whether an existing stream with the same subjects is of this feature. Default: yes. */
  readonly fits?: (config: StreamConfig) => boolean;
  /** Ends the sentence "The stream X exists and …" for one that is not. */
  readonly otherwise: string;
  /** Is fitted to the stream whenever that is found or made. */
  readonly padding: Padding;
}

/**
 * Finds a JetStream stream or creates it. An existing one is never changed.
 * @throws BackendError, `refused` if it belongs to another application or has too few replicas
 */
export async function haveStream(nats: NatsConnection, wanted: WantedStream): Promise<StreamInfo> {
  const { config, replicas = 1, budget = -1, fits, otherwise } = wanted;
  const { name, subjects } = config;
  // No message is deleted to make space for another.
  const whole = { ...config, num_replicas: replicas, max_bytes: budget, discard: 'new' } as const;
  const leader = new Leader(nats, name);
  // The answer comes from the stream's first leader, and may get lost in its election.
  const make = (): Promise<StreamInfo> =>
    leader.resending((copy) => nats.ask(({ streams }) => (copy === 0 ? streams.add(whole) : streams.info(name))));
  const stream = await leader
    .find()
    .catch((error: unknown) => (isAnswer(error, 'noStream') ? make() : Promise.reject(error)))
    .catch((error: unknown) => findMadeMeanwhile(leader, error));
  if (!stream.config.subjects?.includes(subjects[0]) || fits?.(stream.config) === false)
    throw new BackendError('refused', `the stream ${name} exists and ${otherwise}`);
  wanted.padding.fit(stream);
  // Outside a cluster, some versions store any number without keeping to it.
  const kept = nats.isInCluster || stream.cluster?.name ? stream.config.num_replicas : 1;
  if (kept >= replicas) return stream;
  const todo = `run "nats stream edit ${name} --replicas ${replicas}" in a cluster, or ask for fewer`;
  throw new BackendError('refused', `"replicas" is ${replicas}, but the stream ${name} has ${kept}: ${todo}`);
}

/** Another process may have made the stream. If both did so at the same moment, NATS only says that the subjects are taken. */
async function findMadeMeanwhile(leader: Leader, refusal: unknown): Promise<StreamInfo> {
  if (!isAnswer(refusal, 'nameInUse', 'subjectsInUse')) throw refusal;
  return leader.find().catch((error: unknown) => Promise.reject(isAnswer(error, 'noStream') ? refusal : error));
}

/**
 * The bytes of a message that are left beside `headroom`, and the setting that decides it.
 * @throws BackendError `refused` if none are left
 */
export function freeBytesIn(
  { maxPayload }: NatsConnection,
  { config: { name, max_msg_size: size } }: StreamInfo,
  headroom: number,
): { readonly bytes: number; readonly limit: string } {
  const [max, limit] =
    size > 0 && size < maxPayload ? [size, `max_msg_size of the stream ${name}`] : [maxPayload, 'max_payload of NATS'];
  if (max > headroom) return { bytes: max - headroom, limit };
  throw new BackendError('refused', `${limit} is ${max} bytes: raise it to ${2 * headroom} or more`);
}

/** Why nothing is written to the stream: it would lose what it has acknowledged. `storage`: what the user has asked for. */
export function lossIn(config: StreamConfig, storage: string = 'file'): string | undefined {
  const { name, discard } = config;
  const otherwise = 'or pass trustServer: true';
  if (config.storage === 'memory' && storage !== 'memory')
    return `the NATS stream ${name} is in memory, so a restart of its servers empties it. Make it anew with file storage, ${otherwise}`;
  const limits = ['max_age', 'max_msgs_per_subject', ...(discard === 'old' ? ['max_msgs', 'max_bytes'] : [])];
  const limit = limits.find((each) => (config[each as keyof StreamConfig] as number) > 0);
  return (
    limit &&
    `the NATS stream ${name} has the limit ${limit}, at which it deletes messages. Remove that limit, ${otherwise}`
  );
}

/** A warning if servers of this version can lose what the stream has acknowledged. */
export function riskOf({ config }: StreamInfo, version: string): string | undefined {
  // Without the stream's name, so that many topics give one warning.
  if (config.num_replicas > 1 && version.startsWith('2.9.'))
    return `Replicas on nats-server ${version} can lose acknowledged messages when a server continues after it was frozen, and when their account is full. Restart such a server instead, set a "budget" that is reached before the limit of the account, and upgrade NATS.`;
  return undefined;
}
