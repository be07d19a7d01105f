import { ClusterError } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import * as batch from './index.ts';
import {
  balanced,
  BatchClient,
  BatchMeta,
  fromArrow,
  groupsOf,
  memoryCatalog,
  nodeUnits,
  toArrow,
  type Claim,
} from './index.ts';

const open = () => BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
const all = async (batches: BatchClient, ...names: string[]) => batches.get(await batches.list(names));

/** Lets a test make calls that the types forbid. */
type Loose<T> = { [Name in keyof T]: (...args: unknown[]) => unknown };
const loose = <T>(object: T) => object as Loose<T>;
const cluster = { actor: () => ({ call: () => Promise.resolve() }) };

it('Each call refuses arguments of a wrong kind with an error of its own, and changes nothing', async () => {
  const batches = await open();
  await batches.open({ rows: 100 });
  const meta = await batches.put({ n: [0, 1, 2], m: [0, 1, 2] });
  const other = await batches.put({ n: [0] }, { partition: 'other' });
  await (await batches.claim(['n'], 3, { task: 'done' }))?.ack();
  const held = (await batches.claim(['n'], 3, { task: 'open' })) as Claim;
  const [client, claim, keys, metas, exported] = [
    loose(batches),
    loose(held),
    loose(batches.keys()),
    loose(BatchMeta),
    loose(batch),
  ];
  const [promise, task, work] = [Promise.resolve(meta), 'new', () => undefined];
  const noOptions = [null, 5, 'main', [], promise, new Map()];
  const noCounts = [undefined, Number.NaN, 1.5, -1, 0, '2', 2n];
  const noNames = ['n', 5, [1], {}, null];
  const noRows = [0, 'main', [1.5], [-1], [Number.NaN], ['n'], promise, { row: [1] }];
  const withColumns = [
    { partition: 'main', columns: ['m'] },
    { partition: 'main', rows: meta.rows, columns: ['m'] },
  ];
  const cases: [call: (wrong: unknown) => unknown, wrong: unknown[]][] = [
    [(wrong) => loose(BatchClient).open(wrong), [undefined, ...noOptions, { catalog: undefined, storage: {} }]],
    [(wrong) => client.open(wrong), [undefined, ...noOptions, { schema: { z: 'string' }, removeAfter: [''] }]],
    [(wrong) => client.put(wrong), [undefined, ...noOptions, [[1], [2]], { n: 'abc' }]],
    [(wrong) => client.put({ n: [1] }, wrong), [...noOptions, meta, new Set([1])]],
    [(rows) => client.put({ n: [1] }, { rows }), noRows],
    [(wrong) => client.reserve(wrong), noCounts],
    [(wrong) => client.get(wrong), [undefined, ...noOptions, held, { ...meta, rows: [0.5, 3] }]],
    [(wrong) => client.get(meta, wrong), [...noOptions, { timeout: Number.NaN }]],
    [(wrong) => client.list(wrong), noNames],
    [(wrong) => client.clear(wrong), [...noRows, ...withColumns, {}]],
    [(wrong) => client.clear(meta, wrong), noNames],
    [(wrong) => client.reset('done', wrong), [...noRows, ...withColumns, null, { partition: 'main', row: [1] }]],
    [(wrong) => client.removePartition(wrong), [undefined, '', ...noNames.slice(1)]],
    [(wrong) => client.finish(wrong), ['', ...noNames.slice(1)]],
    [(wrong) => client.retry(wrong), [undefined, ...noNames]],
    [(wrong) => client.peek('done', wrong), noCounts],
    [(wrong) => client.settle(wrong), noNames],
    [(wrong) => client.claim(wrong, 1, { task }), [undefined, ...noNames]],
    [(wrong) => client.claim(['n'], wrong, { task }), noCounts],
    [(wrong) => client.claim(['n'], wrong, { task, step: 1 }), noCounts],
    [(wrong) => client.claim(['n'], 1, wrong), [...noOptions, { task, sampler: {} }, { task, step: Number.NaN }]],
    [(wrong) => client.stream(wrong, { task }), [undefined, ...noNames]],
    [(wrong) => client.stage(task, wrong, work), [undefined, ...noOptions, { reads: undefined }]],
    [(wrong) => client.checkpoint(wrong, 'name'), [undefined, ...noOptions]],
    [(wrong) => client.removeCheckpoint({ kind: 'memory' }, wrong), [undefined, 5, '']],
    [(wrong) => claim.put({ k: [1] }, wrong), [...noRows, null, other, { rows: other }]],
    [(wrong) => claim.ack(wrong), [...noRows, null, other]],
    [(wrong) => claim.release(wrong), [...noRows, null, other]],
    [(wrong) => claim.nack('bad', wrong), [...noRows, null, other]],
    [(wrong) => claim.nack(wrong), [1, [1], meta]],
    [(wrong) => claim.extend(wrong), noCounts],
    [(wrong) => keys.set(wrong, { n: 1 }), [undefined, null, { id: 1 }, promise]],
    [(wrong) => keys.set('key', wrong), [undefined, ...noOptions]],
    [(wrong) => keys.get('key', wrong), noNames],
    [(wrong) => keys.delete(wrong), [{ id: 1 }, promise]],
    [(wrong) => metas.count(wrong), [undefined, held, promise]],
    [(wrong) => metas.slice(meta, wrong), [Number.NaN, 'half']],
    [(wrong) => metas.select(meta, wrong), noNames],
    [(wrong) => metas.chunk(meta, wrong), noCounts],
    [(wrong) => metas.reorder(meta, wrong), [undefined, [0, 1, 1.5]]],
    [(wrong) => metas.concat(wrong), [undefined, meta, [meta, undefined]]],
    [(wrong) => metas.runs(wrong), noRows],
    [(wrong) => groupsOf('n', wrong as number), noCounts],
    [(wrong) => balanced(wrong as never), [undefined, ...noOptions, { by: 'n', groups: 'm' }]],
    [(wrong) => fromArrow(wrong as never), [undefined, ...noOptions]],
    [(wrong) => toArrow(wrong as never), [undefined, ...noOptions, { a: [1, 2], b: [1] }]],
    [(wrong) => nodeUnits({ cluster }, wrong as never), noNames],
    [(wrong) => nodeUnits({ cluster }, ['a', 'b'], wrong as never), [2, { copy: 2 }]],
    [(wrong) => client.checkpoints({ kind: 'spread', units: { a: { kind: 'memory' } }, copy: wrong }), [2]],
    [(wrong) => exported.registerStorage('mine', wrong), [undefined, {}]],
  ];
  const state = async () =>
    JSON.stringify(await batches.status(), (name, value: unknown) => (name === 'lag' ? 0 : value));
  const before = await state();
  const unrefused: string[] = [];
  for (const [call, wrongs] of cases)
    for (const [at, wrong] of wrongs.entries()) {
      const error = await (async () => void (await call(wrong)))().catch((thrown: unknown) => thrown);
      if (!/^bad_(request|options)$/.test((error as ClusterError | undefined)?.code ?? ''))
        unrefused.push(`${String(call)}, case ${at}: ${String(error)}`);
    }
  expect(unrefused).toEqual([]);
  expect(await state()).toBe(before);
  expect((await held.put({ k: [1, 2, 3] })).rows).toEqual([0, 3]);
});

