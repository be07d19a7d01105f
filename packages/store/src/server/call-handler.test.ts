import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { MemoryConnector } from '../connectors/memory.ts';
import { nobodyLeaves } from '../single-flight.ts';
import { pattern } from '../testing/pattern.ts';
import type { ServerAnswer } from './calls.ts';
import { CallHandler } from './call-handler.ts';

/** With space for a million bytes, and a disk that may be slow. */
function setup(disk: Promise<void> = Promise.resolve()) {
  const clock = virtualClock();
  const spill = new MemoryConnector();
  const slow = {
    put: (bytes: Uint8Array) => disk.then(() => spill.put(bytes)),
    get: (key: string) => spill.get(key),
    evict: (key: string) => spill.evict(key),
  };
  const callHandler = new CallHandler({ budget: 1_000_000, whenFull: 'spill', spill: slow, clock });
  let made = 0;
  const put = async (size: number, signal = nobodyLeaves): Promise<ServerAnswer> =>
    callHandler.answer({ op: 'put', id: `${(made += 1)}`, bytes: pattern(size) }, () => signal);
  return { callHandler, clock, put };
}

describe('A server that spills', () => {
  it('refuses an object at once if there will be no room for it after the running uploads', async () => {
    const { callHandler, put } = setup();
    const coming = await callHandler.reserve(600_000, nobodyLeaves);
    await expect(put(1_000_000)).rejects.toMatchObject({ code: 'full' });
    const waits = put(900_000);
    coming.release();
    await expect(waits).resolves.toBeUndefined();
  });

  it('forgets callers that waited for room and have left', async () => {
    const { callHandler, clock, put } = setup();
    await callHandler.reserve(600_000, nobodyLeaves);
    const leaving = new AbortController();
    const waits = put(900_000, leaving.signal);
    await clock.settle();
    leaving.abort();
    await expect(waits).rejects.toMatchObject({ code: 'cancelled' });
  });

  it('informs all callers that wait for room when it ends, even those that were about to get some', async () => {
    let turn = (): void => {};
    const { callHandler, clock, put } = setup(new Promise((resolve) => (turn = resolve)));
    await put(300_000);
    await callHandler.reserve(600_000, nobodyLeaves);
    const waits = put(900_000);
    const makes = put(300_000);
    await clock.settle();
    callHandler.close();
    turn();
    for (const call of [waits, makes]) await expect(call).rejects.toMatchObject({ code: 'server_gone' });
  });
});
