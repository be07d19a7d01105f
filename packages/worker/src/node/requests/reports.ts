/**
 * Builds a node's reports for operators and observers: its state, sessions, jobs and errors. They change nothing, and
 * every list has a maximum length.
 */
import type { FailureFacts, HoldFacts, JobFacts, NodeFacts, OperationAnswers, Peer, SessionFacts } from '@muster/rexi';
import { featuresOfKinds, maxListed, ownBuild, shownName } from '@muster/rexi';
import type { JobEntry } from '../../contract/executor.ts';
import { isShown } from '../../contract/own-jobs.ts';
import type { Job } from '../jobs/job.ts';
import { traceIdOf } from '../history/history.ts';
import { aText, fieldsOf, oneOf, whole } from './question.ts';
import type { FieldType } from './question.ts';
import type { RequestedNode } from './requested-node.ts';
import type { Session } from '../sessions.ts';

/** Default length of a list. */
export const defaultLimit = 1_000;
export const limit: FieldType<number> = whole(1, maxListed);

/** The value for a node without inline jobs. */
export const noHolds: HoldFacts = { times: 0, longest: 0 };

export function nodeFacts(node: RequestedNode): NodeFacts {
  const { agent, clock, began, shell, sessions, lanes, executors, objects } = node;
  const { all, admission, exits, streams, table, termination } = agent.jobs;
  const { done } = termination;
  const names = Object.keys(lanes.load);
  const { processes } = executors;
  return {
    node: agent.id,
    incarnation: agent.incarnation,
    labels: agent.labels,
    uptime: Math.round(clock.now() - began),
    draining: admission.draining,
    logLevel: shell.log.level,
    version: ownBuild.version,
    release: executors.jobsRelease,
    reloadFailure: shell.reloadFailure?.(),
    secrets: shell.secrets?.(),
    regressions: exits.regressions.found,
    coordinators: versionsOf(agent.peers.filter(({ role }) => role === 'coordinator')),
    troubles: [executors.trouble, ...names.map((lane) => lanes.watch?.trouble(lane))].filter(
      (one) => one !== undefined,
    ),
    ended: { done, failed: exits.failures.count },
    lastMinute: { done: termination.recentlyDone.at(clock.now()), failed: exits.failures.recent.at(clock.now()) },
    ...(processes && {
      executors: {
        busy: processes.all.filter(({ state }) => state === 'busy').length,
        all: processes.all.length,
        most: processes.most,
      },
    }),
    slots: Object.fromEntries(
      Object.entries(lanes.settings(names)).map(([lane, { concurrency }]) => [lane, concurrency]),
    ),
    jobs: all.filter(isShown).length,
    sessions: sessions.all.length,
    circuits: sessions.all.filter(({ avoids }) => avoids).length,
    rows: streams.rowsSent,
    tombstones: table.tombstones,
    links: agent.links,
    lanes: lanes.load,
    objects: { ...objects.table.stats() },
    holds: executors.holds ?? noHolds,
    uses: [...new Set([...executors.jobs.values()].flatMap(featureOf))],
    ...extensionFacts(agent),
  };
}

export function extensionFacts({ jobs }: RequestedNode['agent']): Partial<NodeFacts> {
  return jobs.extensions.reduce((all, { facts }) => ({ ...all, ...facts }), {});
}

function featureOf({ name, actor, stream }: JobEntry): string | [] {
  if (actor === undefined) return stream && shownName(name) === name ? 'streams' : [];
  return actor.rules.isOwn === true ? (featuresOfKinds.get(actor.kind) ?? []) : 'actors';
}

function versionsOf(peers: readonly Peer[]): Record<string, number> {
  const count: Record<string, number> = {};
  for (const { version } of peers) count[version] = (count[version] ?? 0) + 1;
  return count;
}

