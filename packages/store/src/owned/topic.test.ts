import { collect } from '@muster/rigs/collect';
import { describe, expect, it } from 'vitest';
import { oneServer } from '../../test/one-server.ts';
import { StoreError } from '../errors.ts';
import type { ServerConnector } from '../server/server-connector.ts';

const codeOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'none',
    ({ code }: { code: string }) => code,
  );

const ten = Array.from({ length: 10 }, (_, n) => n);

describe('a topic', () => {
  it.each([1, 2, 3])(
    'delivers ten values in order and then its end, in batches of %d, to all readers',
    async (batch) => {
      const { process } = oneServer();
      const [here, there] = [process(), process()];
      const topic = await here.owners.topic<number>({ batch });
      const early = collect(there.owners.follow<number>(topic.key));
      for (const n of ten) await topic.send(n);
      await topic.flush();
      await topic.close();
      expect(await early).toEqual(ten);
      expect(await collect(there.owners.follow(JSON.parse(JSON.stringify(topic.key)) as string))).toEqual(ten);
    },
  );

  it('delivers null like any other value', async () => {
    const { owners } = oneServer().process();
    const topic = await owners.topic<null | number>();
    for (const value of [null, 1, null]) await topic.send(value);
    await topic.close();
    expect(await collect(owners.follow(topic.key))).toEqual([null, 1, null]);
  });

  it('sends large values as references', async () => {
    const { process } = oneServer();
    const [here, there] = [process(), process()];
    const topic = await here.owners.topic();
    await topic.send(await here.store.put('large'));
    await topic.close();
    for await (const ref of there.owners.follow<{ get(): Promise<string> }>(topic.key))
      expect(await ref.get()).toBe('large');
  });

  it('sends a waiting batch when it is closed, and has one end, however often it is closed', async () => {
    const { process } = oneServer();
    const { owners } = process();
    const topic = await owners.topic<number>({ batch: 100 });
    const sent = ten.map((n) => topic.send(n));
    await Promise.all([topic.close(), topic.close(), topic.flush(), ...sent]);
    await expect(topic.send(11)).rejects.toMatchObject({ code: 'closed', key: topic.key });
    await topic.flush();
    expect(await collect(owners.follow(topic.key))).toEqual(ten);
  });

  it('keeps values for which there was no room, and sends them with the next ones', async () => {
    const { process } = oneServer();
    const { owners, store } = process();
    const topic = await owners.topic<string>();
    const rest = await store.put(new Uint8Array(1_040_000));
    await expect(topic.send('a'.repeat(10_000))).rejects.toMatchObject({ code: 'full' });
    await rest.drop();
    await topic.send('b');
    await topic.close();
    expect((await collect(owners.follow<string>(topic.key))).map(({ length }) => length)).toEqual([10_000, 1]);
  });

  it.each([1, 3])('skips values that cannot be sent, and sends all others, in batches of %d', async (batch) => {
    const { owners } = oneServer().process();
    const topic = await owners.topic<unknown>({ batch });
    const sent = [];
    for (const value of [1, { when: /x/ }, 2, 'x'.repeat(2 ** 20), 3, () => 4])
      sent.push(await codeOf(topic.send(value)));
    expect(sent).toEqual(['none', 'not_serializable', 'none', 'not_serializable', 'none', 'not_serializable']);
    await topic.close();
    expect(await collect(owners.follow(topic.key))).toEqual([1, 2, 3]);
  });

  it.each([1, 2, 10])('sends the state that an object has at each call, in batches of %d', async (batch) => {
    const { owners } = oneServer().process();
    const topic = await owners.topic<unknown>({ batch });
    const row = { n: 0, bytes: Buffer.alloc(10_000), list: [0] };
    const sent: Promise<void>[] = [];
    for (const n of ten) {
      row.n = row.list[0] = n;
      row.bytes.fill(n);
      sent.push(topic.send(row));
    }
    await Promise.all(sent);
    await topic.close();
    const read = await collect(owners.follow<typeof row>(topic.key));
    expect(read.map(({ n, bytes, list }) => [n, bytes[9_999], ...list])).toEqual(ten.map((n) => [n, n, n]));
  });

  it('splits a batch that is too large', async () => {
    const { owners } = oneServer(2 ** 22).process();
    const topic = await owners.topic<string>({ batch: 5 });
    const values = ['a', 'b', 'c'].map((letter) => letter.repeat(300_000));
    for (const value of values) await topic.send(value);
    await topic.send('d'.repeat(200_000));
    await topic.close();
    expect((await collect(owners.follow<string>(topic.key))).map((text) => text[0])).toEqual(['a', 'b', 'c', 'd']);
  });

  it('continues after a part or an end whose confirmation was lost', async () => {
    const { process } = oneServer();
    const { owners, store } = process();
    const connector = store.connector as ServerConnector;
    const set = connector.set.bind(connector);
    const loseNextAnswer = (): void => {
      connector.set = async (...call) => {
        connector.set = set;
        await set(...call);
        throw new StoreError('timeout');
      };
    };
    const topic = await owners.topic<number>();
    loseNextAnswer();
    await expect(topic.send(1)).rejects.toMatchObject({ code: 'timeout' });
    await topic.send(2);
    loseNextAnswer();
    await expect(topic.send(3)).rejects.toMatchObject({ code: 'timeout' });
    await topic.flush();
    loseNextAnswer();
    await expect(topic.close()).rejects.toMatchObject({ code: 'timeout' });
    await expect(topic.send(4)).rejects.toMatchObject({ code: 'closed' });
    await topic.close();
    expect(await collect(owners.follow(topic.key))).toEqual([1, 2, 3]);
  });

  it.each(['before it has read anything', 'while it waits for the next value'])(
    'releases a reader that leaves %s',
    async (when) => {
      const { owners } = oneServer().process();
      const topic = await owners.topic<number>();
      const followed = owners.follow<number>(topic.key);
      const next = when.startsWith('while') ? followed.next() : undefined;
      expect(await followed.return()).toEqual({ done: true, value: undefined });
      expect(await (next ?? followed.next())).toEqual({ done: true, value: undefined });
      await topic.close();
    },
  );

  it('rejects for a reader whose signal is aborted', async () => {
    const { owners } = oneServer().process();
    const topic = await owners.topic<number>();
    const controller = new AbortController();
    const next = codeOf(owners.follow<number>(topic.key, { signal: controller.signal }).next());
    controller.abort();
    expect(await next).toBe('cancelled');
    expect(await codeOf(owners.follow<number>(topic.key, { signal: controller.signal }).next())).toBe('cancelled');
    await topic.close();
  });

  it('waits as long as it is silent, or until the timeout of the reader', async () => {
    const { process, clock } = oneServer();
    const [here, there] = [process(), process()];
    const topic = await here.owners.topic<number>();
    const patient = there.owners.follow<number>(topic.key).next();
    const brief = there.owners.follow<number>(topic.key, { timeout: 50 }).next();
    const failure = codeOf(brief);
    await clock.pass(300_000);
    expect(await failure).toBe('timeout');
    await topic.send(7);
    expect(await patient).toEqual({ done: false, value: 7 });
    await topic.close();
  });

  it('is distinguished from an ended one when its sender dies, and leaves nothing behind', async () => {
    const { process, clock, objects } = oneServer();
    const [here, there] = [process(), process()];
    const topic = await here.owners.topic<number>({ ms: 3_000 });
    await topic.send(1);
    const values = there.owners.follow<number>(topic.key);
    expect((await values.next()).value).toBe(1);
    const failure = codeOf(values.next());
    here.die();
    await clock.pass(3_001);
    expect(await failure).toBe('evicted');
    expect(objects()).toBe(0);
  });

  it('drops the values that its only reader has read, and the others some time after its end', async () => {
    const { process, clock, objects } = oneServer();
    const { owners } = process();
    const topic = await owners.topic<number>({ ms: 3_000 });
    for (const n of ten) await topic.send(n);
    const values = owners.follow<number>(topic.key, { drop: true });
    for (const n of ten.slice(0, 5)) expect((await values.next()).value).toBe(n);
    // Just before a renewal: the time counts from the end.
    await clock.pass(900);
    await topic.close();
    await clock.pass(2_999);
    expect(objects()).toBe(7);
    await clock.pass(2);
    expect(objects()).toBe(0);
  });

  it.each([0, 1.5, Number.NaN])('rejects batches of %s', async (batch) => {
    await expect(oneServer().process().owners.topic({ batch })).rejects.toMatchObject({
      code: 'bad_options',
      detail: 'batch',
    });
  });
});

