import { suiteFolder } from '@muster/rigs/cleanup';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { open as openLmdb } from 'lmdb';
import { LmdbConnection } from '@muster/backends/lmdb';
import { systemClock, type Clock } from '@muster/base';
import { packRecord } from '../backend/record.ts';
import type { Log, LogFence } from '../log.ts';
import { bundledSuite } from '../../test/bundled-suite.ts';
import { logSuite } from '../testing/index.ts';
import { packFrame } from './ahead-file.ts';
import { lmdbLogs } from './lmdb.ts';

const root = suiteFolder('logs-');
let places = 0;
const place = (): string => join(root, `${(places += 1)}`);

async function textsIn(log: Log): Promise<string[]> {
  const texts: string[] = [];
  for await (const { value } of log.read()) texts.push(String(value));
  return texts;
}

const long = 'x'.repeat(64);
/** UTF-8, or the keys of lmdb, would make one name of several. */
const similar = [
  ...['a', long].flatMap((start) =>
    ['', '\ud83c', '\ud83d', '\ufffd', '\0', '\0b', '\0\u0014'].map((end) => start + end),
  ),
  '\u0001'.repeat(32),
  '\u0004\u0001'.repeat(32),
];

const open = (): Promise<Awaited<ReturnType<typeof lmdbLogs>>> => lmdbLogs({ directory: place() });
logSuite({ describe, it }, 'lmdbLogs', { open, again: () => lmdbLogs({ directory: join(root, `${places}`) }) });

const openAlone = (): Promise<Awaited<ReturnType<typeof lmdbLogs>>> => lmdbLogs({ directory: place(), alone: true });
logSuite({ describe, it }, 'lmdbLogs of one process', { open: openAlone });
bundledSuite({ describe, it }, 'lmdbLogs', { open });
bundledSuite({ describe, it }, 'lmdbLogs of one process', { open: openAlone });

it.each([
  [true, true],
  [true, false],
  [false, true],
])('refuses a second store until the first is closed (alone: %s, then %s)', async (first, second) => {
  const directory = place();
  const store = await lmdbLogs({ directory, alone: first });
  await expect(lmdbLogs({ directory, alone: second })).rejects.toMatchObject({ code: 'bad_options' });
  await store.open('a').append([Buffer.from('x')]);
  await store.close();
  const next = await lmdbLogs({ directory, alone: second });
  expect(await textsIn(next.open('a'))).toEqual(['x']);
  await next.close();
});

it('keeps the entry of a log that is written anew while the old one is trimmed', async () => {
  const store = await open();
  const log = store.open('a');
  for (let n = 0; n < 2; n += 1) await log.append([Buffer.from('old')]);
  const spy = vi.spyOn(LmdbConnection.prototype, 'commit');
  spy.mockImplementationOnce(async function (this: LmdbConnection, change, write) {
    spy.mockRestore();
    await store.remove('a');
    await store.open('a').append([Buffer.from('new')]);
    return this.commit(change, write);
  });
  await log.trim(1);
  expect(await textsIn(log)).toEqual(['new']);
  await store.close();
});

it('names at once a log that another process has begun', async () => {
  const directory = place();
  const store = await lmdbLogs({ directory });
  const options = { path: join(directory, 'logs.mdb'), encoding: 'binary', useVersions: true, maxReaders: 4_096 };
  const program = `require('lmdb').open(${JSON.stringify(options)}).putSync(['end', 'a'], Buffer.of(), 1)`;
  expect(store.names()).toEqual([]);
  execFileSync(process.execPath, ['-e', program], { cwd: import.meta.dirname });
  expect(store.names()).toEqual(['a']);
  await store.close();
});

