import assert from 'node:assert/strict';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { once } from 'node:events';
import { systemClock } from '@muster/base';
import { RecordIds } from '../src/backend/record.ts';
import type { LogError } from '../src/errors.ts';
import type { Log, LogEntry, LogStore } from '../src/log.ts';
import type { LogSuiteOptions, TestTools } from '../src/testing/log-suite.ts';

/** What the bundled stores promise beyond `logSuite`, which stays as it is for the stores of users that have passed it. */
export function bundledSuite({ describe, it }: TestTools, name: string, { open }: LogSuiteOptions): void {
  const check = (sentence: string, body: (log: Log, store: LogStore) => Promise<void>): void =>
    it(sentence, async () => {
      const store = await open();
      await body(store.open('a'), store).finally(() => store.close());
    });
  describe(`${name}, like all bundled stores,`, () => {
    check('stores what a list and its buffer held when they were given', async (log) => {
      const buffer = Buffer.alloc(1);
      const appends = ['a', 'b', 'c'].map((text) => {
        const list = [buffer.fill(text), buffer];
        const append = log.append(list);
        list.length = 0;
        return append;
      });
      assert.deepEqual(await Promise.all(appends), [2, 4, 6]);
      assert.equal(await textOf(log), 'aabbcc');
    });
    check('lets a follower change the values that it gets', async (log) => {
      await write(log, 'a');
      for await (const { position, value } of log.follow()) {
        value.fill(0);
        if (position === 3) break;
        await write(log, 'b');
      }
      assert.equal(await textOf(log), 'abb');
    });
    for (const anew of ['x', 'xyz', 'vwxyz'])
      check(`fails a follower of 3 entries when its log is written anew with ${anew.length}`, async (log, store) => {
        const follower = await followerBehind(log, 'abc');
        await store.remove(log.name);
        await write(log, anew);
        await assert.rejects(follower.next(), { code: 'conflict' });
      });
    check('fails a follower whose log was written anew and trimmed up to its position', async (log, store) => {
      const follower = await followerBehind(log, 'abc');
      await store.remove(log.name);
      await write(log, 'vwxyz');
      await log.trim(3);
      await assert.rejects(follower.next(), { code: 'conflict' });
    });
    check('fails a follower that waits when its log is removed', async (log, store) => {
      const follower = await followerBehind(log, 'abc');
      const waits = assert.rejects(follower.next(), { code: 'conflict' });
      await roundTrips(log);
      await store.remove(log.name);
      await waits;
    });
    check('fails a follower that waits when its log is removed at a position', async (log, store) => {
      const follower = await followerBehind(log, 'abc');
      const waits = assert.rejects(follower.next(), { code: 'conflict' });
      await roundTrips(log);
      await store.open(log.name).fence?.()?.removeAt(3);
      await waits;
    });
    check('gives a reader nothing of a log that was written anew and trimmed meanwhile', async (log, store) => {
      for (let n = 0; n < 3; n += 1) await log.append([Buffer.alloc(100_000, 'a')]);
      const reader = log.read()[Symbol.asyncIterator]();
      await reader.next();
      await store.remove(log.name);
      await write(log, 'xyz');
      await log.trim(1);
      // A store may have fetched the old entry already.
      const next = await reader.next().then(
        ({ value }) => String((value as LogEntry).value.subarray(0, 1)),
        ({ code }: LogError) => code,
      );
      assert.match(next, /^(a|conflict)$/);
    });
    check(
      'fails a follower although another reader has come as far in the log that replaces its own',
      async (log, store) => {
        const follower = await followerBehind(log, 'ab');
        await store.remove(log.name);
        await write(log, 'wx');
        await textOf(log);
        await write(log, 'yz');
        await assert.rejects(follower.next(), { code: 'conflict' });
      },
    );
    check('lets a follower go on when what it has read is trimmed', async (log) => {
      const follower = await followerBehind(log, 'abc');
      await write(log, 'de');
      await log.trim(3);
      assert.equal((await follower.next()).value?.position, 4);
    });
    check('refuses a fenced writer whose log was written anew up to its position', async (log, store) => {
      const fence = log.fence?.();
      await write(log, 'abc');
      await store.remove('a');
      const anew = store.open('a');
      await write(anew, 'xyz');
      await assert.rejects(log.append([Buffer.from('d')], { after: 3 }), { code: 'conflict' });
      await assert.rejects(log.end(), { code: 'conflict' });
      await log.trim(2);
      await fence?.removeAt(3);
      assert.equal(await textOf(anew), 'xyz');
    });
    check(
      'lets a fenced writer trim nothing of a log that is written anew right after it has looked',
      async (log, store) => {
        log.fence?.();
        await write(log, 'abc');
        await store.remove('a');
        const anew = store.open('a');
        await write(anew, 'xyz');
        const hasMade = Reflect.get(RecordIds.prototype, 'hasMade');
        // As if it had looked a moment earlier.
        RecordIds.prototype.hasMade = () => true;
        await log.trim(2).finally(() => (RecordIds.prototype.hasMade = hasMade));
        assert.equal(await textOf(anew), 'xyz');
      },
    );
    check('removes a log at a position only if it ends there', async (log) => {
      const fence = log.fence?.();
      assert.equal(await fence?.newest(), undefined);
      await log.append([Buffer.from('a')], { after: 0 });
      await log.append([Buffer.from('b'), Buffer.from('c')], { after: 1 });
      await fence?.removeAt(1);
      assert.deepEqual(await fence?.newest(), { position: 3, value: Buffer.from('c') });
      await fence?.removeAt(3);
      assert.equal(await textOf(log), '');
    });
    check('lists the logs with a prefix, whatever their names are', async (_, store) => {
      const odd = ['*', '[a]', 'a.b c', '😀', '\ud800', '\ud801', '\ufffd', '\u0000', '__proto__', 'ä'.repeat(300)];
      const names = [...odd, ...Array.from({ length: 70 }, (_, n) => `${n}`)].map((name) => `k/${name}`);
      await Promise.all([...names, 'k/gone', 'other/a'].map((name) => write(store.open(name), 'a')));
      await store.remove('k/gone');
      await store.open('k/only read').end();
      assert.deepEqual((await store.list?.('k/'))?.sort(), names.sort());
    });
    check('ends a list with `closed` when the store closes meanwhile', async (log, store) => {
      await write(log, 'a');
      const ends = assert.rejects(async () => store.list?.(''), { code: 'closed' });
      await Promise.all([store.close(), ends]);
    });
    check('finishes a removal before it closes', async (log, store) => {
      await write(log, 'a');
      let isRemoved = false;
      const removal = store.remove(log.name).then(() => (isRemoved = true));
      await store.close();
      // Its promise may be a few steps behind.
      await new Promise<void>((resolve) => systemClock.soon(resolve));
      assert.ok(isRemoved);
      await removal;
    });
    check('leaves a whole log or none when it is removed during an append', async (_, store) => {
      for (let turns = 0; turns < 6; turns += 1) {
        const log = store.open(`log ${turns}`);
        await write(log, 'abc');
        const append = write(log, 'd');
        for (let n = 0; n < turns; n += 1) await new Promise<void>((resolve) => systemClock.soon(resolve));
        await Promise.all([store.remove(log.name), append]);
        await write(log, 'e');
        assert.match(`${await textOf(log)} ${await log.end()}`, /^(e 1|de 2)$/);
      }
    });
  });
}

