import { ClusterError, pause } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { StatePieces } from './catalog/state-pieces.ts';
import { BatchClient } from './client.ts';
import { CatalogLink, memoryCatalog, type CallBounds } from './link.ts';

it('Callers that make one call after the other come to share all messages, whenever they began', async () => {
  const clock = virtualClock(1);
  const sizes: number[] = [];
  const catalog = {
    async call(_: string, ops: unknown): Promise<unknown> {
      const { length } = ops as readonly unknown[];
      sizes.push(length);
      await pause(5, { clock });
      return Array.from({ length }, () => null);
    },
  };
  const link = CatalogLink.of(catalog, clock);
  const callers = Array.from({ length: 8 }, async (_, n) => {
    await pause(n, { clock });
    for (let call = 0; call < 10; call += 1) await link.ask({ op: 'finish', partition: 'p' });
  });
  await clock.pass(100);
  await Promise.all(callers);
  expect(sizes.slice(2, 10)).toEqual(Array.from({ length: 8 }, () => 8));
});

it('Calls that are too large together travel apart, and one that is too large alone fails alone', async () => {
  const clock = virtualClock(1);
  const codec = new ValueCodec({ limits: { bytes: 1_000 } });
  const tagged: string[] = [];
  const catalog = {
    async call(_: string, ops: unknown, bounds?: CallBounds): Promise<unknown> {
      expect(bounds?.timeout).toBe(Infinity); // The default of a cluster handle must not end it.
      return (codec.unpack(codec.pack(ops)) as { key: string }[]).map(({ key }) => (tagged.push(key), null));
    },
  };
  const link = CatalogLink.of(catalog, clock);
  const sizes = [400, 400, 400, 2_000, 400, 400];
  const calls = sizes.map((size, n) => link.ask({ op: 'tag', partition: 'p', key: `${n}`, tags: 'x'.repeat(size) }));
  const ends = Promise.allSettled(calls);
  await clock.pass(100);
  expect((await ends).map(({ status }) => status === 'fulfilled')).toEqual(sizes.map((size) => size < 1_000));
  expect(tagged).toEqual(['0', '1', '2', '4', '5']);
});

it('A list whose answer is too large makes no other call happen twice', async () => {
  const inner = memoryCatalog();
  const codec = new ValueCodec({ limits: { items: 60 } });
  const call: typeof inner.call = async (...args) => codec.unpack(codec.pack(await inner.call(...args)));
  const batches = await BatchClient.open({ catalog: { call }, storage: { kind: 'memory' } });
  for (let n = 0; n < 40; n += 1) await batches.put({ n: [n] });
  await Promise.all([batches.reserve(1), batches.list(), batches.reserve(2)]);
  expect((await batches.status()).partitions['main']?.writing).toBe(3);
});

it('Many readers get an answer in pieces at the same time, and those that fall silent are forgotten', () => {
  const pieces = new StatePieces();
  const answer = new Uint8Array(2 ** 22 + 1);
  const read = (key: number, from: number, now: number) => pieces.read({ key, from }, now, () => answer).piece.length;
  for (let key = 0; key < 20; key += 1) read(key, 0, 0);
  expect(read(0, 2 ** 22, 0)).toBe(1);
  read(20, 0, 600_000);
  expect(() => read(1, 2 ** 22, 600_000)).toThrow('too many read');
});

it('A call without a timeout waits for a catalog that is away, but not for one whose log needs an operator', async () => {
  const clock = virtualClock(1);
  const details = ['log', 'log', 'keeper'];
  const call = (): Promise<never> =>
    Promise.reject(new ClusterError('unavailable', 'Give it up.', { detail: details.shift() ?? 'log' }));
  let failure: unknown;
  CatalogLink.of({ call }, clock)
    .wait({ op: 'finish', partition: 'p' })
    .catch((error: unknown) => (failure = error));
  await clock.pass(1_000);
  expect(failure).toMatchObject({ code: 'unavailable', cause: { detail: 'keeper' } });
});
