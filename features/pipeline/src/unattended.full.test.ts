import { virtualClock } from '@muster/rexi/testing';
import { MemoryConnector } from '@muster/store';
import { expect, it } from 'vitest';
import { BatchClient, BatchMeta, groupsOf, memoryCatalog, type BlockStore, type CatalogHandle } from './index.ts';
import { connectorBlocks } from './storage/connector-blocks.ts';

async function lab() {
  const [clock, connector] = [virtualClock(), new MemoryConnector()];
  const [catalog, storage] = [memoryCatalog({ clock }), connectorBlocks(connector)];
  const open = (handle = catalog) => BatchClient.open({ catalog: handle, storage, clock });
  const batches = await open();
  const main = async () => (await batches.status()).partitions['main'];
  return { clock, connector, catalog, storage, open, batches, main };
}

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

it('A pipeline that puts, replaces, streams and clears again and again keeps its state and its storage small', async () => {
  const { clock, connector, catalog, batches } = await lab();
  await batches.open({ removeAfter: ['eat'], tokens: 8 });
  const parts = batches.stream(['n'], { task: 'eat', size: 128, prefetch: 0 })[Symbol.asyncIterator]();
  const sizesAfter = async (first: number, rounds: number) => {
    for (let round = first; round < first + rounds; round += 1) {
      await batches.put({ n: new Int32Array(128) }, { token: `page ${round}` });
      await parts.next();
      await batches.keys('keys').set('latest', { round });
      await batches.clear(await batches.put({ n: range(128) }, { partition: 'scratch', token: `try ${round}` }));
    }
    await clock.pass(31_000); // Clients sweep by themselves.
    const [state] = (await catalog.call('ask', [{ op: 'state', from: 0 }])) as [{ size: number }];
    return { state: state.size, objects: connector.count };
  };
  const [early, late] = [await sizesAfter(100, 40), await sizesAfter(140, 100)];
  expect(late.objects).toBe(early.objects);
  expect(late.state - early.state).toBeLessThan(100); // Less than a byte for each round.
  await parts.return();
});

/** A storage for checkpoints that awaits `before` at each write. */
function slowPlace(before: () => Promise<unknown>): BlockStore {
  const to = connectorBlocks(new MemoryConnector());
  return { ...to, putMany: (blocks) => before().then(() => to.putMany(blocks)) };
}

it('A slow checkpoint keeps the cells that are cleared meanwhile, and deletes them before the next one begins', async () => {
  const { clock, connector, batches } = await lab();
  await batches.put({ n: [1] });
  const slowly = () => batches.clear().then(() => clock.pass(200_000));
  const to = slowPlace(slowly);
  await batches.checkpoint({ ...to, getMany: (names) => slowly().then(() => to.getMany(names)) }, 'last');
  await clock.pass(31_000);
  expect(connector.count).toBe(1); // The mark.
  await batches.put({ n: [2] });
  await batches.checkpoint(
    slowPlace(() => batches.clear()),
    'last',
  );
  expect(connector.count).toBe(1);
});

it('A checkpoint of over a minute ends by deleting the cells that were cleared at its beginning', async () => {
  const { clock, connector, batches } = await lab();
  await batches.put({ n: [1] });
  const to = slowPlace(() => batches.clear().then(() => clock.pass(31_000)));
  await batches.checkpoint(to, 'last');
  expect(connector.count).toBe(1);
});

it('A checkpoint that never ends keeps cleared cells only for minutes', async () => {
  const { clock, connector, batches } = await lab();
  await batches.put({ n: [1] });
  await new Promise(
    (begun) =>
      void batches.checkpoint(
        slowPlace(() => new Promise(begun)),
        'last',
      ),
  );
  await batches.clear();
  await clock.pass(360_000);
  expect(connector.count).toBe(1);
});

it('A storage that throws when it deletes fails no call, and is swept later', async () => {
  const { clock, connector, catalog, storage } = await lab();
  const deleteMany = () => Promise.reject(new Error('Access is denied.'));
  const denied = await BatchClient.open({ catalog, storage: { ...storage, deleteMany } });
  await denied.clear(await denied.put({ n: [1] }));
  await clock.pass(91_000);
  expect(connector.count).toBe(1);
  await denied.close();
});

