// The simulation's invariants about clean-up: jobs and guardians end within their time limits, and nothing is left. `K`
// is the protocol constant `kill`.
import { surelyDeadAfter } from '@muster/rexi';
import { calmBefore, slack } from './bounds.ts';
import type { HistoryEvent } from '../history/history.ts';
import { drift } from '../simulation/drift.ts';
import type { HistoryIndex, JobStory } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Time in ms until a guardian has exited after its coordinator, if it reaches every node. */
const leaves = 2_000;

/** Time in ms until the end of a process is seen. Another one may seem to start before that. */
const seen = 100;

/** No job outlives its coordinator and its guardian by more than one lease and K. This is Muster's main promise. */
export function noOrphans(historyIndex: HistoryIndex): Finding[] {
  const { lease, kill } = historyIndex.constants;
  return [...historyIndex.jobs.values()].flatMap((job) => {
    const orphaned = historyIndex.orphaned(job.incarnation);
    if (orphaned === undefined) return [];
    return late(
      historyIndex,
      job,
      historyIndex.withStops(job.node, orphaned, lease * (1 + drift) + kill + slack),
      'was orphaned',
    );
  });
}

/** If only a coordinator's process is killed, its guardian ends its jobs within a second. */
export function orphansEndAtOnce(historyIndex: HistoryIndex): Finding[] {
  return [...historyIndex.jobs.values()].flatMap((job) => {
    const died = historyIndex.silent.get(job.incarnation);
    if (died === undefined || (job.over ?? Infinity) < died) return [];
    const around = [...historyIndex.coordinatorOf(job.incarnation), job.node, `net ${job.node}`, `x ${job.node}`];
    const others = historyIndex.hitting(around, died - calmBefore, died + 1_000);
    const killed =
      others.every(({ kind, hits }) => /^kill-(coordinator|rival)$/.test(kind) && hits.length === 1) &&
      others.length === 1;
    return killed ? late(historyIndex, job, died + 1_000, 'lost its coordinator') : [];
  });
}

/** If only a coordinator and its guardian are killed together, their kernel closes the links, and the nodes end the jobs soon. */
export function containersEndSoon(historyIndex: HistoryIndex): Finding[] {
  const { closedGrace, kill } = historyIndex.constants;
  return [...historyIndex.jobs.values()].flatMap((job) => {
    const died = historyIndex.silent.get(job.incarnation);
    if (died === undefined || (job.over ?? Infinity) < died) return [];
    const limit = died + closedGrace * (1 + drift) + kill + slack;
    const around = [...historyIndex.coordinatorOf(job.incarnation), job.node, `net ${job.node}`, `x ${job.node}`];
    const kinds = historyIndex.hitting(around, died - calmBefore, limit).map(({ kind }) => kind);
    return kinds.join() === 'kill-container' ? late(historyIndex, job, limit, 'lost its container') : [];
  });
}

/**
 * Invariant: if a living coordinator has given up a session, no job of it is left after its bound, even if the node has never
 * read a kill.
 */
export function downEnds(historyIndex: HistoryIndex): Finding[] {
  const bound = surelyDeadAfter(historyIndex.constants);
  return downs(historyIndex).flatMap(([ref, event]) => {
    const job = historyIndex.jobs.get(ref);
    if (job === undefined) return [];
    const at = Math.max(msOf(event), givenUp(historyIndex, event.incarnation, event.node, msOf(event)));
    return late(historyIndex, job, historyIndex.withStops(job.node, at, bound * (1 + drift) + slack), 'was down');
  });
}

/** All references that got `down`, or were cast in a session that was given up. */
function downs(historyIndex: HistoryIndex): (readonly [ref: string, event: HistoryEvent])[] {
  const key = ({ incarnation, node, session }: HistoryEvent): string => `${incarnation} ${node} ${session}`;
  const lost = historyIndex.named('session-down');
  const cast = historyIndex.named('cast').flatMap((event) => {
    // Session numbers start again after a restart of the node.
    const down = lost.find((one) => key(one) === key(event) && msOf(one) >= msOf(event));
    return down === undefined ? [] : (event.refs ?? []).map((ref) => [ref, down] as const);
  });
  const told = historyIndex.named('ended').filter((event) => event['how'] === 'down');
  return [...new Map([...cast, ...told.map((event) => [event.ref ?? '', event] as const)])];
}

/** When the guardian has stopped to renew the node's session, or the last guardian has ended. */
function givenUp(
  historyIndex: HistoryIndex,
  incarnation: string | undefined,
  node: string | undefined,
  from: number,
): number {
  const said = historyIndex
    .named('guardian-ended')
    .find(
      (event) =>
        event.incarnation === incarnation && String(event['address']).includes(`//${node}:`) && msOf(event) >= from,
    );
  const gone = historyIndex.guardians
    .filter((one) => one.incarnation === incarnation)
    .map((one) => one.gone ?? Infinity);
  return Math.min(msOf(said ?? undefined) || Infinity, Math.max(from, ...gone));
}

/** Without faults, a killed or cancelled job ends within its grace period and K. */
export function killedEnds(historyIndex: HistoryIndex): Finding[] {
  const { kill, killGrace } = historyIndex.constants;
  const kills = [...historyIndex.named('kill'), ...historyIndex.named('cancel'), ...historyIndex.named('operator')];
  return kills.flatMap((event) => {
    const at = msOf(event);
    return (event.refs ?? [event.ref ?? '']).flatMap((ref) => {
      const job = historyIndex.jobs.get(ref);
      if (job === undefined) return [];
      const limit = at + Number(event['grace'] ?? killGrace) + kill + slack;
      const around = [...historyIndex.coordinatorOf(job.incarnation), job.node, `net ${job.node}`];
      if (!historyIndex.calm(around, at - calmBefore, limit)) return [];
      return late(historyIndex, job, limit, 'was killed');
    });
  });
}

