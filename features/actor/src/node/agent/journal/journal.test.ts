import { LogError, memoryLogs } from '@muster/log';
import { describe, expect, it, vi } from 'vitest';
import type { ExecutorEvents } from '../../../../../../packages/worker/src/contract/executor.ts';
import { Replay } from '../../executor/replay.ts';
import { OutputGate } from './output-gate.ts';
import type { JournalLoss } from './journal.ts';
import { Journal } from './journal.ts';
import { entryKinds, lifeEntry, packEntry, pieceBytes, readPage } from './journal-entry.ts';

const bytes = (text: string): Uint8Array => Buffer.from(text);

/** Lives of one actor on nodes that share its log. */
function lives() {
  const store = memoryLogs();
  const exists = store.open('a/k').append([lifeEntry('first')]);
  return async (node: string) => {
    await exists;
    const losses: JournalLoss[] = [];
    const log = store.open('a/k');
    const journal = new Journal({ log, node, lost: (loss) => void losses.push(loss) });
    await journal.begin();
    /** What a state would be made of: `init` or a snapshot, and the events behind it. */
    const replayed = async (): Promise<string[]> => {
      const replay = new Replay({
        init: () => ['init'],
        restore: (snapshot) => [`snapshot of ${snapshot.length}`],
        apply: (state, events) =>
          void (state as string[]).push(events.length > 20 ? `${events.length}` : String(events)),
      });
      for (let page = await journal.page(); page.length > 0; page = await journal.page()) {
        const { first, values } = readPage(page);
        await replay.take(first, values);
      }
      return replay.state as string[];
    };
    const saved = (): Promise<void> => new Promise((resolve) => journal.whenSaved(resolve));
    return { journal, log, losses, replayed, saved };
  };
}

const ignored = (): void => undefined;

