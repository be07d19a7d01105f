// The conformance tests for log stores: order, fencing, trimming, following and closing.
import { refuseUnknown } from '@muster/base';
import assert from 'node:assert/strict';
import type { Log, LogEntry, LogStore } from '../log.ts';
import { agreesWithArray } from './array-check.ts';

/** The test runner, handed in so that the suite depends on none: those of vitest, jest and node:test fit. */
export interface TestTools {
  readonly describe: (name: string, body: () => void) => void;
  readonly it: (name: string, body: () => Promise<void>) => void;
}

/** Options of `logSuite`. */
export interface LogSuiteOptions {
  /** Opens a store that has no logs. The suite closes it. */
  readonly open: () => Promise<LogStore> | LogStore;
  /** Opens another store over the same logs, as another process would. Leave it out if there cannot be one. */
  readonly again?: ((store: LogStore) => Promise<LogStore> | LogStore) | undefined;
  /** Seeds of the random sequences. Default: 1 to 5. */
  readonly seeds?: readonly number[] | undefined;
}

/** Two writers of the same log: of two processes, if the store can have them. */
interface Rig {
  readonly store: LogStore;
  readonly one: Log;
  readonly other: Log;
}

type Check = (sentence: string, body: (rig: Rig) => Promise<void>) => void;

/**
 * The test suite that every log store must pass. Test a new one with
 *
 *     logSuite({ describe, it }, 'mine', { open: () => new MyLogs() });
 */
export function logSuite({ describe, it }: TestTools, name: string, options: LogSuiteOptions): void {
  refuseUnknown(options, ['open', 'again', 'seeds'], 'logSuite');
  const check: Check = (sentence, body) => it(sentence, () => withRig(options, body));
  describe(`${name} is a log store:`, () => {
    keepsValues(check);
    fences(check);
    trims(check);
    follows(check);
    ends(check);
    for (const seed of options.seeds ?? [1, 2, 3, 4, 5])
      check(`agrees with an array through any sequence of operations (seed ${seed})`, ({ one, other }) =>
        agreesWithArray([one, other], seed),
      );
  });
}

function keepsValues(check: Check): void {
  check('keeps values in their order, at positions from 1 without gaps', async ({ one, other }) => {
    assert.equal(await one.end(), 0);
    assert.deepEqual(await readAll(one), []);
    assert.equal(await one.append([bytes('a')]), 1);
    assert.equal(await one.append([bytes('b'), bytes(''), bytes('d')]), 4);
    for (const log of [one, other]) {
      assert.equal(await log.end(), 4);
      assert.deepEqual(await readAll(log), ['1 a', '2 b', '3 ', '4 d']);
      assert.deepEqual(await readAll(log, 2), ['3 ', '4 d']);
      assert.deepEqual(await readAll(log, 4), []);
    }
  });
  check('keeps the appends of one turn in their order', async ({ one }) => {
    const appends = Array.from({ length: 200 }, (_, n) => one.append([bytes(`${n}`)], { after: n }));
    assert.deepEqual(
      await Promise.all(appends),
      Array.from({ length: 200 }, (_, n) => n + 1),
    );
    assert.deepEqual(
      await readAll(one),
      Array.from({ length: 200 }, (_, n) => `${n + 1} ${n}`),
    );
  });
  check('keeps as many bytes in one append as it says, and refuses more', async ({ store, one }) => {
    const half = new Uint8Array(store.maxBytes / 2 - 4).fill(7);
    await one.append([half, half]);
    await assert.rejects(one.append([half, half, bytes('x')]), { name: 'LogError', code: 'too_large' });
    const [first, ...rest] = await entriesOf(one);
    assert.deepEqual([first?.value.length, first?.value.at(-1), rest.length], [half.length, 7, 1]);
  });
  check('keeps logs apart, whatever their names are', async ({ store }) => {
    const names = ['a', 'A', 'a.b', 'a.*', 'a.>', 'a b', 'ä/🙂', 'a\0b', 'x'.repeat(700), '..'];
    const logs = names.map((name) => store.open(name));
    await Promise.all(logs.map((log, n) => log.append([bytes(`${n}`)], { after: 0 })));
    for (const [n, log] of logs.entries()) assert.deepEqual(await readAll(log), [`1 ${n}`]);
    for (const name of ['', 'x'.repeat(701), 7 as never])
      assert.throws(() => store.open(name), { code: 'bad_options' });
  });
  check('removes a log, which begins anew, and no other one', async ({ store, one, other }) => {
    const neighbour = store.open('neighbour');
    await Promise.all([one.append([bytes('a'), bytes('b')]), neighbour.append([bytes('c')])]);
    await store.remove(one.name);
    await store.remove('never there');
    assert.deepEqual([await readAll(other), await readAll(neighbour)], [[], ['1 c']]);
    await assert.rejects(one.append([bytes('d')], { after: 2 }), { code: 'conflict' });
    assert.equal(await one.append([bytes('d')], { after: 0 }), 1);
  });
}