describe('A process that has its logs for itself', () => {
  /** What the disk has when the process is killed now. */
  const killed = (directory: string): string => {
    const copy = place();
    cpSync(directory, copy, { recursive: true });
    chmodSync(copy, 0o700); // Node 22 and 24 do not copy the mode of a directory.
    return copy;
  };
  const textsOf = async (directory: string, name: string): Promise<string[]> => {
    const store = await lmdbLogs({ directory, alone: true });
    const texts = await textsIn(store.open(name));
    await store.close();
    return texts;
  };

  it('finds every acknowledged entry after a crash, however often it crashes', async () => {
    let directory = place();
    const all: string[] = [];
    for (let life = 0; life < 4; life += 1) {
      const store = await lmdbLogs({ directory, alone: true });
      const log = store.open('a');
      for (let n = 0; n < 5; n += 1) {
        all.push(`${life} ${n}`);
        await log.append([Buffer.from(`${life} ${n}`)]);
        // The database gets what there is when somebody reads.
        if (n === life) await log.end();
      }
      directory = killed(directory);
      await store.close();
    }
    expect(await textsOf(directory, 'a')).toEqual(all);
    expect(await textsOf(directory, 'a')).toEqual(all);
  });

  it('leaves its entries to processes that share the directory after its crash, and overwrites none of theirs', async () => {
    const first = place();
    const store = await lmdbLogs({ directory: first, alone: true });
    await store.open('a').append([Buffer.from('alone')]);
    const directory = killed(first);
    await store.close();
    const share = async (text: string): Promise<void> => {
      const shared = await lmdbLogs({ directory });
      await shared.open('a').append([Buffer.from(text)]);
      await shared.close();
    };
    await share('one');
    await share('two');
    expect(await textsOf(directory, 'a')).toEqual(['alone', 'one', 'two']);
  });

  it('adds nothing to a database that was restored after its close, and refuses one that was restored after its crash', async () => {
    const directory = place();
    const live = async (text: string): Promise<string> => {
      const store = await lmdbLogs({ directory, alone: true });
      await store.open('a').append([Buffer.from(text)]);
      const crashed = killed(directory);
      await store.close();
      return crashed;
    };
    await live('one');
    const backup = readFileSync(join(directory, 'logs.mdb'));
    await live('two');
    const crashed = await live('three');
    for (const each of [directory, crashed]) writeFileSync(join(each, 'logs.mdb'), backup);
    expect(await textsOf(directory, 'a')).toEqual(['one']);
    await expect(textsOf(crashed, 'a')).rejects.toThrow(/ahead-1 .* "a" ends at 1, and they go on at 3.*restore/);
  });

  it('ignores an entry whose write has failed but reached the disk, if another has taken its position', async () => {
    const directory = place();
    await (await lmdbLogs({ directory })).close();
    const frameOf = (number: number, ...texts: string[]): Buffer =>
      packFrame({
        number,
        log: 'a',
        record: packRecord(
          Buffer.alloc(12, number),
          1,
          texts.map((text) => Buffer.from(text)),
        ),
      });
    writeFileSync(join(directory, 'ahead-1'), frameOf(1, 'failed', 'too'));
    writeFileSync(join(directory, 'ahead-2'), frameOf(2, 'acknowledged'));
    expect(await textsOf(directory, 'a')).toEqual(['acknowledged']);
  });

  it('ignores an entry that was not written to its end, and what an older life has left behind it', async () => {
    const directory = place();
    const store = await lmdbLogs({ directory, alone: true });
    const [a, b] = [store.open('a'), store.open('b')];
    for (const text of ['one', 'two', 'three']) await a.append([Buffer.from(text)]);
    const [short, torn] = [killed(directory), killed(directory)];
    const bytes = readFileSync(join(torn, 'ahead-1'));
    const cut = bytes.indexOf('three') + 4;
    truncateSync(join(short, 'ahead-1'), cut);
    // The file grows ahead of its entries, so a loss of power leaves zeros, of which only the checksum tells.
    writeFileSync(join(torn, 'ahead-1'), bytes.fill(0, cut));
    await a.end();
    await b.append([Buffer.from('b')]);
    await b.end();
    await b.append([Buffer.from('again')]); // Over the first entries of a.
    const later = killed(directory);
    await store.close();
    for (const each of [short, torn]) expect(await textsOf(each, 'a')).toEqual(['one', 'two']);
    expect(await textsOf(later, 'a')).toEqual(['one', 'two', 'three']);
    expect(await textsOf(later, 'b')).toEqual(['b', 'again']);
  });

  it('ignores a whole entry of a failed write that lies behind a newer one', async () => {
    const directory = place();
    await (await lmdbLogs({ directory })).close();
    const frameOf = (number: number, log: string, position: number): Buffer =>
      packFrame({ number, log, record: packRecord(Buffer.alloc(12, number), position, [Buffer.from('x')]) });
    // The write of 1 and 2 has failed, and 3 has taken the place of 1.
    writeFileSync(join(directory, 'ahead-1'), Buffer.concat([frameOf(3, 'b', 1), frameOf(2, 'a', 2)]));
    expect([await textsOf(directory, 'a'), await textsOf(directory, 'b')]).toEqual([[], ['x']]);
  });

  it('keeps similar names apart, also through a crash', async () => {
    const directory = place();
    const store = await lmdbLogs({ directory, alone: true });
    await Promise.all(similar.map((name, n) => store.open(name).append([Buffer.from(`${n}`)])));
    const copy = killed(directory);
    await store.close();
    const again = await lmdbLogs({ directory: copy, alone: true });
    for (const [n, name] of similar.entries()) {
      expect(again.names()).toEqual(similar.slice(n).toSorted());
      const log = again.open(name);
      expect(await textsIn(log)).toEqual([`${n}`]);
      await log.append([Buffer.from('last')], { after: 1 });
      await log.trim(1);
      expect(await textsIn(log)).toEqual(['last']);
      await again.remove(name);
      expect(await log.end()).toBe(0);
    }
    await again.close();
  });

  it('does not bring back a log that was removed', async () => {
    const directory = place();
    const store = await lmdbLogs({ directory, alone: true });
    await store.open('a').append([Buffer.from('a')]);
    await store.remove('a');
    const copy = killed(directory);
    await store.close();
    const again = await lmdbLogs({ directory: copy, alone: true });
    expect(again.names()).toEqual([]);
    await again.close();
  });
});

