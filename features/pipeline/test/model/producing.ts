// Steps that add, change, read and remove rows.
import { deepStrictEqual as same, ok } from 'node:assert';
import { BatchMeta } from '../../src/meta.ts';
import * as model from './model.ts';
import { lease, type Scene, type Step } from './world.ts';

/** A put or a room whose answer was lost keeps its room until its lease ends, so nobody can say when a partition is full. */
function calmIfLimited({ world, table }: Scene): void {
  if (table.options.rows !== undefined || table.rooms.size > 0) world.isRough = false;
}

export const open: Step = ({ world, batches, partition, table }) => {
  const options = {
    rows: world.pick(undefined, undefined, 4, 12),
    attempts: world.pick(undefined, 1, 2, 3),
    removeAfter: world.pick<string[] | undefined>(undefined, undefined, ['one'], ['one', 'three'], ['two', 'three']),
  };
  const [name, type] = [world.pick('a', 'b', 'c'), world.pick('Float64Array', 'Float64Array', 'string', 'value')];
  return async () => {
    world.say('open', options, name, type);
    const codes = model.codes({ schema: (table.types.get(name) ?? type) !== type });
    if (!(await world.expect(codes, batches.open({ ...options, schema: { [name]: type } }, partition)))) return;
    table.options = options;
    table.types.set(name, type);
  };
};

export const put: Step = (scene) => {
  const { world, site, batches, partition, table } = scene;
  const count = world.below(7);
  const group = Float64Array.from({ length: count }, () => world.below(3));
  const columns = { group, a: world.cells(count), ...(world.below(2) === 0 && { b: world.cells(count) }) };
  const token = world.pick(undefined, undefined, 'x', 'y', 'key:k');
  const { room, space } = world.pick(undefined, ...site.rooms.filter((one) => one.room.partition === partition)) ?? {};
  return async () => {
    calmIfLimited(scene);
    world.say('put', columns, { token, room: room?.id });
    const known = count === 0 ? [] : table.tokens.get(token ?? '');
    const codes = known
      ? model.refill(table, known, columns)
      : [...model.againstNewRows(table, count, space), ...model.againstCells(table, [], columns)];
    const got = await world.expect(codes, batches.put(columns, { partition, token, room, timeout: 0 }));
    if (got === undefined) return;
    const rows = BatchMeta.rows(got.value);
    world.say('  rows', rows);
    if (known) return same(rows, known);
    same(rows.length, count);
    ok(Math.min(...rows) > Math.max(...table.rows.keys()), 'new rows follow the others');
    model.write(table, rows, columns);
    if (token !== undefined) table.tokens.set(token, rows);
    if (space !== undefined && space.left >= count) space.left -= count;
    same(await batches.get(got.value), model.read(table, rows, Object.keys(columns)));
  };
};

export const putColumn: Step = ({ world, batches, partition, table }) => {
  const rows = world.some([...table.rows.keys(), ...(world.below(8) === 0 ? [9_999] : [])]);
  const name = world.pick('a', 'b', 'b', 'c');
  const columns = { [name]: world.cells(rows.length) };
  const token = world.pick(undefined, `${name} of ${rows.join()}`);
  return async () => {
    world.say('put', columns, { rows, token });
    const lacksAll = rows.every((row) => table.rows.get(row)?.cells.has(name) === false);
    const isIdle = rows.length === 0 || (!lacksAll && table.tokens.has(token ?? ''));
    const codes = isIdle ? model.refill(table, rows, columns) : model.againstCells(table, rows, columns);
    if (
      !(await world.expect(codes, batches.put(columns, { partition, rows: world.anyForm(partition, rows), token }))) ||
      isIdle
    )
      return;
    model.write(table, rows, columns);
    if (token !== undefined) table.tokens.set(token, rows);
  };
};

export const reserve: Step = ({ world, site, batches, partition, table }) => {
  const count = 1 + world.below(6);
  return async () => {
    world.isRough = false;
    world.say('reserve', count);
    const call = batches.reserve(count, { partition, lease, timeout: 0 });
    const got = await world.expect(model.againstNewRows(table, count), call);
    if (got === undefined) return;
    const space = { left: count };
    table.rooms.add(space);
    site.rooms.push({ room: got.value, space });
  };
};

