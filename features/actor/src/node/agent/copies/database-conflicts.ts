// Keeps the copies of a service and ordinary nodes from using the same database. Copies place actors through their
// directory, and other nodes through their coordinators. Neither side knows the other's actors, so the side that comes
// second does not start.
import type { Clock } from '@muster/base';
import { ClusterError, pause, wallClock, within } from '@muster/base';
import { livenessOf, machineMark } from '@muster/base/os';
import type { Log, LogStore } from '@muster/log';
import { newestOf, withLog } from '../journal/whole-log.ts';
import type { DirectoryEntry } from './actor-directory.ts';
import { ActorDirectory, directoryLog } from './actor-directory.ts';

/** The newest entry of this log is the time of the last heartbeat of any node that is not a copy. */
const nodesLog = '/nodes';

/** Milliseconds between two heartbeats. */
export const heartbeatMs = 2_000;
/** An upper bound on the clock skew between machines. */
export const skewMs = 60_000;
/** The longest wait for a heartbeat, whatever the lease is. */
const maxWaitMs = 30_000;
const pollMs = 200;

/** Resolves with undefined if the database is unreachable, which must not prevent a start. */
export function unlessAway<T>(answer: Promise<T>, clock: Clock): Promise<T | undefined> {
  return within(answer, { ms: heartbeatMs, clock, holdsProcess: true }).catch(() => undefined);
}

export const parse = (value: Uint8Array): unknown => JSON.parse(Buffer.from(value).toString());

/** Writes the heartbeat of ordinary nodes; one node's entry serves for all. `seen`: the result of the last call. */
export function showNodes(store: LogStore, seen: number | undefined): Promise<number> {
  return withLog(store, nodesLog, async (log) => {
    const end = await log.end();
    if (seen !== undefined && end !== seen) return end;
    const position = await log.append([Buffer.from(String(Math.round(wallClock())))]);
    if (end > 0) await log.trim(end);
    return position;
  });
}

/** For a copy that starts. @throws ClusterError `bad_options` if ordinary nodes use the database */
export async function expectNoNodes(open: Promise<LogStore>, clock: Clock): Promise<void> {
  const newest = await unlessAway(
    open.then((store) => withLog(store, nodesLog, newestOf)),
    clock,
  );
  const ms = 3 * heartbeatMs;
  if (newest === undefined || wallClock() - Number(parse(newest.value)) > ms + skewMs) return;
  const isRenewed = async (log: Log): Promise<boolean> => (await log.end()) > newest.position;
  if (await withLog(await open, nodesLog, (log) => pollUntil(() => isRenewed(log), ms, clock)))
    throw conflictError('Nodes run actors on this database. Stop them first, or use connect() to reach them.');
}

/** For a node that starts. @throws ClusterError `bad_options` if a copy of a service uses the database */
export async function expectNoCopies(open: Promise<LogStore>, clock: Clock): Promise<void> {
  const read = async (): Promise<ActorDirectory> => withLog(await open, directoryLog, directoryOf);
  const listed = [...((await unlessAway(read(), clock))?.members.values() ?? [])];
  const isHere = (machine: string | undefined): boolean => machine !== undefined && machine === machineMark();
  const members = listed.filter(
    ({ at, ms, machine, pid }) => wallClock() - at <= ms + skewMs && !(isHere(machine) && livenessOf(pid) === 'ended'),
  );
  if (members.length === 0) return;
  const position = Math.max(...listed.map((member) => member.position));
  const isRenewed = async (): Promise<boolean> =>
    [...(await read()).members.values()].some((each) => each.position > position);
  const isRunning = members.some(({ at, ms, machine }) => isHere(machine) && wallClock() - at <= ms);
  if (isRunning || (await pollUntil(isRenewed, Math.max(...members.map(({ ms }) => ms)), clock)))
    throw conflictError(
      'A copy of a service runs with Cluster.start or Cluster.local on the database of --logs. Stop all copies first.',
    );
}

async function directoryOf(log: Log): Promise<ActorDirectory> {
  const directory = new ActorDirectory();
  for await (const { value, position } of log.read()) directory.apply(parse(value) as DirectoryEntry, position);
  return directory;
}

/** Polls `check` for up to `ms`. Returns whether it became true. */
export async function pollUntil(check: () => Promise<boolean>, ms: number, clock: Clock): Promise<boolean> {
  const until = clock.now() + Math.min(ms, maxWaitMs);
  while (clock.now() < until) {
    await pause(pollMs, { clock, holdsProcess: true });
    if (await unlessAway(check(), clock)) return true;
  }
  return false;
}

function conflictError(text: string): ClusterError {
  const why = 'Copies and nodes would each run their own actor of one name. Another service needs its own schema.';
  return new ClusterError('bad_options', `${text} ${why}`, { detail: 'logs' });
}
