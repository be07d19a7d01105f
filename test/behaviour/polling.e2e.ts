import { operate } from '@muster/coordinator';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, expect, it } from 'vitest';
import { statOf } from '@muster/worker/processes';
import { Lab } from '../harness/lab.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

it.each([
  { id: 'polls', args: [], polling: true },
  { id: 'sleeps', args: ['--no-polling'], polling: false },
])('A node that $id answers short calls one after the other, and rests afterwards', async ({ id, args, polling }) => {
  const node = await lab.node(id, { args });
  const cluster = await lab.cluster([node.address]);
  await using operator = operate({ nodes: [node.address], secret: lab.secret });
  expect(await operator.config()).toMatchObject({ answers: [{ value: { polling } }] });
  for (let a = 0; a < 500; a += 1) expect(await cluster.call('add', { a, b: 1 })).toBe(a + 1);
  const cpuSeconds = (): number => statOf(node.pid)?.cpuSeconds ?? NaN;
  const before = cpuSeconds();
  await pause(1_000);
  expect(cpuSeconds() - before).toBeLessThan(0.4);
  await cluster.close();
});
