import * as arrow from 'apache-arrow';
import { tableFromIPC, tableToIPC, type Table } from 'apache-arrow';
import { expect, it } from 'vitest';
import { BatchClient, BatchMeta, fromArrow, memoryCatalog, toArrow } from '../index.ts';

const client = () => BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
const typeIn = (table: unknown): string => String((table as Table).schema.fields[0]?.type);

/** Two rows of the column `v` in each. */
async function tablesOf(batches: BatchClient, how: string): Promise<Table[]> {
  await batches.finish();
  const parts = [];
  if (how === 'stream')
    for await (const { columns } of batches.stream(['v'], { task: 'export', size: 2, claimed: 6 })) parts.push(columns);
  else for (const meta of BatchMeta.chunk(await batches.list(['v']), 3)) parts.push(await batches.get(meta));
  return (await Promise.all(parts.map(toArrow))) as Table[];
}

const ints = (...items: number[]) => Int32Array.from(items);

it.each(
  ['get', 'stream'].flatMap(
    (how) =>
      [
        [how, 'Int32Array', 'Int32', [1, 2, 3, null, null, null]],
        [how, 'BigUint64Array', 'Uint64', [null, null, 1n, null, 2n, 3n]],
        [how, 'Int32Array[]', 'List<Int32>', [ints(1, 2), ints(3, 4), ints(5), [6, null], null, null]],
      ] as const,
  ),
)('The parts that %s gives of a column of %s all become %s, and can be joined', async (how, type, made, v) => {
  const batches = await client();
  await batches.open({ schema: { v: type } });
  await batches.put({ v });
  const tables = await tablesOf(batches, how);
  expect(tables.map(typeIn)).toEqual([made, made, made]);
  expect(fromArrow(tableFromIPC(tableToIPC(tables.reduce((all, table) => all.concat(table)))))).toEqual({ v });
});

it('Vectors are lists of a fixed size only if all of their column have one length', async () => {
  const batches = await client();
  const first = async () => toArrow(await batches.get(BatchMeta.slice(await batches.list(), 0, 1)));
  await batches.put({ v: [ints(1, 2)] });
  expect(typeIn(await first())).toBe('FixedSizeList[2]<Int32>');
  await batches.put({ v: [ints(3)] });
  expect(typeIn(await first())).toBe('List<Int32>');
});

it('Cells that a reader has changed are not rounded to the type of their column', async () => {
  const batches = await client();
  await batches.open({ schema: { v: 'Int32Array' } });
  const columns = await batches.get(await batches.put({ v: [1, null] }));
  (columns['v'] as unknown[])[0] = 1.5;
  expect(fromArrow(await toArrow(columns))).toEqual({ v: [1.5, null] });
});

it("Arrow's writer takes all parts of a dictionary", async () => {
  const [batches, v] = [await client(), ['a', 'b', 'c', 'a', 'd', 'e']];
  await batches.put(fromArrow(arrow.tableFromArrays({ v })));
  const parts = (await tablesOf(batches, 'stream')).flatMap((table) => table.batches);
  const written = arrow.RecordBatchStreamWriter.writeAll(parts).toUint8Array(true);
  expect(fromArrow(tableFromIPC(written))).toEqual({ v });
});

it('A table whose column has only nulls does not take the type from the other rows', async () => {
  const batches = await client();
  for (const v of [
    arrow.vectorFromArray([null], new arrow.Null()),
    arrow.vectorFromArray([1e12], new arrow.TimestampMillisecond()),
  ])
    await batches.put(fromArrow(tableFromIPC(tableToIPC(new arrow.Table({ v })))));
  expect(typeIn(await toArrow(await batches.get(await batches.list())))).toBe('Timestamp<MILLISECOND>');
});

it('A column of vectors takes plain lists, unless it would round them', async () => {
  const batches = await client();
  await batches.open({ schema: { v: 'Int32Array[]' } });
  expect(await batches.get(await batches.put({ v: [[1, 2], [], ints(3)] }))).toEqual({
    v: [ints(1, 2), ints(), ints(3)],
  });
  for (const cell of [[1.5], ['1'], Float64Array.of(1), 1])
    await expect(batches.put({ v: [cell] })).rejects.toMatchObject({ code: 'schema' });
});

it('The vectors of a put get the type of their column also through the meta that it returns', async () => {
  const batches = await client();
  const typeOfPut = async (columns: Record<string, Int32Array[]>) =>
    typeIn(await toArrow(await batches.get(await batches.put(columns))));
  await batches.open({ schema: { declared: 'Int32Array[]' } });
  expect(await typeOfPut({ declared: [ints(1, 2)] })).toBe('List<Int32>');
  expect(await typeOfPut({ v: [ints(1, 2)] })).toBe('FixedSizeList[2]<Int32>');
  expect(await typeOfPut({ v: [ints(3, 4)] })).toBe('FixedSizeList[2]<Int32>');
  expect(await typeOfPut({ v: [ints(5)] })).toBe('List<Int32>');
});
