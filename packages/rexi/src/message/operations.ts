/**
 * The control operations that a `request` message may name: which roles may use each, and the types of its values. The
 * values are packed like those of users.
 *
 * The table `operations` comes first, then the `…Facts` that nodes report, then the types of each operation's arguments
 * (`OperationTakes`) and answer (`OperationAnswers`).
 */
import type { QueueRequest } from '../runner-pipe.ts';
import type { Trace } from '@muster/base';
import type { FailedMessage, FailedMessageCommand } from './failed-messages.ts';
import type { Role } from '../seams.ts';
import type { ActorFacts, ExecutorFacts, FailureGroup, NodeEvents, ObjectFacts, PartFacts } from './observations.ts';

/** One thing that a node can be asked. */
export interface Operation {
  /** Roles that may ask it; anybody else is refused, and nothing happens. */
  readonly from: readonly Role[];
  /** Whether it changes anything at the node. */
  readonly changes: boolean;
  readonly says: string;
  /** A description of the operation's arguments. */
  readonly takes: string;
  readonly answers: string;
}

const coordinators: readonly Role[] = ['coordinator', 'peer'];
const people: readonly Role[] = ['operator', 'observer'];
const operator: readonly Role[] = ['operator'];

/** All operations. A request for any other name is answered with the names that its sender may use. */
export const operations: Readonly<Record<OperationName, Operation>> = {
  ping: {
    from: [...coordinators, ...people],
    changes: false,
    says: 'Whether the node answers.',
    takes: 'nothing',
    answers: '`"pong"`',
  },
  stats: {
    from: coordinators,
    changes: false,
    says: 'Counts of what the node has, for all clients together.',
    takes: 'nothing',
    answers: '`{node, jobs, rows, tombstones, links, lanes, objects, holds, formerQueues?}`',
  },
  jobs: {
    from: coordinators,
    changes: false,
    says: 'The jobs of this client.',
    takes: 'nothing',
    answers: 'a list of `{ref, job, state, rows, since}`, with `late: true` if work goes on after the reply',
  },
  errors: {
    from: coordinators,
    changes: false,
    says: 'Those of the last 100 failures that belong to this client.',
    takes: 'nothing',
    answers: 'a list of `{ref, job, code, detail, message, at}`',
  },
  circuit: {
    from: coordinators,
    changes: false,
    says: 'Tells the node that this client prefers other nodes, since it has failed repeatedly; `muster nodes` shows it.',
    takes: '`{open}`',
    answers: 'nothing',
  },
  'actors-due': {
    from: coordinators,
    changes: false,
    says: 'Durable actors that have a due reminder or message, or may have expired. The node leaves each out of its answers for a while afterwards.',
    takes:
      '`{max?, standsBy?, waitMs?}`: `max` is 16 by default. With `standsBy`, only kinds for which no other client has asked lately. With `waitMs`, up to 1000, an empty answer waits so long for news',
    answers: '`{due, nextIn}`: a list of `{kind, key, isLive, hasSent?}`, and the ms until the next one',
  },
  'object-forget': {
    from: ['coordinator'],
    changes: false,
    says: 'Tells the node that this client has dropped an object of its own, so that the node frees its copy.',
    takes: '`{key}`',
    answers: 'nothing',
  },
  'shard-map': {
    from: ['coordinator'],
    changes: false,
    says: 'The stored shard map, if a later term than `after` has stored it (section 4.8).',
    takes: '`{after?}`',
    answers: '`{term, map?}`: the term of the last claim, and `{term, bytes}`',
  },
  'shard-order': {
    from: ['coordinator'],
    changes: true,
    says: 'An order of a mover of shards (section 4.8).',
    takes: '`{do, term, shards?, map?}`',
    answers:
      'nothing if it is the turn of another mover. For `claim`: `{term, map?, held?, stale, frozen?, guardsWrites?}`; for `readers`: a number; otherwise `true`',
  },
  'node-info': {
    from: people,
    changes: false,
    says: 'The node, and counts of what it has.',
    takes: 'nothing',
    answers:
      '`{node, incarnation, labels, uptime, draining, logLevel, jobs, sessions, circuits, rows, tombstones, links, lanes, objects, holds, troubles, ended, lastMinute?, executors?, slots, uses?, queues?, formerQueues?, release?, reloadFailure?, secrets?, regressions?}`',
  },
  'node-sessions': {
    from: people,
    changes: false,
    says: 'The sessions of the node.',
    takes: '`{limit?}`: 1 to 4096, default 1000',
    answers:
      '`{sessions, more}`: a list of `{coordinator, name, session, state, linked, guarded, circuit, lease, jobs}`, and how many more there are',
  },
  'node-jobs': {
    from: people,
    changes: false,
    says: 'The jobs of the node, the oldest first.',
    takes:
      '`{limit?, coordinator?, job?, sort?}`: at most so many, of this incarnation, with this name; `sort: "open"`: streams first that have the most bytes unread',
    answers:
      '`{jobs, more}`: a list of `{ref, job, coordinator, name, state, age, rows, queue, executor?, ran?, parked?, open?, window?, trace?}`, and how many more there are',
  },
  'node-errors': {
    from: people,
    changes: false,
    says: 'The last 100 failed attempts, the newest first. `lines` and `args` are there only if the node allows it.',
    takes:
      '`{search?}`: only those with this reference, trace, correlation id, series or job, also among the last of each group',
    answers:
      'a list of `{ref, job, code, detail, message, age, trace?, attempt?, release?, where?, stack?, causes?, lines?, args?}`',
  },
  'node-config': {
    from: people,
    changes: false,
    says: 'The options of the node, defaults included, without secrets.',
    takes: 'nothing',
    answers: 'a record by option',
  },
  'node-events': {
    from: people,
    changes: false,
    says: 'What has happened at the node since the last such question. It remembers that only while somebody has asked within 30 s, and at most 16,384 events.',
    takes:
      '`{after?, wait?, limit?, rate?}`: what follows this `next`; at most so many milliseconds until something happens (10,000, default 0); 1 to 4096 events, default 4096; the number of jobs a second above which short ones are summed up, default 2000',
    answers:
      '`{now, events, next, lost}`: a list of `{seq, at, is, ref?, job?, executor?, coordinator?, code?, cause?, ms?, dying?, jobs?, failed?, trace?}`. Above `rate`, one event tells of all short jobs with the same name that an executor has ended within 100 ms',
  },
  'node-executors': {
    from: people,
    changes: false,
    says: 'The processes that run jobs. Their usage is measured at most every 2 s.',
    takes: '`{limit?}`: 1 to 4096, default 1000',
    answers:
      '`{executors, more, most}`: a list of `{id, pid, isolation, state, jobs, age, memory?, cpu?}`, and how many there may be',
  },
  'node-failures': {
    from: people,
    changes: false,
    says: 'Failed jobs in groups, the latest first. The node keeps 200 groups.',
    takes: '`{limit?}`: 1 to 4096, default 1000',
    answers: '`{failures, more}`: a list of `{job, code, text, count, first, last, example}`',
  },
  'node-actors': {
    from: people,
    changes: false,
    says: 'The actors of the node, those with the most waiting messages first.',
    takes:
      '`{limit?, kind?}`: 1 to 4096, default 1000; only of this kind. Or `{limit?, search, after?}`: those whose `kind/key` contains `search`, also in other copies of the service; with `after`, those behind this name in the order of names, also stored ones. A node may refuse both fields',
    answers:
      '`{actors, more, unsearched?}`: a list of `{kind, key, phase, waiting, running, restarts, age, cause?, linked, copy?}`, and a list of `{place, why}`',
  },
  'node-failed-messages': {
    from: people,
    changes: false,
    says: 'The reminders and messages that durable actors keep as failed, in the logs that the node can read.',
    takes: '`{limit?, kind?, key?}`: 1 to 4096, default 1000; only of this kind, or of this actor',
    answers:
      '`{messages, more, live}`: a list of `{kind, key, number, reminder?, to?, handler?, at, why}`, how many more there are, and which of their actors run there',
  },
  'node-objects': {
    from: people,
    changes: false,
    says: 'Who owns the objects of the node, the largest owner first.',
    takes: '`{limit?}`: 1 to 4096, default 1000',
    answers:
      '`{owners, more, objects, bytes, budget, refused}`: a list of `{coordinator, name?, objects, bytes}`, and the sums',
  },
  'node-queue': {
    from: people,
    changes: false,
    says: 'A queue that the node works off. Only an operator that asks `withData` gets the keys and values of its jobs.',
    takes:
      '`{queue, id?, state?, job?, key?, search?, page?, ofSchedules?, withData?}`: one job with its attempts, or a page of 100 jobs or schedules; with only `queue`, the counts and ten failed jobs',
    answers: '`{stats?, scheduled?, jobs, total?, names?}`',
  },
  'node-tree': {
    from: people,
    changes: false,
    says: 'The parts of the node as its supervisor sees them, with lanes and actors.',
    takes: 'nothing',
    answers: 'a list of `{id, state, restarts, startsIn?, cause?, children?, more?}`; at most 500 children each',
  },
  kill: {
    from: operator,
    changes: true,
    says: 'Kills jobs by their references, or all jobs of a coordinator. Their callers get `killed`, with who did it and why.',
    takes: '`{refs, why?}` (at most 4096), or `{coordinator, why?}`',
    answers:
      '`{killed, unknown, left}`: how many are gone, which `refs` the node does not have, and which jobs still live after `killGrace` + `kill` ms',
  },
  'resolve-failed': {
    from: operator,
    changes: true,
    says: 'Repeats or discards failed reminders and messages of one actor. It takes over its log if the actor does not run there.',
    takes: '`{kind, key, do, number?}`: `do` is `"repeat"` or `"discard"`; without `number`, all',
    answers: '`{resolved}`: how many',
  },
  drain: {
    from: operator,
    changes: true,
    says: 'Takes no new jobs, finishes the running ones, and ends the node, as SIGTERM does.',
    takes: '`{ms?}`: time for running jobs, default `drain`',
    answers: '`{jobs, ms}`: how many jobs it waits for, and how long',
  },
  reload: {
    from: operator,
    changes: true,
    says: 'Loads the jobs module again, as SIGHUP does. Running jobs finish in the old one. If the new one does not load, the node keeps the old one.',
    takes: 'nothing',
    answers: '`{jobs, release?}`: the names of all jobs, and their release',
  },
  'log-level': {
    from: operator,
    changes: true,
    says: 'Sets how much the node logs, until it restarts.',
    takes: '`{level}`',
    answers: '`{before, level}`',
  },
};