type Open = (port: number) => Promise<LogStore>;

/**
 * Four followers need several timeouts together for a log, over a slow link.
 * Each appends an `x` to another log meanwhile. Returns that log.
 */
export function sharesSlowLink(port: number, open: Open): Promise<string> {
  return withSlowLink(port, open, async (fast, slow) => {
    for (let n = 0; n < 25; n += 1) await fast.open('a').append([Buffer.alloc(100_000)]);
    const follow = async (): Promise<void> => {
      for await (const { position } of slow.open('a').follow()) {
        if (position === 2) await write(slow.open('b'), 'x');
        if (position === 25) return;
      }
    };
    await Promise.all([follow(), follow(), follow(), follow()]);
    return textOf(fast.open('b'));
  });
}

/** Reads 300 logs of 10,000 bytes at once over a slow link, which takes several seconds. Returns the bytes that it got. */
export function readsManyOverSlowLink(port: number, open: Open): Promise<number> {
  return withSlowLink(port, open, async (fast, slow) => {
    const names = Array.from({ length: 300 }, (_, n) => `${n}`);
    await Promise.all(names.map((name) => fast.open(name).append([Buffer.alloc(10_000)])));
    return (await Promise.all(names.map((name) => textOf(slow.open(name))))).join('').length;
  });
}

/** Gives two stores on the server at `port`. The second gets its answers at 2 MB/s. */
async function withSlowLink<T>(
  port: number,
  open: Open,
  work: (fast: LogStore, slow: LogStore) => Promise<T>,
): Promise<T> {
  const sockets: Socket[] = [];
  let free = 0;
  const link = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => {}));
    near.pipe(far).on('data', (bytes: Buffer) => {
      free = Math.max(free, systemClock.now() - 5) + bytes.length / 2_000;
      far.pause();
      systemClock.after(Math.max(0, Math.round(free - systemClock.now())), () => (near.write(bytes), far.resume()));
    });
  });
  await once(link.listen(0, '127.0.0.1'), 'listening');
  const [fast, slow] = [await open(port), await open((link.address() as AddressInfo).port)];
  try {
    return await work(fast, slow);
  } finally {
    await Promise.all([fast.close(), slow.close()]);
    link.close();
    for (const socket of sockets) socket.destroy();
  }
}

/** An append for each letter. */
async function write(log: Log, letters: string): Promise<void> {
  for (const letter of letters) await log.append([Buffer.from(letter)]);
}

async function followerBehind(log: Log, letters: string): Promise<AsyncIterator<{ position: number }, undefined>> {
  await write(log, letters);
  const follower = log.follow()[Symbol.asyncIterator]();
  for (let n = 0; n < letters.length; n += 1) await follower.next();
  return follower;
}

/** Enough for a follower to have read all that there is. */
async function roundTrips(log: Log): Promise<void> {
  for (let n = 0; n < 10; n += 1) await log.end();
}

async function textOf(log: Log): Promise<string> {
  let text = '';
  for await (const { value } of log.read()) text += Buffer.from(value).toString();
  return text;
}