it('Just as many tokens of removed rows stay known as the option says', async () => {
  await using batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  const main = async () => (await batches.status()).partitions['main'];
  await batches.open({ removeAfter: ['eat'], tokens: 1_000 });
  const put = (n: number) => batches.put({ n: [n] }, { token: `${n}` });
  await Promise.all(range(1_001).map(put));
  await (await batches.claim(['n'], 1_001, { task: 'eat' }))?.ack();
  await put(1);
  expect((await main())?.rows).toBe(0);
  await put(0);
  expect((await main())?.rows).toBe(1);
});

it('A put that waits in a full partition holds up no put in another one with a limit', async () => {
  const { clock, batches, main } = await lab();
  for (const partition of ['main', 'other']) await batches.open({ rows: 1 }, partition);
  await batches.put({ n: [0] });
  const waiting = batches.put({ n: [1] });
  await clock.pass(100);
  await batches.put({ n: [2] }, { partition: 'other', timeout: 0 });
  expect((await main())?.made).toBe(1);
  await batches.clear();
  expect(await batches.get(await waiting)).toEqual({ n: [1] });
});

it('A stage keeps its rows while its function takes longer than the lease', async () => {
  const { clock, batches } = await lab();
  await batches.put({ n: [1] });
  await batches.finish();
  const staging = batches.stage('slow', { reads: ['n'], lease: 300 }, async () => {
    await new Promise<void>((resolve) => void clock.after(2_000, resolve));
    return { m: [2] };
  });
  for (const _ of range(25)) await clock.pass(100);
  expect(await staging).toEqual({ done: 1, dropped: 0, failed: 0 });
});

type Work = (numbers: number[]) => Promise<void>;
const consumers: Record<string, (batches: BatchClient, work: Work) => Promise<unknown>> = {
  stage: (batches, work) => batches.stage('t', { reads: ['n'], size: 8, lease: 300 }, ({ n }) => work(n as number[])),
  async stream(batches, work) {
    for await (const { columns } of batches.stream(['n'], { task: 't', backoff: 0, size: 8, lease: 300 }))
      await work(columns['n'] as number[]);
  },
  async 'stream with a sampler'(batches, work) {
    const options = { task: 't', backoff: 0, size: 8, lease: 300, sampler: groupsOf('n', 1) };
    for await (const { columns } of batches.stream(['n'], options)) await work(columns['n'] as number[]);
  },
};

it.each(Object.entries(consumers))('A row that kills the process of a %s costs that row', async (_, consume) => {
  const { clock, catalog, open, batches, main } = await lab();
  await batches.put({ n: range(20) });
  await batches.finish();
  const never = new Promise<never>(() => undefined);
  for (let life = 0; life < 10; life += 1) {
    let isDead = false;
    const call: CatalogHandle['call'] = (...args) => (isDead ? never : catalog.call(...args));
    void consume(await open({ call }), (numbers) => {
      isDead ||= numbers.includes(3);
      return isDead ? never : Promise.resolve();
    });
    for (const __ of range(10)) await clock.pass(100);
  }
  expect((await main())?.tasks['t']).toMatchObject({ done: 19, setAside: [{ row: 3, attempts: 5 }] });
});

const arrays = [Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array];
const samples = [
  ...[...arrays, Float32Array, Float64Array].map((Type) => Type.of(7)),
  ...[BigInt64Array, BigUint64Array].map((Type) => Type.of(7n)),
];

it.each<[string, unknown]>([
  ['string', 'seven'],
  ['value', { n: 7 }],
  ...samples.map((one): [string, unknown] => [one.constructor.name, one[0]]),
  ...samples.map((one): [string, unknown] => [
    `${one.constructor.name}[]`,
    one instanceof Uint8Array ? Buffer.from(one) : one,
  ]),
])('A column that is declared as %s takes nulls, and a put without rows', async (type, cell) => {
  const { batches, main } = await lab();
  await batches.open({ schema: { own: type as 'value' } });
  expect(BatchMeta.count(await batches.put({ own: [], undeclared: [] }))).toBe(0);
  expect(await main()).toMatchObject({ made: 0, columns: [{ name: 'own' }] });
  for (const own of [[null], [cell, null]]) await batches.put({ own });
  expect(await batches.get(await batches.list())).toEqual({ own: [null, cell, null] });
});
