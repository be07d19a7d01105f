import { surelyDeadAfter } from '@muster/rexi';
import { calmBefore, slack } from './bounds.ts';
import type { HistoryEvent } from '../history/history.ts';
import { drift } from '../simulation/drift.ts';
import type { Chronicle, JobStory } from './chronicle.ts';
import { msOf } from './chronicle.ts';
import type { Finding } from './violation.ts';

/** Time in ms until a guardian has exited after its coordinator, if it reaches every node. */
const leaves = 2_000;

/** Time in ms until the end of a process is seen. Another one may seem to start before that. */
const seen = 100;

/** No job outlives its coordinator and its guardian by more than one lease and K. This is Muster's main promise. */
export function noOrphans(chronicle: Chronicle): Finding[] {
  const { lease, kill } = chronicle.constants;
  return [...chronicle.jobs.values()].flatMap((job) => {
    const orphaned = chronicle.orphaned(job.incarnation);
    if (orphaned === undefined) return [];
    return late(
      chronicle,
      job,
      chronicle.withStops(job.node, orphaned, lease * (1 + drift) + kill + slack),
      'was orphaned',
    );
  });
}

/** If only a coordinator's process is killed, its guardian ends its jobs within a second. */
export function orphansEndAtOnce(chronicle: Chronicle): Finding[] {
  return [...chronicle.jobs.values()].flatMap((job) => {
    const died = chronicle.silent.get(job.incarnation);
    if (died === undefined || (job.over ?? Infinity) < died) return [];
    const around = [...chronicle.coordinatorOf(job.incarnation), job.node, `net ${job.node}`, `x ${job.node}`];
    const others = chronicle.hitting(around, died - calmBefore, died + 1_000);
    const killed =
      others.every(({ kind, hits }) => /^kill-(coordinator|rival)$/.test(kind) && hits.length === 1) &&
      others.length === 1;
    return killed ? late(chronicle, job, died + 1_000, 'lost its coordinator') : [];
  });
}

/** If only a coordinator and its guardian are killed together, their kernel closes the links, and the nodes end the jobs soon. */
export function containersEndSoon(chronicle: Chronicle): Finding[] {
  const { closedGrace, kill } = chronicle.constants;
  return [...chronicle.jobs.values()].flatMap((job) => {
    const died = chronicle.silent.get(job.incarnation);
    if (died === undefined || (job.over ?? Infinity) < died) return [];
    const limit = died + closedGrace * (1 + drift) + kill + slack;
    const around = [...chronicle.coordinatorOf(job.incarnation), job.node, `net ${job.node}`, `x ${job.node}`];
    const kinds = chronicle.hitting(around, died - calmBefore, limit).map(({ kind }) => kind);
    return kinds.join() === 'kill-container' ? late(chronicle, job, limit, 'lost its container') : [];
  });
}

/**
 * If a living coordinator has given up a session, no job of it is left after its bound, even if the node has never read a
 * kill.
 */
export function downEnds(chronicle: Chronicle): Finding[] {
  const bound = surelyDeadAfter(chronicle.constants);
  return downs(chronicle).flatMap(([ref, event]) => {
    const job = chronicle.jobs.get(ref);
    if (job === undefined) return [];
    const at = Math.max(msOf(event), givenUp(chronicle, event.incarnation, event.node, msOf(event)));
    return late(chronicle, job, chronicle.withStops(job.node, at, bound * (1 + drift) + slack), 'was down');
  });
}

/** All references that got `down`, or were cast in a session that was given up. */
function downs(chronicle: Chronicle): (readonly [ref: string, event: HistoryEvent])[] {
  const key = ({ incarnation, node, session }: HistoryEvent): string => `${incarnation} ${node} ${session}`;
  const lost = chronicle.named('session-down');
  const cast = chronicle.named('cast').flatMap((event) => {
    // Session numbers start again after a restart of the node.
    const down = lost.find((one) => key(one) === key(event) && msOf(one) >= msOf(event));
    return down === undefined ? [] : (event.refs ?? []).map((ref) => [ref, down] as const);
  });
  const told = chronicle.named('ended').filter((event) => event['how'] === 'down');
  return [...new Map([...cast, ...told.map((event) => [event.ref ?? '', event] as const)])];
}

/** When the guardian has stopped to renew the node's session, or the last guardian has ended. */
function givenUp(
  chronicle: Chronicle,
  incarnation: string | undefined,
  node: string | undefined,
  from: number,
): number {
  const said = chronicle
    .named('guardian-ended')
    .find(
      (event) =>
        event.incarnation === incarnation && String(event['address']).includes(`//${node}:`) && msOf(event) >= from,
    );
  const gone = chronicle.guardians.filter((one) => one.incarnation === incarnation).map((one) => one.gone ?? Infinity);
  return Math.min(msOf(said ?? undefined) || Infinity, Math.max(from, ...gone));
}