it('keeps the entries of a closed store, and knows which logs there are', async () => {
  const directory = place();
  const store = await lmdbLogs({ directory });
  for (const name of ['b', 'a\0b', 'a']) await store.open(name).append([Buffer.from(name)]);
  await store.remove('b');
  await store.close();
  const again = await lmdbLogs({ directory });
  expect(again.names()).toEqual(['a', 'a\0b']);
  expect(await again.open('a').append([Buffer.from('more')], { after: 1 })).toBe(2);
  await again.close();
});

it('keeps names that met no other under the keys of released versions', async () => {
  const directory = place();
  const names = ['a\ud83c', 'room-🍎', `${long}🍎`, `${long}\ufffd`, `${long}\0b`, `${long}\u0004b`];
  const store = await lmdbLogs({ directory });
  for (const name of names) await store.open(name).append([Buffer.from('a')]);
  await store.close();
  const database = openLmdb({ path: join(directory, 'logs.mdb'), encoding: 'binary', useVersions: true });
  expect(names.filter((name) => !database.doesExist(['log', name, 1]))).toEqual([]);
  await database.close();
});

it('reads only a few MiB of a log ahead of its reader', async () => {
  const store = await lmdbLogs({ directory: place(), fsync: false });
  const log = store.open('large');
  for (let n = 0; n < 12; n += 1) await log.append([Buffer.alloc(900_000)]);
  expect(await textsIn(log)).toHaveLength(12);
  const reading = log.read()[Symbol.asyncIterator]();
  await reading.next();
  // What it has read already, it still gives.
  await store.remove('large');
  for (const position of [2, 3, 4, 5]) expect((await reading.next()).value?.position).toBe(position);
  await expect(reading.next()).rejects.toMatchObject({ code: 'conflict' });
  await store.close();
});

it('An LMDB log is removed although a writer overtakes each listing of its records', async () => {
  const store = await lmdbLogs({ directory: place(), fsync: false });
  const log = store.open('busy');
  await log.append([Buffer.from('old')]);
  // As another process would, it appends between the listing and the commit.
  const { prototype } = LmdbConnection;
  const commit = Reflect.get(prototype, 'commit');
  let [isAppending, appends] = [false, 0];
  const spy = vi.spyOn(prototype, 'commit').mockImplementation(async function (this: LmdbConnection, ...args) {
    if (!isAppending && appends < 20) {
      [isAppending, appends] = [true, appends + 1];
      await log.append([Buffer.from('late')]);
      isAppending = false;
    }
    return commit.apply(this, args);
  });
  await store.remove('busy').finally(() => spy.mockRestore());
  expect(appends).toBe(2);
  await log.append([Buffer.from('new')], { after: 0 });
  expect(await textsIn(log)).toEqual(['new']);
  await store.close();
});

it.each([
  ['append', (log: Log) => log.append([Buffer.from('late')], { after: 2 }).catch(() => undefined)],
  ['trim', (log: Log) => log.trim(1)],
  ['removal', (_: Log, fence?: LogFence) => fence?.removeAt(2)],
])('The %s of a fenced writer spares a log that is written anew just before the commit', async (_, act) => {
  const store = await lmdbLogs({ directory: place(), fsync: false });
  const [old, anew] = [store.open('a'), store.open('a')];
  const fence = old.fence?.();
  for (const after of [0, 1]) await old.append([Buffer.from('old')], { after });
  const spy = vi.spyOn(LmdbConnection.prototype, 'commit');
  spy.mockImplementation(async function (this: LmdbConnection, ...args) {
    spy.mockRestore();
    await store.remove('a');
    for (const text of ['x', 'y']) await anew.append([Buffer.from(text)]);
    return this.commit(...args);
  });
  await act(old, fence);
  expect(await textsIn(anew)).toEqual(['x', 'y']);
  await store.close();
});

it.each([false, true])('neither writes nor reads after its directory was removed (alone: %s)', async (alone) => {
  const directory = place();
  const store = await lmdbLogs({ directory, alone });
  const log = store.open('a');
  await log.append([Buffer.from('1')]);
  const follower = log.follow()[Symbol.asyncIterator]();
  await follower.next();
  const waiting = follower.next();
  rmSync(directory, { recursive: true });
  const calls = [waiting, log.append([Buffer.from('2')]), log.end(), store.list?.(''), store.remove('a')];
  await Promise.all(calls.map((call) => expect(call).rejects.toThrow(/logs\.mdb was removed or replaced/)));
  await store.close();
});

