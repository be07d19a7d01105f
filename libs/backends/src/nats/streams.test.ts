import { virtualClock } from '@muster/base/testing';
import type { StreamInfo } from '@nats-io/jetstream';
import { expect, it, vi } from 'vitest';
import { haveStream, riskOf } from './streams.ts';

it('The warning about replicas on nats-server 2.9 says that a full account loses messages, and what prevents that', () => {
  const stream = { config: { name: 'one', storage: 'file', discard: 'new', num_replicas: 3 } } as StreamInfo;
  expect(riskOf(stream, '2.9.10')).toMatch(/lose acknowledged messages .* account is full.* "budget"/);
});

it('A missing stream is created although its cluster never answers the first lookup', async () => {
  const config = { name: 'one', subjects: ['one'], num_replicas: 3 };
  const stream = { config, cluster: { leader: 'a' } };
  const info = vi.fn<() => Promise<never>>().mockRejectedValue({ code: 10_059 });
  const streams = { info: info.mockReturnValueOnce(new Promise(() => {})), add: () => Promise.resolve(stream) };
  expect(await afterTwoSeconds(streams, config)).toBe(stream);
});

it.for(['missing', 'there'])(
  'A stream that is %s opens although a single server that has just started never answers the first lookup',
  async (state) => {
    const config = { name: 'one', subjects: ['one'], num_replicas: 1 };
    const stream = { config };
    const info = vi.fn<() => Promise<unknown>>();
    if (state === 'there') info.mockResolvedValue(stream);
    else info.mockRejectedValue({ code: 10_059 });
    const streams = { info: info.mockReturnValueOnce(new Promise(() => {})), add: () => Promise.resolve(stream) };
    expect(await afterTwoSeconds(streams, config)).toBe(stream);
  },
);

it('A new stream is found if its cluster creates it, but never says so', async () => {
  const config = { name: 'one', subjects: ['one'], num_replicas: 3 };
  const stream = { config, cluster: { leader: 'a' } };
  const streams = {
    info: vi.fn<() => Promise<unknown>>().mockRejectedValueOnce({ code: 10_059 }).mockResolvedValue(stream),
    add: vi.fn<() => Promise<never>>(() => new Promise(() => {})),
  };
  expect(await afterTwoSeconds(streams, config)).toBe(stream);
  expect(streams.add).toHaveBeenCalledOnce();
});

it('A stream that another process creates at the same moment is found, although NATS says that its subjects are taken', async () => {
  const config = { name: 'one', subjects: ['one'], num_replicas: 3 };
  const stream = { config, cluster: { leader: 'a' } };
  const streams = {
    info: vi.fn<() => Promise<unknown>>().mockRejectedValueOnce({ code: 10_059 }).mockResolvedValue(stream),
    add: vi.fn<() => Promise<never>>().mockRejectedValue({ code: 10_065 }),
  };
  expect(await afterTwoSeconds(streams, config)).toBe(stream);
});

async function afterTwoSeconds(streams: object, config: { num_replicas: number }): Promise<unknown> {
  const [clock, replicas] = [virtualClock(), config.num_replicas];
  const nats = {
    clock,
    timeout: 10_000,
    isInCluster: replicas > 1,
    ask: (use: (api: object) => unknown) => use({ streams }),
  };
  const found = haveStream(nats as never, { config, replicas, padding: { fit() {} } } as never);
  await clock.pass(2_000);
  return Promise.race([found, Promise.resolve('waiting')]);
}
