import { childrenOf, processOf } from '@muster/testkit/chaos';
import { afterAll, expect, it } from 'vitest';
import { tell } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { throughout, until } from '../harness/wait.ts';

const lab = new Lab();
afterAll(() => lab.close());

it('A node costs next to nothing while it is idle', async () => {
  const node = await lab.node('a');
  const { pid } = node;
  const family = await until('a spare executor and a reaper are there', () => {
    const children = childrenOf(pid);
    return children.length === 2 && [pid, ...children.map((child) => child.pid)];
  });
  const ticks = (): number => family.reduce((sum, each) => sum + (processOf(each)?.ticks ?? 0), 0);
  const seconds = 4;
  const seen: number[] = [];
  // Nothing tells when executors have finished starting, which costs as much as minutes of idling. What an idle node costs is in
  // every stretch of seconds, so the cheapest one counts.
  const cheapest = (): number => Math.min(...seen.slice(seconds).map((later, at) => later - (seen[at] ?? 0))) / seconds;
  for (seen.push(ticks()); seen.length <= 5 * seconds && cheapest() >= 2; seen.push(ticks()))
    await throughout('it is idle', 1_000, () => node.ending === undefined);
  const percent = cheapest();
  tell('idle node', { 'percent of a core': percent.toFixed(2) });
  // A tick is 10 ms, and a busy machine charges its interrupts to whom they hit.
  expect(percent).toBeLessThan(4);
});