it.each([
  ['logs.mdb-lock', false, ['1']],
  ['logs.mdb-lock', true, ['1']],
  ['logs.mdb', false, []],
])('neither writes nor opens again until it is closed, after %s was removed (alone: %s)', async (file, alone, kept) => {
  const directory = place();
  const store = await lmdbLogs({ directory, alone, fsync: false });
  const log = store.open('a');
  await log.append([Buffer.from('1')]);
  rmSync(join(directory, file));
  await expect(log.append([Buffer.from('2')])).rejects.toThrow(`${file} was removed or replaced`);
  await expect(lmdbLogs({ directory })).rejects.toThrow('close the stores of this process');
  await store.close();
  const later = await lmdbLogs({ directory, fsync: false });
  expect(await textsIn(later.open('a'))).toEqual(kept);
  await later.close();
});

it('lists all logs for a program without types that gives no prefix', async () => {
  const store = await lmdbLogs({ directory: place(), fsync: false });
  await store.open('a').append([Buffer.from('1')]);
  expect(await store.list?.(undefined as never)).toEqual(['a']);
  await store.close();
});

it('refuses to list logs by a prefix that is no text', async () => {
  const store = await lmdbLogs({ directory: place(), fsync: false });
  await expect(store.list?.({ prefix: 'a' } as never)).rejects.toMatchObject({ code: 'bad_options' });
  await store.close();
});

it('leaves the newest entries of its successor alone when it closes after its database was removed', async () => {
  const [directory, crashed] = [place(), place()];
  // The database must not get the entry by itself.
  const clock: Clock = { ...systemClock, after: (ms, run) => systemClock.after(ms * 1_000, run) };
  const options = { directory, alone: true, fsync: false, clock };
  const old = await lmdbLogs(options);
  for (const file of ['logs.mdb', 'logs.mdb-lock']) rmSync(join(directory, file));
  const successor = await lmdbLogs(options);
  await successor.open('a').append([Buffer.from('1')], { after: 0 });
  await old.close();
  execFileSync('cp', ['-a', directory, crashed]);
  await successor.close();
  const later = await lmdbLogs({ directory: crashed, fsync: false });
  expect(await textsIn(later.open('a'))).toEqual(['1']);
  await later.close();
});

it('lets no other process in beside its successor when it closes after its directory was replaced', async () => {
  const directory = place();
  const old = await lmdbLogs({ directory, alone: true, fsync: false });
  rmSync(directory, { recursive: true });
  const successor = await lmdbLogs({ directory, alone: true, fsync: false });
  await old.close();
  expect(readdirSync(directory)).toContain(`alone-${process.pid}`);
  await successor.close();
  expect(readdirSync(directory)).not.toContain(`alone-${process.pid}`);
});

it('fails a follower that has waited for long when its directory is moved away', async () => {
  const directory = place();
  let longWaits = 0;
  const after: Clock['after'] = (ms, run) => {
    if (ms === 30_000 && (longWaits += 1) === 2) renameSync(directory, place());
    return systemClock.after(1, run);
  };
  const writer = await lmdbLogs({ directory });
  await writer.open('a').append([Buffer.from('1')]);
  const store = await lmdbLogs({ directory, clock: { ...systemClock, after } });
  const follower = store.open('a').follow()[Symbol.asyncIterator]();
  await expect(follower.next().then(() => follower.next())).rejects.toThrow(/was removed or replaced/);
  await Promise.all([writer.close(), store.close()]);
});

it.each(['first', 'second'])(
  'refuses a second process before it opens the database, if the %s is alone',
  async (who) => {
    const directory = place();
    await (await lmdbLogs({ directory })).close();
    const program = `require('lmdb').open(process.argv[1]).get('a'); console.log('open'); process.stdin.resume();`;
    const first = spawn(process.execPath, ['-e', program, join(directory, 'logs.mdb')], { cwd: import.meta.dirname });
    const opened = vi.spyOn(LmdbConnection, 'open');
    onTestFinished(() => void first.kill());
    onTestFinished(() => opened.mockRestore());
    await once(first.stdout, 'data');
    if (who === 'first') writeFileSync(join(directory, `alone-${first.pid}`), '');
    const options = { directory, alone: who === 'second' };
    await expect(lmdbLogs(options)).rejects.toThrow(`of process ${first.pid}`);
    expect(opened).not.toHaveBeenCalled();
    first.kill('SIGKILL');
    await once(first, 'exit');
    await (await lmdbLogs(options)).close();
  },
);