describe('a store that is closed', () => {
  it('ends at once, and its readers of topics and futures get the error closed', async () => {
    const { clock, process } = oneServer();
    const [sender, reader] = [process(), process()];
    const [topic, future] = [await sender.owners.topic(), await sender.owners.future()];
    const waits = [collect(reader.owners.follow(topic.key)), reader.store.get(future.ref.key)];
    const codes = Promise.all(waits.map((wait) => wait.catch(({ code }: StoreError) => code)));
    await clock.pass(10);
    await reader.store.close();
    expect(await codes).toEqual(['closed', 'closed']);
    await future.fulfil('for others');
    expect(await process().store.get(future.ref.key)).toBe('for others');
  });
});

describe('a topic with large values', () => {
  const of = (n: number, bytes: number) => ({ n, bytes: Buffer.alloc(bytes) });

  it.each([10, 100])('has sent all of them after a full batch or a flush, in batches of %d', async (batch) => {
    const { owners } = oneServer(2 ** 23).process();
    const topic = await owners.topic<{ n: number }>({ batch });
    for (const n of ten) await topic.send(of(n, 300_000));
    if (batch > ten.length) await topic.flush();
    const values = owners.follow<{ n: number }>(topic.key);
    for (const n of ten) expect((await values.next()).value?.n).toBe(n);
    await topic.close();
  });

  it.each([1, 3, 10])('fails only the send of one that is too large, in batches of %d', async (batch) => {
    const { owners } = oneServer(2 ** 23).process();
    const topic = await owners.topic<{ n: number }>({ batch });
    const sizes = [1, 2_000_000, 2 ** 20 - 500, 2 ** 20 - 20, 1];
    const sent = sizes.map((bytes, n) => codeOf(topic.send(of(n, bytes))));
    await topic.close();
    expect(await Promise.all(sent)).toEqual(['none', 'not_serializable', 'none', 'not_serializable', 'none']);
    expect((await collect(owners.follow<{ n: number }>(topic.key))).map(({ n }) => n)).toEqual([0, 2, 4]);
  });

  it('takes 510 levels, and fails the send of a deeper value with that limit', async () => {
    const { owners } = oneServer().process();
    const deep = (levels: number): unknown => (levels === 0 ? 1 : [deep(levels - 1)]);
    const topic = await owners.topic({ batch: 10 });
    await expect(topic.send(deep(511))).rejects.toThrow('A topic needs 2 of these levels');
    await topic.send(deep(510));
    await topic.close();
    expect(await collect(owners.follow(topic.key))).toEqual([deep(510)]);
  });
});

describe('a future that is rejected with an error', () => {
  it('gives its message to the readers', async () => {
    const { owners, store } = oneServer().process();
    const future = await owners.future();
    await future.reject(new Error('boom'));
    await expect(store.get(future.ref.key)).rejects.toThrow(/boom/);
  });
});
