import { getEventListeners } from 'node:events';
import type { Clock } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { nobodyLeaves } from '../single-flight.ts';
import { WirePort } from './wire-port.ts';
import { maxOpen } from './wire.ts';

it('A call does not time out while its own process is busy and cannot read the answer', async () => {
  let now = 0;
  let ring = (): void => {};
  const clock = { now: () => now, after: (_ms: number, run: () => void) => ((ring = run), { cancel() {} }) };
  const port = new WirePort({
    instance: '0'.repeat(16),
    clock: clock as unknown as Clock,
    send: () => {},
    hangUp: () => {},
    chunk: 65_536,
  });
  const call = port.ask({ op: 'stats' }, nobodyLeaves);
  now = 40_000;
  ring();
  expect(port.open).toBe(1);
  for (now of [55_000, 70_000]) ring();
  await expect(call).rejects.toMatchObject({ code: 'timeout' });
});

it('The message that introduces shared memory is sent at once, however many calls wait', () => {
  const said: string[] = [];
  const port = new WirePort({
    instance: '0'.repeat(16),
    clock: virtualClock(),
    send: (message) => void (message.type === 'request' && said.push(message.name)),
    hangUp: () => {},
    chunk: 65_536,
  });
  for (let n = 0; n < maxOpen; n += 1) void port.ask({ op: 'stats' }, nobodyLeaves);
  void port.ask({ op: 'share' }, nobodyLeaves);
  expect(said.at(-1)).toBe('share');
});

it('The message that settles a future is sent at once, however many futures are awaited', () => {
  const said: string[] = [];
  const port = new WirePort({
    instance: '0'.repeat(16),
    clock: virtualClock(),
    send: (message) => void (message.type === 'request' && said.push(message.name)),
    hangUp: () => {},
    chunk: 65_536,
  });
  const id = 'A'.repeat(22);
  for (let n = 0; n < maxOpen; n += 1) void port.ask({ op: 'wait', id, ms: 60_000 }, nobodyLeaves);
  expect(said.length).toBeGreaterThan(5_000);
  void port.ask({ op: 'put', id, bytes: new Uint8Array(1) }, nobodyLeaves);
  expect(said.at(-1)).toBe('put');
});

it('Calls with the same signal add one listener to it, which ends with their answers', async () => {
  const port = new WirePort({
    instance: '0'.repeat(16),
    clock: virtualClock(),
    send: () => {},
    hangUp: () => {},
    chunk: 65_536,
  });
  const { signal } = new AbortController();
  const calls = Array.from({ length: 20 }, () => port.ask({ op: 'stat', id: 'A'.repeat(22) }, signal));
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  for (let id = 1; id <= 20; id += 1) port.receive({ type: 'response', id, ok: true, value: new Uint8Array() });
  await Promise.all(calls);
  expect(getEventListeners(signal, 'abort')).toHaveLength(0);
});
