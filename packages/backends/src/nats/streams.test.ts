import type { StreamInfo } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import { riskOf } from './streams.ts';

it('The warning about replicas on nats-server 2.9 says that a full account loses messages, and what prevents that', () => {
  const stream = { config: { name: 'one', storage: 'file', discard: 'new', num_replicas: 3 } } as StreamInfo;
  expect(riskOf(stream, '2.9.10')).toMatch(/lose acknowledged messages .* account is full.* "budget"/);
});
