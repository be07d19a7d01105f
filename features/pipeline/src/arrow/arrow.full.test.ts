import { readFileSync } from 'node:fs';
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
  expect(fromArrow(nanos(0n, 7n).slice(1))).toEqual({ when: [7n] });
  expect(() => fromArrow(nanos(0n, 0n).selectAt([0, 0]))).toThrow('has the name "when" twice');
  await expect(toArrow({ a: [{ b: 1 }, { b: 'x' }] })).rejects.toThrow(
    '"a.b", which has cells of the kinds number and',
  );
  await expect(toArrow({ id: [2n ** 64n] })).rejects.toThrow('"id", which has integers of more than 64 bits');
});

it('A table without rows is put without an error, and an empty selection keeps its types', async () => {
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  const table = arrow.tableFromArrays({ id: Int32Array.of(1), kind: ['a'] });
  expect(BatchMeta.count(await batches.put(fromArrow(table.slice(0, 0))))).toBe(0);
  const none = BatchMeta.slice(await batches.put(fromArrow(table)), 0, 0);
  expect(((await toArrow(await batches.get(none))) as Table).schema.fields.join()).toBe(
    'id: Int32,kind: Dictionary<Int32, Utf8>',
  );
});

const field = (name: string, type: arrow.DataType, nullable = true) => new arrow.Field(name, type, nullable);
const listed = (type: arrow.DataType, ...cells: unknown[]) => arrow.vectorFromArray([cells[0], null, ...cells], type);
const raw = (type: arrow.DataType, data: unknown) =>
  arrow.makeVector(arrow.makeData({ type, length: 4, nullCount: 1, nullBitmap: Uint8Array.of(0b1101), data } as never));
const times = (type: arrow.DataType, ...ticks: bigint[]) => raw(type, BigInt64Array.of(-1n, 0n, ...ticks));
const decimals = (scale: number, bits: number) =>
  raw(
    new arrow.Decimal(scale, 9, bits),
    Uint32Array.from(
      [1999n, 0n, -5n, 0n].flatMap((n) =>
        Array.from({ length: bits / 32 }, (_, at) => Number(BigInt.asUintN(32, n >> BigInt(32 * at)))),
      ),
    ),
  );
const entries = (key: arrow.DataType, value: arrow.DataType) =>
  field('entries', new arrow.Struct([field('key', key, false), field('value', value)]), false) as never;
const around = (type: arrow.DataType, child: arrow.Vector) =>
  arrow.makeVector(
    arrow.makeData({ type, length: 4, valueOffsets: Int32Array.of(0, 1, 1, 3, 4), child: child.data[0] } as never),
  );

const vectors: arrow.Vector[] = [
  listed(new arrow.Null(), null, null),
  listed(new arrow.Bool(), true, false),
  ...[arrow.Int8, arrow.Int16, arrow.Int32].map((Type) => listed(new Type(), -128, 127)),
  ...[arrow.Uint8, arrow.Uint16, arrow.Uint32].map((Type) => listed(new Type(), 0, 255)),
  listed(new arrow.Int64(), -(2n ** 63n), 1n),
  listed(new arrow.Uint64(), 2n ** 64n - 1n, 1n),
  ...[arrow.Float16, arrow.Float32, arrow.Float64].map((Type) => listed(new Type(), 0.5, -Infinity)),
  ...[arrow.Utf8, arrow.LargeUtf8, arrow.Utf8View].map((Type) =>
    listed(new Type(), '', 'longer than twelve bytes: ä🍎'),
  ),
  ...[arrow.Binary, arrow.LargeBinary, arrow.BinaryView].map((Type) =>
    listed(new Type(), Uint8Array.of(1), new Uint8Array(20)),
  ),
  listed(new arrow.FixedSizeBinary(2), Uint8Array.of(1, 2), Uint8Array.of(3, 4)),
  decimals(2, 128),
  decimals(-2, 256),
  raw(new arrow.DateDay(), Int32Array.of(-1, 0, 20_000, 2_932_896)),
  times(new arrow.DateMillisecond(), 86_400_000n, 0n),
  ...[arrow.TimeSecond, arrow.TimeMillisecond].map((Type) => listed(new Type(), 0, 86_399)),
  ...[arrow.TimeMicrosecond, arrow.TimeNanosecond].map((Type) => listed(new Type(), 0n, 86_399n)),
  times(new arrow.TimestampSecond('Europe/Berlin'), 1_700_000_000n, 2n ** 62n),
  times(new arrow.TimestampMillisecond(), 1_700_000_000_001n, 1n),
  times(new arrow.TimestampMicrosecond('UTC'), 1_700_000_000_123_457n, 253_402_300_799_999_999n),
  times(new arrow.TimestampNanosecond(), 1_700_000_000_123_456_789n, 1_700_000_000_123_456_000n),
  ...[arrow.DurationSecond, arrow.DurationNanosecond].map((Type) => listed(new Type(), -1n, 2n ** 62n)),
  raw(new arrow.IntervalYearMonth(), Int32Array.of(14, 0, -14, 3)),
  raw(new arrow.IntervalDayTime(), Int32Array.of(1, 2, 0, 0, -3, 4, 5, 6)),
  raw(
    new arrow.IntervalMonthDayNano(),
    Int32Array.from({ length: 16 }, (_, n) => n),
  ),
  listed(new arrow.List(item(new arrow.Int16())), [1, null], []),
  listed(new arrow.LargeList(item(new arrow.Utf8())), ['a'], []),
  around(new arrow.List(item(new arrow.Decimal(2, 9))), decimals(2, 128)),
  listed(new arrow.FixedSizeList(2, item(new arrow.Float32())), [1, 2], [3, 4]),
  listed(
    new arrow.Struct([field('a', new arrow.Int8()), field('b', new arrow.List(item(new arrow.Utf8())))]),
    { a: 1, b: ['x'] },
    { a: null, b: null },
  ),
  listed(
    new arrow.Map_(entries(new arrow.Int32(), new arrow.List(item(new arrow.Utf8())))),
    new Map([[1, ['a']]]),
    new Map(),
  ),
  listed(new arrow.Dictionary(new arrow.Utf8(), new arrow.Int8()), 'low', 'high'),
  listed(new arrow.Dictionary(new arrow.Int64(), new arrow.Uint32()), 5n, 7n),
];