function fences(check: Check): void {
  check('refuses an append behind another position than the last, and keeps nothing of it', async ({ one, other }) => {
    await one.append([bytes('a'), bytes('b')], { after: 0 });
    for (const after of [0, 1, 3, 1_000])
      for (const log of [one, other])
        await assert.rejects(log.append([bytes('x'), bytes('y')], { after }), { name: 'LogError', code: 'conflict' });
    assert.deepEqual(await readAll(one), ['1 a', '2 b']);
    assert.equal(await other.append([bytes('c')], { after: 2 }), 3);
  });
  check('lets one of two writers append behind the same position', async ({ one, other }) => {
    for (let after = 0; after < 20; after += 1) {
      const both = [one, other].map((log, n) => log.append([bytes(`${n}`)], { after }));
      const [first, second] = await Promise.allSettled(both);
      const [winner, loser] = first?.status === 'fulfilled' ? [0, second] : [1, first];
      assert.equal(loser?.status === 'rejected' && (loser.reason as { code?: unknown }).code, 'conflict');
      assert.deepEqual(await readAll(one, after), [`${after + 1} ${winner}`]);
    }
  });
  check('fails the appends behind one that has failed, though their position fits by then', async ({ one, other }) => {
    await other.append([bytes('a')]);
    const large = new Uint8Array(600_000);
    const appends = [0, 1, 2].map((after) => one.append([large], { after }));
    for (const append of appends) await assert.rejects(append, { name: 'LogError', code: 'conflict' });
    assert.deepEqual(await readAll(other), ['1 a']);
  });
  check('takes every append of many writers that do not say a position', async ({ one, other }) => {
    const appends = Array.from({ length: 40 }, (_, n) => (n % 2 ? one : other).append([bytes(`${n}`)]));
    const positions = await Promise.all(appends);
    assert.equal(new Set(positions).size, 40);
    const found = await readAll(one);
    assert.deepEqual(
      found,
      Array.from({ length: 40 }, (_, at) => `${at + 1} ${positions.indexOf(at + 1)}`),
    );
  });
}

function trims(check: Check): void {
  check('forgets what was trimmed, and says so to readers that need it', async ({ one, other }) => {
    for (const text of ['a', 'b', 'c', 'd']) await one.append([bytes(text)]);
    await one.trim(2);
    for (const log of [one, other]) {
      assert.deepEqual(await readAll(log), ['3 c', '4 d']);
      assert.deepEqual(await readAll(log, 2), ['3 c', '4 d']);
      await assert.rejects(readAll(log, 1), { name: 'LogError', code: 'trimmed' });
    }
    await one.trim(0);
    assert.equal((await readAll(one)).length, 2);
  });
  check('keeps the newest entry and the positions, however much is trimmed', async ({ one, other }) => {
    await one.trim(5);
    for (const text of ['a', 'b', 'c']) await one.append([bytes(text)]);
    await other.trim(1_000);
    assert.deepEqual(await readAll(one), ['3 c']);
    await assert.rejects(other.append([bytes('x')], { after: 0 }), { code: 'conflict' });
    assert.equal(await other.append([bytes('d')], { after: 3 }), 4);
    assert.equal(await one.end(), 4);
  });
  check('refuses a reader that has read more than there is', async ({ one }) => {
    await one.append([bytes('a')]);
    await assert.rejects(readAll(one, 2), { name: 'LogError', code: 'conflict' });
    await assert.rejects(one.follow({ after: 2 })[Symbol.asyncIterator]().next(), { code: 'conflict' });
  });
}

