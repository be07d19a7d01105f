export { NatsConnection } from './connection.ts';
export { isAnswer, isUnheard } from './errors.ts';
export { Leader } from './leader.ts';
export { factsOf, Messages } from './messages.ts';
export type { Newest, StoredMessage } from './messages.ts';
export { aStreamName, jetStreamRules, natsRules } from './options.ts';
export { ReplicaCheck } from './replica-check.ts';
export { haveStream, riskOf, roomIn } from './streams.ts';
export type { WantedStream } from './streams.ts';