export function sessionFacts(node: RequestedNode, value: unknown): OperationAnswers['node-sessions'] {
  const { agent, sessions } = node;
  const { limit: most = defaultLimit } = fieldsOf(value, { limit });
  const { all } = sessions;
  const peers = byIncarnation(agent.peers);
  const some = all.slice(0, most).map((session) => sessionOf(node, session, peers.get(session.incarnation) ?? []));
  return { sessions: some, more: all.length - some.length };
}

function sessionOf(
  { agent, clock, constants, sessions }: RequestedNode,
  session: Session,
  peers: readonly Peer[],
): SessionFacts {
  return {
    coordinator: session.incarnation,
    name: peers[0]?.id,
    version: peers[0]?.version || undefined,
    session: session.number,
    state: session.state === 'open' ? 'open' : 'waiting',
    linked: peers.some(({ role }) => role === 'coordinator'),
    guarded: peers.some(({ role }) => role === 'guardian'),
    circuit: session.avoids ? 'open' : 'closed',
    lease: Math.max(0, Math.round(Math.min(constants.lease, sessions.leaseEnd(session) - clock.now()))),
    jobs: agent.jobs.table.count(session),
  };
}

export function jobFacts({ agent, clock }: RequestedNode, value: unknown): OperationAnswers['node-jobs'] {
  const {
    limit: most = defaultLimit,
    coordinator,
    job: name,
    sort,
  } = fieldsOf(value, { limit, coordinator: aText, job: aText, sort: oneOf('age', 'open') });
  const fit = agent.jobs.all.filter(
    (job) =>
      (coordinator === undefined || job.session.incarnation === coordinator) &&
      (name === undefined ? isShown(job) : job.entry.name === name),
  );
  const order = sort === 'open' ? streamsFirst : byAge;
  const some = fit.sort(order).slice(0, most);
  const peers = byIncarnation(agent.peers);
  const now = clock.now();
  return {
    jobs: some.map((job) => jobOf(job, now, peers.get(job.session.incarnation)?.[0]?.id)),
    more: fit.length - some.length,
  };
}

const byAge = (a: Job, b: Job): number => a.since - b.since;
const streamsFirst = (a: Job, b: Job): number =>
  Number(b.entry.stream) - Number(a.entry.stream) || openBytes(b) - openBytes(a);

function openBytes({ sent, acked }: Job): number {
  return sent.bytes - acked.bytes;
}

function jobOf(job: Job, now: number, name: string | undefined): JobFacts {
  const { task, entry, session, state, since, sent } = job;
  const { acked, window, began, parkedSince, parkedMs, executor } = job;
  const trace = traceIdOf(task.trace?.traceparent);
  return {
    ref: task.ref,
    job: entry.name,
    coordinator: session.incarnation,
    name,
    state,
    age: Math.round(now - since),
    rows: sent.rows,
    queue: entry.lane,
    ...(executor !== undefined && { executor: executor.id }),
    ...(began !== undefined && { ran: Math.round(now - began) }),
    ...(entry.stream && {
      parked: Math.round(parkedMs + (parkedSince === undefined ? 0 : now - parkedSince)),
      open: { rows: sent.rows - acked.rows, bytes: openBytes(job) },
      window: { rows: window.rows, bytes: window.bytes },
    }),
    ...(trace !== undefined && { trace }),
  };
}

export function errorFacts({ agent, clock }: RequestedNode, value: unknown): FailureFacts[] {
  const { search } = fieldsOf(value, { search: aText });
  const { failures } = agent.jobs.exits;
  const now = clock.now();
  return (search === undefined ? failures.list : failures.find(search)).map(({ at, ...failure }) => ({
    ...failure,
    age: Math.round(now - at),
  }));
}

/** The links of coordinators and their guardians, which share their incarnation. */
export function byIncarnation(peers: readonly Peer[]): Map<string, Peer[]> {
  const found = new Map<string, Peer[]>();
  for (const peer of peers) {
    if (peer.role !== 'coordinator' && peer.role !== 'guardian') continue;
    const known = found.get(peer.incarnation);
    if (known === undefined) found.set(peer.incarnation, [peer]);
    else known.push(peer);
  }
  return found;
}
