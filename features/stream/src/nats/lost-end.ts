/**
 * Repairs a JetStream stream that has lost its newest messages in a power cut. It stores and removes fillers (messages
 * without an event) until the stream's sequence number has caught up with its consumers.
 */
import type { ConsumerInfo, StreamInfo } from '@nats-io/jetstream';
import { isRetryable } from '../pause.ts';
import { endsWithin } from '../stopping.ts';
import type { Nats } from './connection.ts';
import { isBounded, type TopicLayout } from './topic-layout.ts';

/** Fillers that are stored together. */
const chunk = 512;
/** Milliseconds for which a cluster's list of consumers is waited for. */
const listTimeout = 1_000;

interface Topic {
  readonly nats: Nats;
  readonly layout: TopicLayout;
  readonly topic: string;
  /** The names of the consumers of which this process knows. */
  readonly known: readonly string[];
}

/**
 * After a power cut, a stream may lack its newest messages while its consumers remember them. They would skip the events that get
 * these sequence numbers, so fillers take them first. Any number of producers may do this at once.
 */
export async function fillLostEnd(at: Topic, stream: StreamInfo): Promise<void> {
  const { nats, layout, topic } = at;
  // Questions about consumers with replicas take seconds while a server is away.
  if (stream.state.consumer_count === 0 || stream.config.num_replicas > 1) return;
  const consumers = await consumersAt(at).catch((error: unknown) => {
    if (isRetryable(error)) throw error;
    return nats.warnOfRefusal(error);
  });
  const passed = Math.max(0, ...(consumers ?? []).map((one) => lastSeenBy(one, nats.connection.version)));
  if (passed <= stream.state.last_seq) return;
  // Usually, another producer has sent something meanwhile.
  const now = await layout.info(topic);
  if (now?.created !== stream.created || passed <= now.state.last_seq) return;
  nats.warn(
    `NATS has lost the newest events of "${topic}", as in a power cut. Groups that had not got them miss them. To prevent that, use "replicas" or "sync_interval: always".`,
  );
  for (let last = now.state.last_seq; last < passed;) {
    const filled = await layout.fill(topic, isBounded(now) ? 1 : Math.min(chunk, passed - last), now);
    await layout.removeAll(topic, filled);
    last = Math.max(...filled);
  }
}

/** A cluster without a majority gives no list, but the server of a stream goes on, and answers about each of its consumers. */
async function consumersAt({ nats, layout, topic, known }: Topic): Promise<readonly ConsumerInfo[] | undefined> {
  const listing = layout.consumers(topic);
  if (!nats.connection.isInCluster) return listing;
  if (await endsWithin(listing, listTimeout, nats.clock).catch(() => false)) return listing;
  const asking = [...new Set(known)].map((name) =>
    layout.asked(({ consumers }) => consumers.info(layout.stream(topic), name)),
  );
  return (await Promise.all(asking)).filter((one) => one !== undefined);
}

/**
 * The last sequence number that a consumer has seen. A start that the user chose may lie beyond the stream's end, and
 * only nats-server 2.9 is known to move it back there.
 */
function lastSeenBy({ delivered, config }: ConsumerInfo, version: string): number {
  const isAtAskedStart = delivered.consumer_seq === 0 && config.opt_start_seq;
  return isAtAskedStart && !version.startsWith('2.9.') ? 0 : delivered.stream_seq;
}
