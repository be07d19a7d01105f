// Turns the table of a queue into a snapshot and back, so that an activation need not replay the whole log.
import type { LoggedBytes, LoggedValues } from '@muster/actor/builtin';
import type { Carrier } from '@muster/base';
import { noted, type Fact, type KeptOptions, type Value } from './facts.ts';
import { isStored, kept, type Job, type JobHistory, type Kept } from './job.ts';
import { newerLog, type Table } from './table.ts';

type StoredHistory = Omit<JobHistory, 'result'> & { readonly result: Value | LoggedBytes | undefined };
type Join = LoggedValues['join'];

/** One job. `args` is the key of arguments that are stored elsewhere, or else their length in the piece's `bytes`. */
type Row = readonly [
  id: string,
  name: string,
  key: string | undefined,
  priority: number,
  addedAt: number,
  runAt: number,
  args: string | number,
  retrying: KeptOptions | undefined,
  unique: string | undefined,
  serial: number,
  history: StoredHistory | undefined,
  carrier?: Carrier | undefined,
];

/** Some jobs. Their arguments share one binary, since a million Buffers would take seconds and much memory. */
export interface Piece {
  readonly rows: readonly Row[];
  /** A list has the arguments of each job that has some here. */
  readonly bytes: Uint8Array | LoggedBytes | readonly Kept[];
}

export interface Snapshot {
  readonly version: 1;
  readonly serial: number;
  readonly fence: number;
  /** Everything but the jobs and the rate windows, as the facts that would lead to it. */
  readonly facts: readonly Fact[];
  readonly starts: readonly (readonly number[])[];
  readonly keyStarts: readonly (readonly [string, readonly number[]])[];
  readonly pieces: readonly Piece[];
  /** Only in an outline, which takes nothing out of the log: `Table.logged`. */
  readonly logged?: number;
}

const pieceBytes = 2 ** 20;

/** For a table that has all values in memory. */
const joinInMemory: Join = (parts) => Buffer.from((parts as readonly string[]).join(''), 'latin1');

export function snapshotOf(table: Table, join: Join = joinInMemory): Snapshot {
  const { serial, fence, starts, keyStarts } = table;
  return {
    version: 1,
    serial,
    fence,
    facts: [...factsOf(table)],
    starts: [...starts.times.values()],
    keyStarts: [...keyStarts.times],
    pieces: [...piecesOf(table, join)],
  };
}

function* factsOf(table: Table): Generator<Fact> {
  yield ['pause', table.isPaused];
  yield ['names', [...table.names]];
  yield ['inbox', table.inbox];
  for (const [runner, { node, holdMs }] of table.leases) yield ['lease', runner, node, holdMs];
  yield* table.reserved.values();
  for (const note of table.families.notes()) yield noted(note);
  for (const { until, since } of table.starts.holds.values()) yield noted(['hold', undefined, until, since]);
  for (const [key, { until, since }] of table.keyStarts.holds) yield noted(['hold', key, until, since]);
  for (const [sender, { serial, answer }] of table.senders) yield ['answered', sender, serial, answer];
  for (const [name, { form, last, ran }] of table.schedules) yield ['schedule', name, form, last, ran];
  for (const [name, spec] of table.specs) yield ['spec', name, spec];
  for (const key of table.loose) yield ['storing', key];
}

function* piecesOf(table: Table, join: Join): Generator<Piece> {
  const rows: Row[] = [];
  const parts: Kept[] = [];
  let bytes = 0;
  for (const list of table.lists)
    for (const job of list.values()) {
      rows.push(rowOf(job, join));
      if (!isStored(job.args)) parts.push(job.args);
      bytes += job.args.length;
      if (bytes < pieceBytes) continue;
      yield { rows: rows.splice(0), bytes: join(parts.splice(0)) };
      bytes = 0;
    }
  yield { rows, bytes: join(parts) };
}

function rowOf(
  { id, name, key, priority, addedAt, runAt, args, retrying, unique, serial, history, carrier }: Job,
  join: Join,
): Row {
  const valueOf = (value: Kept): Value => (isStored(value) ? (value as string) : join([value]));
  const stored = history && { ...history, result: history.result === undefined ? undefined : valueOf(history.result) };
  const row = [
    id,
    name,
    key,
    priority,
    addedAt,
    runAt,
    isStored(args) ? (args as string) : args.length,
    retrying,
    unique,
    serial,
    stored,
  ] as const;
  return carrier === undefined ? row : [...row, carrier];
}

/** Fills an empty table. @throws ClusterError `version_mismatch` */
export function restoreInto(table: Table, snapshot: Snapshot): void {
  if (snapshot.version !== 1) throw newerLog();
  for (const fact of snapshot.facts) table.apply(fact);
  for (const at of snapshot.starts.flat()) table.starts.add('', at);
  for (const [key, times] of snapshot.keyStarts) for (const at of times) table.keyStarts.add(key, at);
  for (const piece of snapshot.pieces) restorePiece(table, piece);
  const { serial, fence, logged } = snapshot;
  // An outline may have been written during a snapshot that was never finished.
  Object.assign(table, { serial, fence, logged: logged ?? 0, hasLeftovers: logged !== undefined });
}

/** Returns what takes the arguments of one job after the other out of a piece. */
function cutterOf(bytes: Piece['bytes']): (start: number, end: number) => Kept {
  if ('read' in bytes) return (start, end) => bytes.slice(start, end);
  if ('buffer' in bytes) {
    const source = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    return (start, end) => source.toString('latin1', start, end);
  }
  const parts = bytes.values();
  return () => parts.next().value as Kept;
}

function restorePiece(table: Table, { rows, bytes }: Piece): void {
  const cut = cutterOf(bytes);
  let at = 0;
  for (const [id, name, key, priority, addedAt, runAt, size, retrying, unique, serial, history, carrier] of rows) {
    const args = typeof size === 'string' ? size : cut(at, (at += size));
    const job = table.made(['add', id, name, key, priority, addedAt, runAt, '', retrying, unique, carrier], args);
    job.history = history && { ...history, result: history.result === undefined ? undefined : kept(history.result) };
    table.put(job, serial);
    if (history?.run === undefined) continue;
    table.leases.get(history.run.runner)?.jobs.set(history.run.fence, job);
    table.running += 1;
    if (history.run.gate === 'closed') table.closeGate(job);
  }
}