describe('the log of a durable actor', () => {
  it('gives the next life every event, also one that is larger than an append', async () => {
    const begin = lives();
    const one = await begin('a');
    expect(await one.replayed()).toEqual(['init']);
    one.journal.record(bytes('x'), ignored);
    one.journal.record(new Uint8Array(10 * pieceBytes + 7), ignored);
    one.journal.record(bytes('y'), ignored);
    await one.saved();
    const two = await begin('b');
    expect(await two.replayed()).toEqual(['init', 'x', `${10 * pieceBytes + 7}`, 'y']);
  });

  it('reads one page ahead of a replay, and no more', async () => {
    const begin = lives();
    const one = await begin('a');
    one.journal.record(new Uint8Array(30 * pieceBytes), ignored);
    await one.saved();
    const { journal } = await begin('b');
    await journal.page();
    await new Promise(setImmediate);
    expect(Math.round(journal.replayedBytes / pieceBytes)).toBe(16);
  });

  it.each([
    { lists: 3, again: 0 },
    { lists: 18, again: 2 },
  ])('reads $again of $lists large lists inside a snapshot twice', async ({ lists, again }) => {
    const list = new Uint8Array(16 * pieceBytes);
    const read = vi.fn(async () => list);
    const logged = {
      filter: () => ({ add: ignored, end: () => list }),
      listAt: () => ({ read }),
      applying: (_list: unknown, _position: number, apply: () => void) => apply(),
    };
    const apply = vi.fn();
    const replay = new Replay({ init: ignored, restore: ignored, apply }, logged as never);
    const events = Array<Uint8Array>(lists).fill(packEntry(entryKinds.events, list));
    await replay.take(9, [packEntry(entryKinds.snapshotBegin), ...events, packEntry(entryKinds.snapshotEnd)]);
    expect([apply.mock.calls.length, read.mock.calls.length]).toEqual([lists, again]);
  });

  it('holds what is said until everything recorded before is durable', async () => {
    const { journal } = await lives()('a');
    const order: string[] = [];
    journal.whenSaved(() => order.push('nothing waits'));
    journal.record(bytes('x'), () => order.push('x is durable'));
    journal.whenSaved(() => order.push('said behind x'));
    expect(order).toEqual(['nothing waits']);
    await new Promise<void>((resolve) => journal.whenSaved(resolve));
    expect(order).toEqual(['nothing waits', 'x is durable', 'said behind x']);
  });

  it('holds what is said behind a second event, although the first one is durable', async () => {
    const { journal, log, saved } = await lives()('a');
    const order: string[] = [];
    const append = log.append.bind(log);
    journal.record(bytes('x'), () => order.push('x is durable'));
    vi.spyOn(log, 'append').mockImplementationOnce((...call) => new Promise(setImmediate).then(() => append(...call)));
    journal.record(bytes('y'), () => order.push('y is durable'));
    journal.whenSaved(() => order.push('said behind y'));
    await saved();
    expect(order).toEqual(['x is durable', 'y is durable', 'said behind y']);
  });

  it('is lost to the life before when another one begins, which learns where that is', async () => {
    const begin = lives();
    const [one, two] = [await begin('a'), await begin('b')];
    let isKept = false;
    one.journal.record(bytes('stale'), () => (isKept = true));
    await one.saved();
    expect([isKept, one.losses]).toEqual([false, [{ cause: 'it was restarted on b', isTaken: true, owner: 'b' }]]);
    two.journal.record(bytes('y'), ignored);
    await two.saved();
    expect(await (await begin('c')).replayed()).toEqual(['init', 'y']);
  });

  it('takes nothing from the life before while that looks for the next one, also where the position would fit', async () => {
    const begin = lives();
    const one = await begin('a');
    await begin('b');
    const read = one.log.read.bind(one.log);
    const kept: string[] = [];
    vi.spyOn(one.log, 'read').mockImplementationOnce(async function* (options) {
      // The refused entry would have ended where that of the next life does.
      one.journal.record(bytes('late'), () => kept.push('late'));
      yield* read(options);
    });
    one.journal.record(bytes('stale'), () => kept.push('stale'));
    await one.saved();
    await one.journal.close();
    expect([kept, one.losses]).toEqual([[], [{ cause: 'it was restarted on b', isTaken: true, owner: 'b' }]]);
    expect(await (await begin('c')).replayed()).toEqual(['init']);
  });

  it('is lost to a life that has not read it before the next one trims it', async () => {
    const begin = lives();
    const [one, two] = [await begin('a'), await begin('b')];
    await two.journal.append(packEntry(entryKinds.snapshotBegin));
    await two.journal.append(packEntry(entryKinds.snapshotEnd));
    await expect(one.replayed()).rejects.toThrow('has lost its log');
    expect(one.losses).toEqual([{ cause: 'it was restarted on b', isTaken: true, owner: 'b' }]);
  });

  it('is lost to a life whose reader finds it removed', async () => {
    const log = memoryLogs().open('a/k');
    await log.append([lifeEntry('first')]);
    const next = async (): Promise<never> => Promise.reject(new LogError('conflict', { log: 'a/k' }));
    vi.spyOn(log, 'read').mockReturnValue({ [Symbol.asyncIterator]: () => ({ next }) } as never);
    vi.spyOn(log, 'fence').mockReturnValue({
      newest: async () => ({ position: 1, value: lifeEntry('first') }),
    } as never);
    const lost = vi.fn();
    const journal = new Journal({ log, node: 'a', lost });
    await journal.begin();
    await expect(journal.page()).rejects.toThrow('has lost its log');
    expect(lost).toHaveBeenCalledWith(expect.objectContaining({ isTaken: true }));
  });

  it('begins with the newest whole snapshot, and has the events that came while that was written', async () => {
    const begin = lives();
    const { journal } = await begin('a');
    journal.record(bytes('old'), ignored);
    await journal.append(packEntry(entryKinds.snapshotBegin));
    await journal.append(packEntry(entryKinds.snapshotPiece, new Uint8Array(100)));
    journal.record(bytes('meanwhile'), ignored);
    await journal.append(packEntry(entryKinds.snapshotPiece, new Uint8Array(50)));
    await journal.append(packEntry(entryKinds.snapshotEnd));
    journal.record(bytes('later'), ignored);
    // One that was cut short by a crash.
    await journal.append(packEntry(entryKinds.snapshotBegin));
    await journal.append(packEntry(entryKinds.snapshotPiece, new Uint8Array(1)));
    expect(await (await begin('b')).replayed()).toEqual(['snapshot of 150', 'meanwhile', 'later']);
  });

  it('is closed only when the store has said whether output may leave', async () => {
    const { journal, log, losses } = await lives()('a');
    const end = log.end.bind(log);
    vi.spyOn(log, 'end').mockImplementationOnce(() => new Promise(setImmediate).then(() => end()));
    await Promise.allSettled([journal.saved(), journal.close()]);
    expect(losses).toEqual([]);
  });

  it('refuses entries of a later build, and parts that are no snapshot', async () => {
    const { journal, replayed } = await lives()('a');
    const replay = new Replay({ init: () => 0, restore: () => 0, apply: ignored });
    await expect(replay.take(1, [Uint8Array.of(200)])).rejects.toMatchObject({ code: 'version_mismatch' });
    await expect(journal.append(packEntry(entryKinds.life))).rejects.toThrow('no part of a snapshot');
    expect(await replayed()).toEqual(['init']);
  });
});

it('The next message of a durable actor starts at once, unless many bytes wait for the log', async () => {
  const { journal, saved } = await lives()('a');
  const handlerEnded = vi.fn();
  const events = { reply: ignored } as unknown as ExecutorEvents;
  const reply = (size: number): void => {
    journal.record(new Uint8Array(size), ignored);
    new OutputGate({ events, journal, executor: { answer: ignored }, failed: ignored, handlerEnded }).reply(
      1,
      bytes('x'),
      [],
    );
  };
  reply(10_000_000);
  reply(10_000_000);
  expect(handlerEnded).toHaveBeenCalledTimes(1);
  await saved();
  expect(handlerEnded).toHaveBeenCalledTimes(2);
});
