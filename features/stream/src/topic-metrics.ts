/** The per-topic metrics of producers and consumers. */
import type { Counter, Histogram } from '@muster/metrics';
import { shared } from '@muster/metrics';

/** The metrics of a topic's producers in this process. */
export interface SentMetrics {
  readonly events: Counter;
  readonly duration: Histogram;
}

export function sentMetrics(topic: string): SentMetrics {
  return {
    events: shared.counter('muster_stream_events_sent_total').of(topic),
    duration: shared.histogram('muster_stream_publish_duration_seconds').of(topic),
  };
}

/** The metrics of a topic's consumers in this process. */
export interface ReceivedMetrics {
  readonly received: Counter;
  readonly acknowledged: Counter;
  readonly retried: Counter;
  readonly dead: Counter;
}

/** Returns the metrics of the events that this process receives from a topic. */
export function receivedMetrics(topic: string): ReceivedMetrics {
  const ended = shared.counter('muster_stream_events_ended_total');
  return {
    received: shared.counter('muster_stream_events_received_total').of(topic),
    acknowledged: ended.of(topic, 'acknowledged'),
    retried: ended.of(topic, 'retried'),
    dead: ended.of(topic, 'dead'),
  };
}