/** What Arrow itself says that the cells are. Its times are rounded, so they are read as the integers that they are. */
function cellsIn(table: Table): string {
  const vector = table.getChildAt(0) as arrow.Vector;
  const chunks = vector.data.map((data) =>
    arrow.DataType.isTimestamp(data.type) ? data.clone(new arrow.Int64()) : data,
  );
  const text = (_: string, cell: unknown) =>
    typeof cell === 'bigint' || typeof cell === 'number' ? String(cell) : cell;
  return JSON.stringify(
    [...new arrow.Vector(chunks)].map((cell) => (ArrayBuffer.isView(cell) ? [...(cell as Uint8Array)] : cell)),
    text,
  );
}

it.each(vectors.map((vector) => [String(vector.type), vector] as const))(
  'The type %s comes out of a batch with the same type and values: with nulls, without, empty, sliced and in chunks',
  async (type, cells) => {
    const whole = throughFile(new arrow.Table({ cells }));
    const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
    for (const table of [whole.slice(2), whole, whole.slice(0, 0), whole.slice(1, 3), whole.slice(3).concat(whole)]) {
      const back = (await toArrow(await batches.get(await batches.put(fromArrow(table))))) as Table;
      expect([String(back.schema.fields[0]?.type), cellsIn(throughFile(back))]).toEqual([type, cellsIn(table)]);
    }
    const none = (await toArrow(await batches.get(BatchMeta.slice(await batches.list(), 0, 0)))) as Table;
    expect(String(none.schema.fields[0]?.type)).toBe(type);
  },
);

it('An ordered dictionary keeps its order, and a field its metadata, also in the parts of a stream', async () => {
  const type = new arrow.Dictionary(new arrow.Utf8(), new arrow.Int8(), null, true);
  const dictionary = arrow.vectorFromArray(['low', 'middle', 'high'], new arrow.Utf8());
  const level = arrow.makeVector(arrow.makeData({ type, length: 2, data: Int8Array.of(2, 0), dictionary }));
  const schema = new arrow.Schema([new arrow.Field('level', type, false, new Map([['unit', 'risk']]))]);
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  await batches.put(
    fromArrow(
      new arrow.Table(
        schema,
        new arrow.Table({ level }).batches.map(({ data }) => new arrow.RecordBatch(schema, data)),
      ),
    ),
  );
  await batches.finish();
  const seen = [];
  for await (const { columns } of batches.stream(['level'], { task: 'read', size: 1, claimed: 2 })) {
    const table = throughFile(await toArrow(columns));
    const [{ nullable, metadata }] = table.schema.fields as [arrow.Field];
    seen.push([
      table.getChildAt(0)?.get(0),
      [...(table.getChildAt(0)?.data[0]?.dictionary ?? [])].join(),
      nullable,
      metadata.get('unit'),
    ]);
  }
  expect(seen).toEqual(['high', 'low'].map((cell) => [cell, 'low,middle,high', false, 'risk']));
});

it('Cells that a reader has changed so that they no longer fit their Arrow type get another one', async () => {
  const { n } = fromArrow(new arrow.Table({ n: listed(new arrow.Int8(), 1) })) as { n: unknown[] };
  n[0] = 1_000.5;
  const table = (await toArrow({ n })) as Table;
  expect([String(table.schema.fields[0]?.type), ...(table.getChildAt(0) ?? [])]).toEqual(['Float64', 1_000.5, null, 1]);
});

it('A table that DuckDB wrote has the values of its query, and comes out of a batch with its types', async () => {
  const table = tableFromIPC(readFileSync(new URL('duckdb.arrow', import.meta.url)));
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  const columns = await batches.get(await batches.put(fromArrow(table)));
  expect(columns).toEqual({
    price: ['19.99', null],
    total: ['-12345678901234567890123', null],
    id: [2n ** 64n - 1n, null],
    day: [Date.parse('1969-12-31'), null],
    time: [1_500_000n, null],
    paid: [Date.parse('2024-02-29T11:00Z'), null],
    seen: [BigInt(Date.parse('2024-02-29T12:00Z')) * 1_000_000n + 1n, null],
    term: [Int32Array.of(14, 3, 0, 0), null],
    level: ['high', null],
    bytes: [Buffer.of(0, 255), null],
    vector: [Float32Array.of(0.5, -1), null],
    names: [['Zoë', null], null],
    lines: [[{ item: 'tea', price: '0.05' }], null],
    flags: [new Map([[7, true]]), null],
  });
  const back = throughFile(await toArrow(columns));
  expect(back.schema.fields.map(String)).toEqual(table.schema.fields.map(String));
  expect(fromArrow(back)).toEqual(fromArrow(table));
});
