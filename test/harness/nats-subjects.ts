import type { JetStreamOptions, NatsOptions } from '../../libs/backends/src/index.ts';
import type { Subjects } from '../../libs/backends/test/fault-suite.ts';
import { connectorSubject, eventsSubject, logSubject } from '../../libs/backends/test/subjects.ts';
import { natsLogs } from '../../libs/log/src/stores/nats.ts';
import { natsConnector } from '../../packages/store/src/connectors/nats.ts';
import { jetStream } from '../../features/stream/src/nats/index.ts';

/** The three features that store in NATS, for the suite of faults. `size`: bytes of each item. */
export function natsSubjects(options: JetStreamOptions & NatsOptions, size?: number): Subjects {
  return {
    connector: async () => connectorSubject(await natsConnector({ ...options, report: () => {} }), size),
    log: async () => logSubject(await natsLogs(options), size),
    events: async () => eventsSubject(await jetStream(options), size),
  };
}
