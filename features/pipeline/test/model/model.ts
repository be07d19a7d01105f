// What docs/guides/build-a-pipeline.md promises, for one partition, as plain data: a checkpoint is a clone of it.

export type Cell = number | string | null;
export type Type = 'Float64Array' | 'string' | 'value';
export type Cells = Float64Array | Cell[];

interface Row {
  readonly cells: Map<string, Cell>;
  /** By task. Without an entry, the task has not seen the row. */
  readonly seen: Map<string, 'claimed' | 'done' | 'aside'>;
  readonly failures: Map<string, { readonly attempts: number; readonly reason: string }>;
  key?: string;
  tags?: unknown;
}

export interface Lease {
  readonly task: string;
  given: readonly number[];
  /** How often its task was reset before. */
  readonly resets: number;
  readonly step: string | undefined;
  readonly sharers: number;
  /** Ranks that still have to acknowledge. */
  ranks: number[];
  /** Ranks that have not asked for it. */
  absent: number[];
  rows: readonly number[];
  state: 'open' | 'ended' | 'expired';
}

/** The rows of a step: one lease for all ranks, or one for each. */
interface Draw {
  readonly leases: readonly Lease[];
  isGivenBack: boolean;
}

export interface Space {
  left: number;
}

export interface Table {
  options: { rows?: number | undefined; attempts?: number | undefined; removeAfter?: string[] | undefined };
  isFinished: boolean;
  /** Rows that a sampler has left when it ended, while its task has not taken them. */
  left: readonly number[];
  readonly rows: Map<number, Row>;
  readonly types: Map<string, Type>;
  readonly tasks: Set<string>;
  readonly tokens: Map<string, readonly number[]>;
  readonly steps: Map<string, Draw>;
  readonly resets: Map<string, number>;
  readonly leases: Lease[];
  readonly rooms: Set<Space>;
}

export const newTable = (): Table => ({
  options: {},
  isFinished: false,
  left: [],
  rows: new Map(),
  types: new Map(),
  tasks: new Set(),
  tokens: new Map(),
  steps: new Map(),
  resets: new Map(),
  leases: [],
  rooms: new Set(),
});

/** The columns of each task. */
export const reads = { one: ['a'], two: ['a', 'b'], three: ['group'] } as const;
export type Task = keyof typeof reads;

/** The reasons for which a call fails. It may name any of them. */
export const codes = (reasons: Record<string, boolean>): string[] => Object.keys(reasons).filter((c) => reasons[c]);

export function having(table: Table, columns: readonly string[]): number[] {
  return [...table.rows].filter(([, { cells }]) => columns.every((name) => cells.has(name))).map(([row]) => row);
}

export const ready = (table: Table, task: string): number[] =>
  having(table, reads[task as Task]).filter((row) => !table.rows.get(row)?.seen.has(task));

const inState = (table: Table, task: string, state: string): number[] =>
  [...table.rows].filter(([, { seen }]) => seen.get(task) === state).map(([row]) => row);

export function read(table: Table, rows: readonly number[], columns: readonly string[]): Record<string, Cells> {
  const columnOf = (name: string): Cells => {
    const cells = rows.map((row) => table.rows.get(row)?.cells.get(name) as Cell);
    const isTyped = table.types.get(name) === 'Float64Array' && !cells.includes(null);
    return isTyped ? Float64Array.from(cells as number[]) : cells;
  };
  return Object.fromEntries(columns.map((name) => [name, columnOf(name)]));
}

function typeOf(cells: Cells): Type {
  if (cells instanceof Float64Array) return 'Float64Array';
  return cells.every((cell) => typeof cell === 'string') ? 'string' : 'value';
}

export function fits(table: Table, columns: Record<string, Cells>): boolean {
  return Object.entries(columns).every(([name, cells]) => {
    const type = table.types.get(name) ?? 'value';
    const kind = type === 'string' ? 'string' : 'number';
    return type === 'value' || [...cells].every((cell) => cell === null || typeof cell === kind);
  });
}

/** Makes the rows that are not there. */
export function write(table: Table, rows: readonly number[], columns: Record<string, Cells>): void {
  for (const [at, number] of rows.entries()) {
    const row: Row = table.rows.get(number) ?? { cells: new Map(), seen: new Map(), failures: new Map() };
    table.rows.set(number, row);
    for (const [name, cells] of Object.entries(columns)) {
      if (!table.types.has(name)) table.types.set(name, typeOf(cells));
      row.cells.set(name, cells[at] as Cell);
    }
  }
}

const reserved = (table: Table): number => [...table.rooms].reduce((sum, { left }) => sum + left, 0);

export function againstNewRows(table: Table, count: number, room?: Space): string[] {
  const most = table.options.rows ?? Infinity;
  if (table.isFinished || count > most) return ['bad_request'];
  const hasRoom = room !== undefined && table.rooms.has(room) && room.left >= count;
  return codes({ timeout: !hasRoom && table.rows.size + reserved(table) + count > most });
}