it('A put stores the cells of the moment of its call, also with nulls, a declared type or a known token', async () => {
  const batches = await open();
  await batches.open({ schema: { x: 'Float64Array' } });
  const put = (token: string, x: number[], text: unknown[]) => {
    const putting = batches.put({ x, text }, { token });
    [x, text].forEach((list: unknown[]) => list.fill(0));
    return putting;
  };
  await put('one', [1.5], ['a']);
  await put('two', [2.5, 3.5], ['b', null]);
  await batches.clear([1, 2], ['text']);
  await put('two', [2.5, 3.5], ['b', null]);
  expect(await all(batches, 'x', 'text')).toEqual({ x: Float64Array.of(1.5, 2.5, 3.5), text: ['a', 'b', null] });
});

it('Keys, toArrow and a stage take cells before their caller reuses the array', async () => {
  const batches = await open();
  const [keys, vector, out] = [batches.keys('keys'), Float32Array.of(1), [0]];
  const [setting, table] = [keys.set('a', { vector }), toArrow({ vector })];
  vector.fill(9);
  await setting;
  expect([await keys.get('a'), fromArrow(await table)]).toEqual([
    { vector: Float32Array.of(1) },
    { vector: Float32Array.of(1) },
  ]);
  await batches.put({ x: [1, 2, 3, 4] });
  await batches.finish();
  await batches.stage('copy', { reads: ['x'], size: 1, concurrency: 4 }, ({ x }) => ({
    y: out.fill(x?.[0] as number),
  }));
  expect(await all(batches, 'y')).toEqual({ y: [1, 2, 3, 4] });
});

it('Lists of names and metas may change as soon as a call has them, and the catalog shares none with its caller', async () => {
  const batches = await open();
  const columns = { a: [1, 2], b: [3, 4] };
  const meta = await batches.put(columns, { token: 'once' });
  const lend = <T>(call: (names: string[]) => T): T => {
    const names = ['a'];
    const result = call(names);
    names[0] = 'b';
    return result;
  };
  const reading = batches.get(meta);
  (meta.rows as number[])[1] = 1;
  expect([await reading, (await batches.put(columns, { token: 'once' })).rows]).toEqual([columns, [0, 2]]);
  await batches.finish();
  const seen: unknown[] = [await batches.get(await lend((names) => batches.list(names)))];
  seen.push(await (await lend((names) => batches.claim(names, 2, { task: 'claim' })))?.get());
  for await (const part of lend((names) => batches.stream(names, { task: 'stream' }))) seen.push(part.columns);
  await lend((reads) => batches.stage('stage', { reads }, (cells) => void seen.push(cells)));
  expect(seen).toEqual(Array.from({ length: 4 }, () => ({ a: [1, 2] })));
  await lend((names) => batches.clear(undefined, names));
  expect(await all(batches, 'b')).toEqual({ b: [3, 4] });
});

