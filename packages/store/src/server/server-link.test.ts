import { ProtocolError, type Message } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { MemoryConnector } from '../connectors/memory.ts';
import { pattern } from '../testing/pattern.ts';
import { CallHandler } from './call-handler.ts';
import { ServerLink } from './server-link.ts';
import { encodeCall } from './wire.ts';

it.each([
  ['from another place', { offset: 1, bytes: pattern(10) }],
  ['without a byte', { offset: 0, bytes: pattern(0) }],
  ['beyond the end', { offset: 0, bytes: pattern(60_001) }],
])('a chunk %s closes its connection also while room is made for its object', async (_what, chunk) => {
  const callHandler = new CallHandler({
    budget: 2 ** 20,
    whenFull: 'spill',
    spill: new MemoryConnector(),
    clock: virtualClock(),
  });
  const sent: Message[] = [];
  const link = new ServerLink({ callHandler, send: (message) => sent.push(message), largest: 2 ** 20, chunk: 2 ** 16 });
  const id = 'A'.repeat(22);
  const { value } = encodeCall({ op: 'put', id, bytes: pattern(60_000) });
  link.receive({ type: 'request', id: 1, name: 'put', value });
  expect(() => link.receive({ type: 'object-chunk', id: 1, ...chunk })).toThrow(ProtocolError);
  link.closed();
  await new Promise((resolve) => setImmediate(resolve)); // The server is not hurt: an error that nobody caught would end it.
  expect([sent, callHandler.stats().used]).toEqual([[], 0]);
});