export const againstCells = (table: Table, rows: readonly number[], columns: Record<string, Cells>): string[] =>
  codes({ schema: !fits(table, columns), gone: rows.some((row) => !table.rows.has(row)) });

/** A repeated put stores the cells that its rows lack: columns that the same rows lack, together. Returns why it fails, if it does. */
export function refill(table: Table, rows: readonly number[], columns: Record<string, Cells>): string[] {
  const parts = new Map<string, { readonly lacking: number[]; readonly cells: Record<string, Cells> }>();
  for (const [name, all] of Object.entries(columns)) {
    const lacks = (at: number): boolean => table.rows.get(rows[at] as number)?.cells.has(name) === false;
    const lacking = rows.filter((_, at) => lacks(at));
    if (all.length !== rows.length || lacking.length === 0) continue;
    const cells = { ...parts.get(lacking.join())?.cells, [name]: all.filter((_: unknown, at: number) => lacks(at)) };
    parts.set(lacking.join(), { lacking, cells });
  }
  for (const { lacking, cells } of parts.values()) {
    if (!fits(table, cells)) return ['schema'];
    write(table, lacking, cells);
  }
  return [];
}

export function clear(table: Table, rows: readonly number[] | undefined, column?: string): void {
  for (const row of rows ?? [...table.rows.keys()])
    if (column === undefined) table.rows.delete(row);
    else table.rows.get(row)?.cells.delete(column);
  if (column !== undefined) return;
  for (const [token, own] of table.tokens)
    if (!own.some((row) => table.rows.has(row)) && own.some((row) => rows?.includes(row) ?? true))
      table.tokens.delete(token);
}

/** Whether a task gets no more than what is ready. Both answers, if another task may be about to write what a row lacks. */
export function isOver(table: Table, task: string): boolean[] {
  if (!table.isFinished || inState(table, task, 'claimed').length > 0) return [false];
  const next = ready(table, task);
  const lacking = [...table.rows].filter(([row, { seen }]) => !seen.has(task) && !next.includes(row));
  if (lacking.some(([row, { seen }]) => ![...seen.values()].includes('aside') && !table.left.includes(row)))
    return [false];
  const inWork = [...table.tasks].flatMap((other) => [...ready(table, other), ...inState(table, other, 'claimed')]);
  return lacking.some(([row]) => inWork.includes(row) || table.left.includes(row)) ? [true, false] : [true];
}

export const attemptOf = (table: Table, task: string, row: number): number =>
  (table.rows.get(row)?.failures.get(task)?.attempts ?? 0) + 1;

export const isLast = (table: Table, task: string, row: number): boolean =>
  attemptOf(table, task, row) >= Math.max(2, table.options.attempts ?? 5);

/** The oldest rows. One that has failed has its last attempt alone. */
export function oldest(table: Table, task: string, count: number): number[] {
  const rows = ready(table, task).slice(0, count);
  const last = rows.findIndex((row) => isLast(table, task, row));
  return last === -1 ? rows : rows.slice(0, Math.max(1, last));
}

export function take(
  table: Table,
  task: string,
  rows: readonly number[],
  { step, ranks = [0] }: { readonly step?: string | undefined; readonly ranks?: number[] } = {},
): Lease {
  for (const row of rows) table.rows.get(row)?.seen.set(task, 'claimed');
  if (task === 'three') table.left = [];
  const [resets, absent] = [table.resets.get(task) ?? 0, step === undefined ? [] : ranks];
  const lease: Lease = { task, given: rows, rows, resets, step, ranks, absent, sharers: ranks.length, state: 'open' };
  table.leases.push(lease);
  return lease;
}

/** What was drawn for a rank. If rows were given back, only a rank that comes for the first time still gets it. */
export function shareOf(table: Table, step: string, rank: number): Lease | undefined {
  const draw = table.steps.get(step);
  const lease = draw?.leases[rank] ?? draw?.leases[0];
  return draw?.isGivenBack !== true || (lease?.absent.includes(rank) && lease.state !== 'expired') ? lease : undefined;
}

/** Whether a rank has missed the lease of a step, and shared rows of a later one wait for it. */
export function isBehind(table: Table, step: string, rank: number): boolean {
  const leases = table.steps.get(step)?.leases;
  const missed = leases?.[rank] ?? leases?.[0];
  if (missed?.state !== 'expired' || !missed.absent.includes(rank)) return false;
  return table.leases
    .slice(table.leases.indexOf(missed) + 1)
    .filter((lease) => table.steps.get(lease.step ?? '')?.leases.includes(lease))
    .some(({ state, sharers, absent }) => state === 'open' && sharers > 1 && absent.includes(rank));
}

