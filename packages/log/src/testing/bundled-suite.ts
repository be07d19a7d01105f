import assert from 'node:assert/strict';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { once } from 'node:events';
import { systemClock } from '@muster/base';
import type { Log, LogStore } from '../log.ts';
import type { LogSuiteOptions, TestTools } from './log-suite.ts';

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
      const follower = await followerBehind(log, 'ab');
      // Only a follower that listens gets this entry.
      await Promise.all([follower.next(), roundTrips(log).then(() => write(log, 'c'))]);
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
    check('lets a follower go on when what it has read is trimmed', async (log) => {
      const follower = await followerBehind(log, 'abc');
      await write(log, 'de');
      await log.trim(3);
      assert.equal((await follower.next()).value?.position, 4);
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

/**
 * Four followers need several timeouts together for a log, over a link of 2 MB/s to the server at `port`.
 * Each appends an `x` to another log meanwhile. Returns that log.
 */
export async function sharesSlowLink(port: number, open: (port: number) => Promise<LogStore>): Promise<string> {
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
    for (let n = 0; n < 25; n += 1) await fast.open('a').append([Buffer.alloc(100_000)]);
    const follow = async (): Promise<void> => {
      for await (const { position } of slow.open('a').follow()) {
        if (position === 2) await write(slow.open('b'), 'x');
        if (position === 25) return;
      }
    };
    await Promise.all([follow(), follow(), follow(), follow()]);
    return await textOf(fast.open('b'));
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