/** The requests and notices that a coordinator may send about itself. */
type BuiltinRequest =
  'stats' | 'jobs' | 'errors' | 'circuit' | 'actors-due' | 'object-forget' | 'shard-map' | 'shard-order';
export type OperationName = BuiltinRequest | keyof OperationTakes;

/** Whether there is such an operation, and the role may ask it. */
export function mayAsk(role: Role, name: string): name is OperationName {
  return Object.hasOwn(operations, name) && operations[name as OperationName].from.includes(role);
}

/** The operations that a role may ask. */
export function operationsOf(role: Role): OperationName[] {
  return (Object.keys(operations) as OperationName[]).filter((name) => operations[name].from.includes(role));
}

/** How much a node logs, from most to least. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent';
export const logLevels: readonly LogLevel[] = ['debug', 'info', 'warn', 'error', 'silent'];

/** A node, as it describes itself. Times in milliseconds. */
export interface NodeFacts {
  readonly node: string;
  readonly incarnation: string;
  /** The labels that it was started with, such as `{ zone: 'a' }`. */
  readonly labels: Readonly<Record<string, string>>;
  /** Since it began. */
  readonly uptime: number;
  /** It takes nothing new, and ends when its running jobs have ended. */
  readonly draining: boolean;
  readonly logLevel: LogLevel;
  /** The version of its build. */
  readonly version: string;
  /** The release of its jobs: a digest of their code, as `NAME+DIGEST` if `muster-release.txt` names it. Undefined: unknown. */
  readonly release?: string | undefined;
  /** Why its last reload has failed. */
  readonly reloadFailure?: string | undefined;
  /** The fingerprints of its secrets, and why it does not use its secret file. */
  readonly secrets?: Readonly<{ fingerprints: string[]; failure?: string | undefined }> | undefined;
  /** Jobs that fail clearly more often since its last reload than on the release before. */
  readonly regressions?:
    readonly { readonly job: string; readonly failed: number; readonly runs: number }[] | undefined;
  /** Coordinators that have a link to it, by the versions of their builds. */
  readonly coordinators?: Readonly<Record<string, number>> | undefined;
  /** Its problems, in sentences. */
  readonly troubles?: readonly string[] | undefined;
  /** Jobs since it began: succeeded and failed attempts. Cancelled and refused ones do not count, nor Muster's own. */
  readonly ended?: { readonly done: number; readonly failed: number } | undefined;
  /** The same counts for the last minute. Undefined: the node does not say. */
  readonly lastMinute?: { readonly done: number; readonly failed: number } | undefined;
  /** Its executors: how many have jobs, how many there are, and how many there may be. */
  readonly executors?: { readonly busy: number; readonly all: number; readonly most: number } | undefined;
  /** How many jobs of each lane may run at the same time. */
  readonly slots?: Readonly<Record<string, number>> | undefined;
  /** Jobs that are not gone. */
  readonly jobs: number;
  /** Sessions that may run jobs. */
  readonly sessions: number;
  /** Sessions whose coordinators have opened their circuit of this node: they ask others first, since it has failed again and again. */
  readonly circuits: number;
  /** Rows sent since it began. */
  readonly rows: number;
  readonly tombstones: number;
  /** Links that are open, by role. */
  readonly links: Readonly<Record<string, number>>;
  /** Jobs that hold a slot in a lane, and that wait for one. */
  readonly lanes: Readonly<Record<string, { readonly running: number; readonly waiting: number }>>;
  readonly objects: Readonly<Record<string, number>>;
  readonly holds: HoldFacts;
  /** Which of `streams`, `actors`, `pipelines` and `runs` its jobs module has. Undefined: the node does not say. */
  readonly uses?: readonly string[];
  /** The queues of its jobs module, if there are any. */
  readonly queues?: readonly string[];
  /** Queues that its log store has and its jobs module lacks, if there are any. */
  readonly formerQueues?: readonly string[];
}