/** Whether a claim comes too late to write rows that it no longer has. */
export function isOutdated(table: Table, lease: Lease, rows: readonly number[]): boolean {
  if (rows.every((row) => lease.rows.includes(row))) return false;
  if (lease.step === undefined) return lease.resets !== (table.resets.get(lease.task) ?? 0);
  const draw = table.steps.get(lease.step);
  return draw === undefined || draw.isGivenBack || !draw.leases.includes(lease);
}

export function done(table: Table, task: string, number: number): void {
  const row = table.rows.get(number);
  row?.seen.set(task, 'done');
  row?.failures.delete(task);
  if (table.options.removeAfter?.every((each) => row?.seen.get(each) === 'done')) table.rows.delete(number);
}

/** `suspects`: the rows of which any may be the bad one. */
export function fail(table: Table, task: string, number: number, { reason = 'other', suspects = 1 } = {}): void {
  const [row, attempts] = [table.rows.get(number), attemptOf(table, task, number)];
  row?.failures.set(task, { attempts, reason });
  if (attempts >= (table.options.attempts ?? 5) && (attempts > 1 || suspects === 1)) row?.seen.set(task, 'aside');
  else row?.seen.delete(task);
}

export type Ending = 'ack' | 'nack' | 'release' | 'expire';

export function end(table: Table, lease: Lease, how: Ending, some: readonly number[] = lease.rows): void {
  if (lease.state !== 'open') return;
  const suspects = lease.rows.filter((row) => table.rows.has(row)).length;
  const isUntried =
    how === 'expire' && lease.absent.length > 0 && lease.ranks.every((rank) => lease.absent.includes(rank));
  for (const row of lease.rows.filter((each) => some.includes(each)))
    if (how === 'ack') done(table, lease.task, row);
    else if (how === 'release' || isUntried) table.rows.get(row)?.seen.delete(lease.task);
    else fail(table, lease.task, row, how === 'nack' ? { reason: 'bad' } : { suspects });
  lease.rows = lease.rows.filter((row) => !some.includes(row));
  if (lease.rows.length === 0) lease.state = how === 'expire' ? 'expired' : 'ended';
  const draw = table.steps.get(lease.step ?? '');
  if (how !== 'ack' && draw?.leases.includes(lease) === true) draw.isGivenBack = true;
}

export function endLeases(table: Table): void {
  for (const lease of table.leases.splice(0)) end(table, lease, 'expire');
  table.rooms.clear();
}

export function reset(table: Table, task: string, rows: readonly number[] = [...table.rows.keys()]): void {
  for (const row of rows.map((each) => table.rows.get(each))) {
    if (row === undefined || row.seen.get(task) === 'claimed') continue;
    row.seen.delete(task);
    row.failures.delete(task);
  }
}

/** Before a `reset`, the steps with these rows that are half done are given back. */
export function endHalfDone(table: Table, task: string, rows: readonly number[] | undefined): void {
  for (const { leases } of [...table.steps.values()].filter((draw) => draw.leases[0]?.task === task)) {
    const given = leases.flatMap((lease) => lease.given);
    const isBegun =
      leases.some(({ ranks, sharers }) => sharers > 1 && ranks.length < sharers) ||
      given.some((row) => table.rows.get(row)?.seen.get(task) === 'done');
    if (isBegun && given.some((row) => rows?.includes(row) ?? true))
      for (const lease of leases) end(table, lease, 'release');
  }
}

/** After `clear` or `reset`, the steps that have ended and had those rows are drawn anew. */
export function forgetSteps(table: Table, rows: readonly number[] | undefined, only?: string): void {
  const awaitsEmpty = only === undefined && rows !== undefined;
  for (const [step, { leases, isGivenBack }] of table.steps) {
    const statesOf = ({ task, given }: Lease): unknown[] => given.map((row) => table.rows.get(row)?.seen.get(task));
    const isOpen = leases.some(
      (lease) =>
        lease.state === 'open' && (lease.given.length === 0 ? awaitsEmpty : statesOf(lease).includes('claimed')),
    );
    const isOwn = only === undefined || leases[0]?.task === only;
    const hasThem = isGivenBack
      ? leases.some(({ given }) => given.some((row) => rows?.includes(row)))
      : leases.flatMap(statesOf).includes(undefined);
    if (isOwn && ((hasThem && !isOpen) || (isGivenBack && rows === undefined))) table.steps.delete(step);
  }
}

export const setAside = (table: Table, task: string): { row: number }[] =>
  inState(table, task, 'aside').map((row) => ({ row, ...table.rows.get(row)?.failures.get(task) }));

export function status(table: Table): unknown {
  const of = (task: string): unknown => ({
    ready: ready(table, task).length,
    claimed: inState(table, task, 'claimed').length,
    done: inState(table, task, 'done').length,
    setAside: setAside(table, task),
  });
  const tasks = Object.fromEntries([...table.tasks].map((task) => [task, of(task)]));
  const { rows, isFinished, types } = table;
  return { rows: rows.size, writing: reserved(table), isFinished, types, tasks };
}
