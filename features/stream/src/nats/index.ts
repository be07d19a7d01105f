/** The entry point of the NATS event systems: `jetStream` stores events, and `natsCore` broadcasts them. */

export { jetStream } from './jetstream.ts';
export type { JetStreamEventsOptions } from './jetstream.ts';
export { natsCore } from './nats-core.ts';
export type { NatsEventsOptions } from './options.ts';