export const releaseRoom: Step = ({ world, site }) => {
  const one = world.pick(...site.rooms);
  return async () => {
    if (site.rooms.length === 0) return;
    world.say('release room', one.room.id);
    await one.room.release();
    for (const { rooms } of Object.values(site.tables)) rooms.delete(one.space);
  };
};

export async function compareCells({ world, batches, partition, table }: Scene, columns?: string[]): Promise<void> {
  world.say('list and get', columns);
  const meta = await batches.list(columns, { partition });
  const all = columns ?? [...table.types.keys()];
  const rows = model.having(table, all);
  same(BatchMeta.rows(meta), rows);
  const cells = await batches.get(meta);
  same(cells, model.read(table, rows, all));
  // What a reader gets is its own.
  for (const column of Object.values(cells)) (column as number[]).fill(-1);
}

export const list: Step = (scene) => {
  const columns = scene.world.pick<string[] | undefined>(undefined, ['a'], ['b', 'a'], ['c'], ['group', 'b']);
  return () => compareCells(scene, columns);
};

export const clear: Step = ({ world, batches, partition, table }) => {
  const rows = partition === 'main' && world.below(6) === 0 ? undefined : world.some(table.rows.keys());
  const column = world.pick(undefined, undefined, 'a', 'b');
  return async () => {
    world.say('clear', rows, column);
    const forms = rows ? [{ partition, rows: BatchMeta.runs(rows) }, world.metaOf(partition, rows)] : [];
    await batches.clear(
      world.pick<Parameters<typeof batches.clear>[0]>(...forms, ...(partition === 'main' ? [rows] : [])),
      column && [column],
    );
    model.clear(table, rows, column);
    if (column === undefined) model.forgetSteps(table, rows);
  };
};

export const finish: Step =
  ({ world, batches, partition, table }) =>
  async () => {
    world.say('finish');
    await batches.finish(partition);
    table.isFinished = true;
    table.rooms.clear();
  };

export const removePartition: Step =
  ({ world, site, batches, partition }) =>
  async () => {
    world.say('removePartition');
    await batches.removePartition(partition);
    for (const each of site.tables[partition].leases) if (each.state === 'open') each.state = 'expired';
    site.tables[partition].rows.clear();
    site.tables[partition] = model.newTable();
    same((await batches.status()).partitions[partition], undefined);
  };

export const keys: Step = (scene) => {
  const { world, batches, partition, table } = scene;
  const [key, name, tags] = [world.pick('k', 'l'), world.pick('a', 'b'), world.pick(undefined, { n: world.below(9) })];
  const [cell = null] = world.cells(1);
  const isDelete = world.below(4) === 0;
  const rows = batches.keys(partition);
  const find = (): number | undefined => [...table.rows].find(([, row]) => row.key === key)?.[0];
  const set = async (): Promise<void> => {
    const [known, columns] = [find(), { [name]: [cell] }];
    const codes = known === undefined ? model.againstNewRows(table, 1) : [];
    if (codes.includes('timeout')) return; // It has no timeout.
    codes.push(...model.againstCells(table, [], columns));
    if (!(await world.expect(codes, rows.set(key, { [name]: cell }, tags)))) return;
    const row = known ?? ((await batches.status()).partitions[partition]?.made ?? 0) - 1;
    model.write(table, [row], columns);
    Object.assign(table.rows.get(row) ?? {}, { key }, tags && { tags });
  };
  return async () => {
    calmIfLimited(scene);
    world.say(isDelete ? 'keys: delete' : 'keys: set', key, { [name]: cell }, tags);
    if (isDelete) {
      await rows.delete(key);
      table.rows.delete(find() ?? -1);
    } else await set();
    const cells = table.rows.get(find() ?? -1)?.cells;
    same(await rows.get(key), cells && Object.fromEntries(cells));
    if (cells?.has(name) === true) same(await rows.get(key, [name]), { [name]: cells.get(name) });
    const all = [...table.rows.values()].filter((row) => row.key !== undefined);
    same(await rows.list(), new Map(all.map((row) => [row.key, row.tags])));
  };
};
