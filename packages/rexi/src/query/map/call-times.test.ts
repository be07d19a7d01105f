import { expect, it } from 'vitest';
import { virtualClock } from '@muster/base/testing';
import { MapStream } from './map-stream.ts';

it('A map raises its default concurrency only while its calls are short', async () => {
  const clock = virtualClock();
  let [running, ms] = [0, 3];
  const call = (): Promise<void> => {
    running += 1;
    return new Promise((resolve) => clock.after(ms, () => ((running -= 1), resolve())));
  };
  const port = {
    clock,
    call,
    concurrency: (areShort: boolean) => (areShort ? 4 : 1),
    pack: () => undefined,
    unpack: () => 0,
  };
  void new MapStream('job', Array.from({ length: 10_000 }), {}, port).toArray();
  const seen: number[] = [];
  for (ms of [3, 1, 50]) {
    await clock.pass(300);
    seen.push(running);
  }
  expect(seen).toEqual([1, 4, 1]);
});
