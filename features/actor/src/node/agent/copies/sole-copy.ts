/* oxlint-disable no-restricted-globals -- this shell says which processes run the copy */
// Keeps a second copy of a service from starting on a shared log store other than PostgreSQL, with a heartbeat in the
// store. Only PostgreSQL carries messages between copies, so each copy would run its own actor of the same name.
import type { Clock } from '@muster/base';
import { ClusterError, pause, wallClock } from '@muster/base';
import { livenessOf, machineMark } from '@muster/base/os';
import type { Log, LogStore } from '@muster/log';
import { newestOf, withLog } from '../journal/whole-log.ts';
import { pollUntil, parse, heartbeatMs, skewMs, unlessAway } from './database-conflicts.ts';

/** The newest entry of this log is the last heartbeat of any node of the copy. */
const heartbeatLog = '/sole-copy';

interface Heartbeat {
  readonly copy: string;
  readonly at: number;
  readonly machine: string | undefined;
  readonly service: number;
  readonly node: number;
}

/** Waits until the last copy has surely ended, and takes its place. @throws ClusterError `bad_options` if it still runs */
export async function expectSoleCopy(open: Promise<LogStore>, copy: string, clock: Clock): Promise<void> {
  const store = await unlessAway(open, clock);
  if (store === undefined) return;
  await withLog(store, heartbeatLog, async (log) => {
    const newest = await unlessAway(newestOf(log), clock);
    const isRenewed = async (): Promise<boolean> => {
      const next = await newestOf(log);
      return next !== undefined && next.position !== newest?.position && mayBeRival(next.value, copy);
    };
    const isRunning =
      newest !== undefined && mayBeRival(newest.value, copy) && (await pollUntil(isRenewed, 3 * heartbeatMs, clock));
    const signed = isRunning ? undefined : await unlessAway(writeHeartbeat(log, copy, newest?.position ?? 0), clock);
    // If the append has failed, another copy may have been faster.
    if (signed !== undefined || !(isRunning || (await unlessAway(isRenewed(), clock)))) return;
    const text =
      'Another copy of this service runs actors on this log store, and each would run its own actor of one name. Stop it first, or give all copies a PostgreSQL database as logs. Another service needs its own store or prefix.';
    throw new ClusterError('bad_options', text, { detail: 'logs' });
  });
}

/** Writes this copy's heartbeats until the signal aborts. */
export async function showSoleCopy(
  open: () => Promise<LogStore>,
  copy: string,
  waits: { clock: Clock; signal: AbortSignal },
): Promise<void> {
  const renew = async (log: Log): Promise<void> => {
    const position = await writeHeartbeat(log, copy, await log.end());
    if (position > 1) await log.trim(position - 1);
  };
  while (!waits.signal.aborted) {
    await open()
      .then((store) => withLog(store, heartbeatLog, renew))
      .catch(() => undefined); // The store reports its own outages, and another node's heartbeat serves too.
    await pause(heartbeatMs, waits);
  }
}

function writeHeartbeat(log: Log, copy: string, after: number): Promise<number> {
  const own: Heartbeat = {
    copy,
    at: Math.round(wallClock()),
    machine: machineMark(),
    service: process.ppid,
    node: process.pid,
  };
  return log.append([Buffer.from(JSON.stringify(own))], { after });
}

function mayBeRival(value: Uint8Array, own: string): boolean {
  const { copy, at, machine, service, node } = parse(value) as Heartbeat;
  if (copy === own || wallClock() - at > 3 * heartbeatMs + skewMs) return false;
  if (machine !== machineMark()) return true;
  return livenessOf(service) !== 'ended' && livenessOf(node) !== 'ended';
}
