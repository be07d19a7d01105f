/** The entry point of the NATS backend: the connection, and helpers for JetStream streams and messages. */

export { loadClient, NatsConnection } from './connection.ts';
export { isAnswer, isUnheard } from './errors.ts';
export { Leader } from './leader.ts';
export { factsOf, Messages } from './messages.ts';
export type { Newest, StoredMessage } from './messages.ts';
export { aStreamName, jetStreamRules, natsRules } from './options.ts';
export { Padding, paddingIn } from './padding.ts';
export { ReplicaCheck } from './replica-check.ts';
export { consumersOf, hasLeader, stateOf, streamsOf, subjectsOf } from './state.ts';
export { haveStream, lossIn, riskOf, freeBytesIn } from './streams.ts';
export type { WantedStream } from './streams.ts';