/** Without faults, a killed or cancelled job ends within its grace period and K. */
export function killedEnds(chronicle: Chronicle): Finding[] {
  const { kill, killGrace } = chronicle.constants;
  const kills = [...chronicle.named('kill'), ...chronicle.named('cancel'), ...chronicle.named('operator')];
  return kills.flatMap((event) => {
    const at = msOf(event);
    return (event.refs ?? [event.ref ?? '']).flatMap((ref) => {
      const job = chronicle.jobs.get(ref);
      if (job === undefined) return [];
      const limit = at + Number(event['grace'] ?? killGrace) + kill + slack;
      const around = [...chronicle.coordinatorOf(job.incarnation), job.node, `net ${job.node}`];
      if (!chronicle.calm(around, at - calmBefore, limit)) return [];
      return late(chronicle, job, limit, 'was killed');
    });
  });
}

/** A hung coordinator loses its jobs when its guardian stops to renew its leases. */
export function hungCoordinatorLosesJobs(chronicle: Chronicle): Finding[] {
  const { vouch, heartbeat, kill, lease } = chronicle.constants;
  const hung = chronicle.faults.filter(
    ({ kind, at, until }) => kind.startsWith('stall') && until - at > vouch + 3 * heartbeat,
  );
  return hung.flatMap(({ at }) => {
    if (!chronicle.calm(['g'], at - calmBefore, at + vouch)) return [];
    const limit = at + vouch + 3 * heartbeat + lease + kill + slack;
    return [...chronicle.jobs.values()]
      .filter(({ begun, incarnation }) => (begun[0] ?? 0) < at && chronicle.coordinatorOf(incarnation)[0] === 'c')
      .flatMap((job) => late(chronicle, job, chronicle.withStops(job.node, at, limit - at), 'had a hung coordinator'));
  });
}

/** After the end of its coordinator, a guardian exits when every node has answered or all leases have expired. */
export function guardiansLeave(chronicle: Chronicle): Finding[] {
  const { constants } = chronicle;
  return chronicle.guardians.flatMap(({ incarnation, number, gone }) => {
    const silent = chronicle.silent.get(incarnation);
    if (silent === undefined) return [];
    const stops = chronicle
      .hitting([chronicle.coordinatorOf(incarnation)[1]], silent, silent + 60_000)
      .map(({ until }) => until);
    const limit = Math.max(silent, ...stops) + surelyDeadAfter(constants) * (1 + drift) + 5_000;
    if ((gone ?? Infinity) <= limit || limit > chronicle.end) return [];
    return [
      {
        at: limit,
        what: `Guardian ${number} of ${incarnation} still existed ${Math.round(limit - silent)} ms after the end of its coordinator.`,
      },
    ];
  });
}

/** Without other faults, a guardian exits within two seconds after the end of its coordinator, because every node answers. */
export function guardiansLeaveAtOnce(chronicle: Chronicle): Finding[] {
  return chronicle.guardians.flatMap(({ incarnation, number, gone }) => {
    const silent = chronicle.silent.get(incarnation);
    if (silent === undefined) return [];
    const limit = silent + leaves;
    const around = chronicle.faults.filter(
      ({ at, until, hits }) => hits.length > 0 && at <= limit && until >= silent - calmBefore,
    );
    const isAlone = around.length <= 1 && around.every(({ kind }) => /^kill-(coordinator|rival)$/.test(kind));
    if (!isAlone || (gone ?? Infinity) <= limit || limit > chronicle.end) return [];
    return [
      {
        at: limit,
        what: `Guardian ${number} of ${incarnation} still existed ${leaves} ms after the end of its coordinator.`,
      },
    ];
  });
}

/** A coordinator has one guardian at a time. The next one starts only after the previous one has ended. */
export function oneGuardian(chronicle: Chronicle): Finding[] {
  return chronicle.guardians.flatMap(({ incarnation, number, up }) => {
    const other = chronicle.guardians.find(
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
export function nothingLeft(chronicle: Chronicle): Finding[] {
  const left = chronicle.named('left').flatMap((event) => {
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
  const guardians = chronicle.guardians.filter(({ gone }) => gone === undefined);
  const isComplete = chronicle.named('left').length > 0;
  const still = guardians.map(({ incarnation, number }) => ({
    at: chronicle.end,
    what: `Guardian ${number} of ${incarnation} is still there.`,
  }));
  return isComplete ? [...left, ...still] : left;
}

/** The finding if a job ran longer than `limit`. Runs that ended before that are not judged. */
function late(chronicle: Chronicle, job: JobStory, limit: number, why: string): Finding[] {
  if ((job.over ?? Infinity) <= limit || limit > chronicle.end) return [];
  const until = job.over === undefined ? 'to the end' : `until ${job.over.toFixed(1)} ms`;
  return [
    {
      at: limit,
      what: `${job.ref} (${job.job}) at ${job.node} ${why} and ran ${until}, beyond ${limit.toFixed(1)} ms.`,
    },
  ];
}