function follows(check: Check): void {
  check('gives followers what is there, and then what comes', async ({ one, other }) => {
    await one.append([bytes('a'), bytes('b')]);
    const followers = [take(one, 5), take(other, 5), take(other, 4, 1)];
    await one.append([bytes('c')]);
    await new Promise((resolve) => setTimeout(resolve, 20)); // They may wait by now.
    await other.append([bytes('d')]);
    await one.append([bytes('e'), bytes('f')]);
    const all = ['1 a', '2 b', '3 c', '4 d', '5 e'];
    assert.deepEqual(await Promise.all(followers), [all, all, all.slice(1)]);
  });
  check('loses nothing to a follower while others write', async ({ one, other }) => {
    const following = take(other, 300);
    for (let n = 0; n < 100; n += 1) await one.append([bytes('a'), bytes('b'), bytes('c')]);
    assert.equal((await following).length, 300);
  });
  check('ends a follower that is cancelled, and one whose log is closed', async ({ store, one }) => {
    const controller = new AbortController();
    const log = store.open('closing');
    const cancelled = take(one, 1, 0, controller.signal);
    const closed = take(log, 1);
    controller.abort();
    await assert.rejects(cancelled, { name: 'LogError', code: 'cancelled' });
    await log.close();
    await assert.rejects(closed, { name: 'LogError', code: 'closed' });
    await assert.rejects(take(one, 1, 0, AbortSignal.abort()), { code: 'cancelled' });
    await assert.rejects(readAll(one, 0, AbortSignal.abort()), { code: 'cancelled' });
  });
}

function ends(check: Check): void {
  check('refuses options and values that are wrong', async ({ one }) => {
    const wrong = { code: 'bad_options' };
    for (const values of [[], 'text', undefined, ['text'], [new ArrayBuffer(1)]] as never[])
      await assert.rejects(one.append(values), wrong);
    for (const after of [-1, 0.5, '1', Number.NaN] as never[]) {
      await assert.rejects(one.append([bytes('a')], { after }), wrong);
      await assert.rejects(readAll(one, after), wrong);
      await assert.rejects(one.trim(after), wrong);
    }
    await assert.rejects(one.append([bytes('a')], { behind: 1 } as never), wrong);
    assert.equal(await one.end(), 0);
  });
  check('finishes what is under way when it is closed, and refuses everything afterwards', async ({ store, other }) => {
    const log = store.open(other.name);
    const appends = Array.from({ length: 10 }, (_, n) => log.append([bytes(`${n}`)]));
    await Promise.all([log.close(), log.close()]);
    assert.equal((await Promise.all(appends)).at(-1), 10);
    for (const call of [() => log.append([bytes('x')]), () => log.end(), () => log.trim(1), () => readAll(log)])
      await assert.rejects(call(), { name: 'LogError', code: 'closed' });
    assert.equal(await other.end(), 10);
    await store.close();
    await store.close();
    assert.throws(() => store.open('a'), { name: 'LogError', code: 'closed' });
    await assert.rejects(store.remove('a'), { name: 'LogError', code: 'closed' });
  });
}

async function withRig({ open, again }: LogSuiteOptions, body: (rig: Rig) => Promise<void>): Promise<void> {
  const store = await open();
  const second = await again?.(store);
  try {
    await body({ store, one: store.open('log/1'), other: (second ?? store).open('log/1') });
  } finally {
    await second?.close();
    await store.close();
  }
}

function bytes(text: string): Uint8Array {
  return Buffer.from(text);
}

async function entriesOf(log: Log, after?: number, signal?: AbortSignal): Promise<LogEntry[]> {
  const found: LogEntry[] = [];
  for await (const entry of log.read({ after, signal })) found.push(entry);
  return found;
}

/** Entries as `3 text`. */
async function readAll(log: Log, after?: number, signal?: AbortSignal): Promise<string[]> {
  return (await entriesOf(log, after, signal)).map(textOf);
}

/** Follows the log until it has seen `count` entries. */
async function take(log: Log, count: number, after?: number, signal?: AbortSignal): Promise<string[]> {
  const found: string[] = [];
  for await (const entry of log.follow({ after, signal })) if (found.push(textOf(entry)) === count) break;
  return found;
}

function textOf({ position, value }: LogEntry): string {
  return `${position} ${Buffer.from(value).toString()}`;
}