/** A hung coordinator loses its jobs when its guardian stops to renew its leases. */
export function hungCoordinatorLosesJobs(historyIndex: HistoryIndex): Finding[] {
  const { vouch, heartbeat, kill, lease } = historyIndex.constants;
  const hung = historyIndex.faults.filter(
    ({ kind, at, until }) => kind.startsWith('stall') && until - at > vouch + 3 * heartbeat,
  );
  return hung.flatMap(({ at }) => {
    if (!historyIndex.calm(['g'], at - calmBefore, at + vouch)) return [];
    const limit = at + vouch + 3 * heartbeat + lease + kill + slack;
    return [...historyIndex.jobs.values()]
      .filter(({ begun, incarnation }) => (begun[0] ?? 0) < at && historyIndex.coordinatorOf(incarnation)[0] === 'c')
      .flatMap((job) =>
        late(historyIndex, job, historyIndex.withStops(job.node, at, limit - at), 'had a hung coordinator'),
      );
  });
}

/** After the end of its coordinator, a guardian exits when every node has answered or all leases have expired. */
export function guardiansLeave(historyIndex: HistoryIndex): Finding[] {
  const { constants } = historyIndex;
  return historyIndex.guardians.flatMap(({ incarnation, number, gone }) => {
    const silent = historyIndex.silent.get(incarnation);
    if (silent === undefined) return [];
    const stops = historyIndex
      .hitting([historyIndex.coordinatorOf(incarnation)[1]], silent, silent + 60_000)
      .map(({ until }) => until);
    const limit = Math.max(silent, ...stops) + surelyDeadAfter(constants) * (1 + drift) + 5_000;
    if ((gone ?? Infinity) <= limit || limit > historyIndex.end) return [];
    return [
      {
        at: limit,
        what: `Guardian ${number} of ${incarnation} still existed ${Math.round(limit - silent)} ms after the end of its coordinator.`,
      },
    ];
  });
}

/** Without other faults, a guardian exits within two seconds after the end of its coordinator, because every node answers. */
export function guardiansLeaveAtOnce(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.guardians.flatMap(({ incarnation, number, gone }) => {
    const silent = historyIndex.silent.get(incarnation);
    if (silent === undefined) return [];
    const limit = silent + leaves;
    const around = historyIndex.faults.filter(
      ({ at, until, hits }) => hits.length > 0 && at <= limit && until >= silent - calmBefore,
    );
    const isAlone = around.length <= 1 && around.every(({ kind }) => /^kill-(coordinator|rival)$/.test(kind));
    if (!isAlone || (gone ?? Infinity) <= limit || limit > historyIndex.end) return [];
    return [
      {
        at: limit,
        what: `Guardian ${number} of ${incarnation} still existed ${leaves} ms after the end of its coordinator.`,
      },
    ];
  });
}

/** A coordinator has one guardian at a time. The next one starts only after the previous one has ended. */
export function oneGuardian(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.guardians.flatMap(({ incarnation, number, up }) => {
    const other = historyIndex.guardians.find(
      (one) => one.incarnation === incarnation && one.number < number && (one.gone ?? Infinity) > up + seen,
    );
    return other === undefined
      ? []
      : [
          {
            at: up,
            what: `Guardian ${number} of ${incarnation} started while guardian ${other.number} still existed.`,
          },
        ];
  });
}

/** At the end of a run, there are no jobs, table entries, tombstones and guardians. */
export function nothingLeft(historyIndex: HistoryIndex): Finding[] {
  const left = historyIndex.named('left').flatMap((event) => {
    const { alive, jobs, tombstones } = event as unknown as { alive: string[]; jobs: string[]; tombstones: number };
    const objects = ['kept', 'bytes', 'owners', 'sessions'].filter((name) => Number(event[name] ?? 0) > 0);
    const what = [
      alive.length > 0 && `running jobs: ${alive.join(', ')}`,
      jobs.length > 0 && `jobs in its table: ${jobs.join(', ')}`,
      tombstones > 0 && `${tombstones} tombstones`,
      objects.length > 0 &&
        `objects, by its table: ${objects.map((name) => `${name} ${String(event[name])}`).join(', ')}`,
    ].filter((one) => one !== false);
    return what.length === 0 ? [] : [{ at: msOf(event), what: `${event.node} has ${what.join('; ')}.` }];
  });
  const guardians = historyIndex.guardians.filter(({ gone }) => gone === undefined);
  const isComplete = historyIndex.named('left').length > 0;
  const still = guardians.map(({ incarnation, number }) => ({
    at: historyIndex.end,
    what: `Guardian ${number} of ${incarnation} is still there.`,
  }));
  return isComplete ? [...left, ...still] : left;
}

/** The finding if a job ran longer than `limit`. Runs that ended before that are not judged. */
function late(historyIndex: HistoryIndex, job: JobStory, limit: number, why: string): Finding[] {
  if ((job.over ?? Infinity) <= limit || limit > historyIndex.end) return [];
  const until = job.over === undefined ? 'to the end' : `until ${job.over.toFixed(1)} ms`;
  return [
    {
      at: limit,
      what: `${job.ref} (${job.job}) at ${job.node} ${why} and ran ${until}, beyond ${limit.toFixed(1)} ms.`,
    },
  ];
}