/** How often jobs that run in the node's own process have kept it from everything else for 100 ms or longer. */
export interface HoldFacts {
  readonly times: number;
  /** Milliseconds. */
  readonly longest: number;
}

/** A coordinator's session at a node. */
export interface SessionFacts {
  /** The coordinator's incarnation. */
  readonly coordinator: string;
  /** Its own name; undefined while none of its links is open. */
  readonly name: string | undefined;
  /** The version of its build; undefined if that does not announce one, or no link is open. */
  readonly version?: string | undefined;
  readonly session: number;
  /** `waiting`: for the end of what an older session has left. */
  readonly state: 'waiting' | 'open';
  /** Whether its own link is open. */
  readonly linked: boolean;
  /** Whether its guardian's link is open. */
  readonly guarded: boolean;
  /** `open`: the coordinator asks other nodes first, since this one has failed again and again. */
  readonly circuit: 'closed' | 'open';
  /** Milliseconds until its lease runs out, unless it is renewed. */
  readonly lease: number;
  readonly jobs: number;
}

/** A job in a node's table. */
export interface JobFacts {
  readonly ref: string;
  /** Its name. */
  readonly job: string;
  /** The incarnation that has cast it. */
  readonly coordinator: string;
  /** Its own name; undefined while none of its links is open. */
  readonly name: string | undefined;
  /**
   * `queued` and `placing` wait for a slot, `sent` for their executor; `running`, `streaming`; `waiting` for its start, `parked`
   * for credit, `resuming` for its slot; `dying`.
   */
  readonly state: string;
  /** Milliseconds since it was cast. */
  readonly age: number;
  /** Rows sent. */
  readonly rows: number;
  /** The lane in which it runs or waits. */
  readonly queue: string;
  /** The id of its executor. Undefined: it waits for one. */
  readonly executor?: number | undefined;
  /** Milliseconds since it got its executor. */
  readonly ran?: number | undefined;
  /** Milliseconds of them in which a stream has waited for credit, because its reader was slower. */
  readonly parked?: number | undefined;
  /** Rows and bytes of a stream that were sent but not read. */
  readonly open?: { readonly rows: number; readonly bytes: number } | undefined;
  /** The limits for `open`: the stream's window. */
  readonly window?: { readonly rows: number; readonly bytes: number } | undefined;
  /** The id of its trace. */
  readonly trace?: string | undefined;
}