it('BatchMeta.slice counts as slice of a list does', async () => {
  const batches = await open();
  const x = [0, 1, 2, 3, 4];
  const meta = await batches.put({ x });
  for (const [start, end] of [[0, 3.5], [3.5], [-2], [0, -1], [4, 2], [-9, 9]] as [number, number?][])
    expect(await batches.get(BatchMeta.slice(meta, start, end))).toEqual({ x: x.slice(start, end) });
});

it('A meta without rows has no say in the columns of a concat', async () => {
  const batches = await open();
  const empty = [await batches.list(), await batches.put({ v: new Int32Array(0) })];
  const full = await batches.put({ v: Float64Array.of(1.5) });
  for (const one of empty)
    for (const metas of [
      [one, full],
      [full, one],
    ])
      expect(await batches.get(BatchMeta.concat(metas))).toEqual({ v: Float64Array.of(1.5) });
});

it('A put of a new column takes no token away from its rows', async () => {
  const batches = await open();
  const first = () => batches.put({ x: [0, 1] }, { token: 'first' });
  await first();
  const rows = await batches.put({ x: [2, 3] });
  await expect(batches.put({ y: [7, 7] }, { rows, token: 'first' })).rejects.toThrow('other rows');
  await batches.put({ y: [7] }, { rows: [0], token: 'first' });
  await batches.clear([0]);
  expect((await first()).rows).toEqual([0, 2]);
  expect(await all(batches, 'x')).toEqual({ x: [1, 2, 3] });
});

it('A key that is read while it is deleted has its cells or is missing', async () => {
  const keys = (await open()).keys();
  for (let turns = 0; turns < 40; turns += 1) {
    await keys.set('a', { v: 1 });
    const deleting = keys.delete('a');
    for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
    expect([undefined, { v: 1 }]).toContainEqual(await keys.get('a'));
    await deleting;
  }
});

describe('If no message holds the places of all cells', () => {
  const codec = new ValueCodec({ limits: { items: 200 } });
  const scattered = async (): Promise<BatchClient> => {
    const inner = memoryCatalog();
    const call: typeof inner.call = async (handler, args, bounds) => {
      codec.pack(args);
      const answer = await inner.call(handler, args, bounds);
      codec.pack(answer);
      return answer;
    };
    const batches = await BatchClient.open({ catalog: { call }, storage: { kind: 'memory' } });
    for (let row = 0; row < 110; row += 1) await batches.put({ n: [row], group: ['same'] });
    return batches;
  };

  it('rows are listed and read all the same, also after some were replaced', async () => {
    const batches = await scattered();
    const all = await batches.list(['n']);
    await batches.put({ n: [-1] }, { rows: [109] });
    expect(await batches.get(all)).toEqual({ n: [...Array.from({ length: 109 }).keys(), -1] });
  });

  it('a sampler still gets a few rows', async () => {
    const claim = await (await scattered()).claim(['n', 'group'], 2, { task: 't', sampler: groupsOf('group', 2) });
    expect((await claim?.get())?.['n']).toEqual([0, 1]);
  });

  it('a call that names too many rows is refused, and not worth repeating', async () => {
    const everyOther = Array.from({ length: 110 }, (_, at) => 2 * at);
    await expect((await scattered()).clear(everyOther)).rejects.toMatchObject({
      code: 'bad_request',
      retryable: false,
    });
  });
});

it('A refusal shows the name or the number that does not fit', async () => {
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  await expect(batches.put({ a: [1], b: [1], c: [1], '': [1] })).rejects.toThrow('1 to 1,000; got ""');
  await expect(batches.keys().get('x'.repeat(997))).rejects.toThrow('a key has up to 996');
  await batches.keys().set('x'.repeat(996), { a: 1 });
  await batches.open({ schema: { vector: 'Float32Array[]' } });
  await expect(batches.put({ vector: [[0.5, 0.1]] })).rejects.toThrow('cannot hold 0.1');
});

it('Keys are listed in pieces if no message holds them all', async () => {
  const inner = memoryCatalog();
  const call: typeof inner.call = async (...args) => {
    const answers = (await inner.call(...args)) as unknown[];
    if (answers.some((answer) => Array.isArray(answer) && answer.length > 2))
      throw new ClusterError('not_serializable', 'Too large.');
    return answers;
  };
  const keys = (await BatchClient.open({ catalog: { call }, storage: { kind: 'memory' } })).keys();
  for (const key of 'abc') await keys.set(key, { v: 1 }, key);
  expect(Object.fromEntries(await keys.list())).toEqual({ a: 'a', b: 'b', c: 'c' });
});
