import { pause } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { CatalogLink, type CallBounds } from './link.ts';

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