/** A failed attempt. Its texts are shortened. */
export interface FailureFacts {
  readonly ref: string;
  readonly job: string;
  readonly code: string;
  readonly detail: string;
  readonly message: string;
  /** Milliseconds since. */
  readonly age: number;
  /** The caller's, with the span of the job. */
  readonly trace?: Trace | undefined;
  /**
   * Undefined: it is the first attempt of a request. `series` names all attempts: the reference of the first one, `queue/id` of a queued job,
   * or `run/checkpoint`.
   */
  readonly attempt?: { readonly number: number; readonly of?: number | undefined; readonly series: string } | undefined;
  /** The release on which it ran. */
  readonly release?: string | undefined;
  /** The first place of the stack outside of Node and of packages, as `/srv/app/jobs.mjs:12:9`. */
  readonly where?: string | undefined;
  readonly stack?: string | undefined;
  /** The causes of the error and the errors in it, each with its stack. */
  readonly causes?: readonly string[] | undefined;
  /** The last lines of `ctx.log`. Undefined: the node does not show them. */
  readonly lines?: readonly string[] | undefined;
  /** The arguments as text, if the node shows them. */
  readonly args?: string | undefined;
}

/** The arguments of each request of operators and observers. */
export interface OperationTakes {
  ping: undefined;
  'node-info': undefined;
  'node-sessions': { readonly limit?: number } | undefined;
  'node-jobs':
    | {
        readonly limit?: number;
        readonly coordinator?: string;
        readonly job?: string;
        readonly sort?: 'age' | 'open';
      }
    | undefined;
  'node-errors': { readonly search?: string } | undefined;
  'node-config': undefined;
  'node-events':
    { readonly after?: number; readonly wait?: number; readonly limit?: number; readonly rate?: number } | undefined;
  'node-executors': { readonly limit?: number } | undefined;
  'node-failures': { readonly limit?: number } | undefined;
  'node-actors':
    { readonly limit?: number; readonly kind?: string; readonly search?: string; readonly after?: string } | undefined;
  'node-failed-messages': { readonly limit?: number; readonly kind?: string; readonly key?: string } | undefined;
  'node-objects': { readonly limit?: number } | undefined;
  'node-queue': QueueRequest;
  'node-tree': undefined;
  kill: KillOrder;
  'resolve-failed': FailedMessageCommand & { readonly kind: string; readonly key: string };
  drain: { readonly ms?: number } | undefined;
  reload: undefined;
  'log-level': { readonly level: LogLevel };
}

