import { virtualClock } from '@muster/rexi/testing';
import { expect, it, vi } from 'vitest';
import type { Ended, WorkMessage } from '../protocol.ts';
import { Runner } from './runner.ts';

it('A job whose arguments are gone from the store fails with an error that says so', async () => {
  const clock = virtualClock();
  const ends: Ended[] = [];
  const call = async (handler: string, message: WorkMessage): Promise<unknown> => {
    if (handler === 'value') return { refused: 'lost', detail: 'the-key' };
    if (message.serial === 1) return { lease: 20_000, start: [{ id: 'a', fence: 1, args: true }], begin: [], kill: [] };
    ends.push(...message.ended);
    return new Promise(() => undefined);
  };
  const port = { clock, dying: () => 0, call: call as never, run: vi.fn<() => never>(), permit() {} };
  new Runner({ runner: 'r', node: 'n', confirmMs: 1_000 }, port).serve(['job']);
  await clock.pass(100);
  expect(ends).toMatchObject([{ outcome: { is: 'failed', error: { code: 'lost' } } }]);
  expect(JSON.stringify(ends)).toContain('store no longer has a value: the-key');
});
