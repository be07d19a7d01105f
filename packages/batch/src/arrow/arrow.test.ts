import * as arrow from 'apache-arrow';
import { tableFromIPC, tableToIPC, type Table } from 'apache-arrow';
import { expect, it } from 'vitest';
import { BatchClient, BatchMeta, fromArrow, memoryCatalog, toArrow } from '../index.ts';

it('Columns become an Arrow table and come back, also through its file format', async () => {
  const columns = {
    text: ['one', 'two', 'three'],
    score: Float64Array.of(1.5, 2.5, 3.5),
    count: Int32Array.of(1, 2, 3),
    vector: [1, 2, 3].map((n) => Float32Array.of(n, -n)),
    ragged: [[], [1], [2, 3]].map((each) => Int16Array.from(each)),
  };
  const table = tableFromIPC(tableToIPC((await toArrow(columns)) as Table));
  expect(table.numRows).toBe(3);
  expect(table.getChild('vector')?.get(1)?.toArray()).toEqual(Float32Array.of(2, -2));
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  const meta = await batches.put(fromArrow(table));
  expect(await batches.get(meta)).toEqual(columns);
});

const throughFile = (table: unknown): Table => tableFromIPC(tableToIPC(table as Table));
const item = (type: arrow.DataType) => new arrow.Field('item', type, true);

const awkward: Record<string, unknown[]> = {
  texts: ['a', null, ''],
  numbers: [null, 1.5, -0],
  switches: [true, null, false],
  signed: [-(2n ** 63n), null, 1n],
  unsigned: [2n ** 64n - 1n, 0n, null],
  nothing: [null, null, null],
  words: [['so', null], null, []],
  vectors: [Float32Array.of(1, 2), null, Float32Array.of(3, 4)],
  records: [{ role: 'user', tags: ['a'] }, null, { role: null, tags: null }],
  turns: [[{ role: 'user' }, null], [], [{ role: 'model' }]],
  maps: [new Map([['a', 1]]), null, new Map([['b', null]])],
};

it.each(Object.entries(awkward))('A column of %s keeps its values: whole, sliced and in chunks', async (_, cells) => {
  const table = throughFile(await toArrow({ cells }));
  const read = (some: Table): unknown[] => Array.from<unknown>(fromArrow(some)['cells'] ?? []);
  expect(read(table)).toEqual(cells);
  expect(read(table.slice(1, 3))).toEqual(cells.slice(1));
  expect(read(table.slice(0, 0))).toEqual([]);
  expect(read(table.slice(2).concat(table))).toEqual([cells[2], ...cells]);
});

it('Half floats come as their numbers, and decimals as exact texts', () => {
  const units = [1999n, -5n, 10n ** 30n].flatMap((n) => [0n, 32n, 64n, 96n].map((by) => BigInt.asUintN(32, n >> by)));
  const data = Uint32Array.from(units, Number);
  const price = arrow.makeVector(arrow.makeData({ type: new arrow.Decimal(2, 38), length: 3, data }));
  const half = arrow.vectorFromArray([0.5, -1.25, 2], new arrow.Float16());
  const lists = arrow.vectorFromArray([[0.5], [-1.25], [2]], new arrow.FixedSizeList(1, item(new arrow.Float16())));
  expect(fromArrow(throughFile(new arrow.Table({ price, half, lists })).slice(0, 3))).toEqual({
    price: ['19.99', '-0.05', `1${'0'.repeat(28)}.00`],
    half: Float32Array.of(0.5, -1.25, 2),
    lists: [0.5, -1.25, 2].map((n) => Float32Array.of(n)),
  });
});

it('What would change on its way is refused with the name of its column', async () => {
  const nanos = (...all: bigint[]) => {
    const data = arrow.makeData({ type: new arrow.TimestampNanosecond(), length: 2, data: BigInt64Array.from(all) });
    return new arrow.Table({ when: arrow.makeVector(data) });
  };
  expect(fromArrow(nanos(1_500_000n, 7n).slice(0, 1))).toEqual({ when: [1.5] });
  expect(() => fromArrow(nanos(0n, 7n).slice(1))).toThrow('"when" has times that are finer than microseconds');
  expect(() => fromArrow(nanos(0n, 0n).selectAt([0, 0]))).toThrow('has the name "when" twice');
  await expect(toArrow({ a: [{ b: 1 }, { b: 'x' }] })).rejects.toThrow(
    '"a.b", which has cells of the kinds number and',
  );
  await expect(toArrow({ id: [2n ** 64n] })).rejects.toThrow('"id", which has integers of more than 64 bits');
});

it('A table without rows is put without an error, and an empty selection keeps its texts and numbers', async () => {
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  const table = arrow.tableFromArrays({ id: Int32Array.of(1), kind: ['a'] });
  expect(BatchMeta.count(await batches.put(fromArrow(table.slice(0, 0))))).toBe(0);
  const none = BatchMeta.slice(await batches.put(fromArrow(table)), 0, 0);
  expect(((await toArrow(await batches.get(none))) as Table).schema.fields.join()).toBe('id: Int32,kind: Utf8');
});