/** Which jobs are to be killed, and what their coordinators are told of the reason. */
export type KillOrder = { readonly why?: string } & (
  { readonly refs: readonly string[] } | { readonly coordinator: string }
);

/** The answer to each of these requests. */
export interface OperationAnswers {
  ping: 'pong';
  'node-info': NodeFacts;
  'node-sessions': { readonly sessions: readonly SessionFacts[]; readonly more: number };
  'node-jobs': { readonly jobs: readonly JobFacts[]; readonly more: number };
  'node-errors': readonly FailureFacts[];
  'node-config': Readonly<Record<string, unknown>>;
  'node-events': NodeEvents;
  /** `most`: how many executors there may be. Undefined: that is not known. */
  'node-executors': {
    readonly executors: readonly ExecutorFacts[];
    readonly more: number;
    readonly most?: number | undefined;
  };
  'node-failures': { readonly failures: readonly FailureGroup[]; readonly more: number };
  'node-actors': {
    readonly actors: readonly ActorFacts[];
    readonly more: number;
    readonly unsearched?: readonly { readonly place: string; readonly why: string }[];
  };
  /** `live`: those of their actors that run at the node, as `kind/key`. */
  'node-failed-messages': {
    readonly messages: readonly FailedMessage[];
    readonly more: number;
    readonly live: readonly string[];
  };
  'node-objects': ObjectFacts;
  'node-queue': unknown;
  'node-tree': readonly PartFacts[];
  kill: { readonly killed: number; readonly unknown: readonly string[]; readonly left: readonly string[] };
  'resolve-failed': { readonly resolved: number };
  drain: { readonly jobs: number; readonly ms: number };
  reload: { readonly jobs: readonly string[]; readonly release?: string | undefined };
  'log-level': { readonly before: LogLevel; readonly level: LogLevel };
}
