// Only for other packages of this workspace that use the same servers: logs and streams.
export { isAddressOf, isListOf, someBytes, someTime } from './backend/connector-rules.ts';
export { defined, holdNats, natsAddress, natsLibraries, openNats } from './connectors/nats-client.ts';
export type { NatsPlace } from './connectors/nats-client.ts';
