// The operating options of an actor kind (`ActorManner`), and their validation into the `ActorRules` that agent and
// executor use.

import { anything, badOptions, checkOptions } from '@muster/base';
import {
  checks,
  limitsProcess,
  type ActorRules,
  type JobLimits,
  type Overflow,
  wrongRule,
} from '@muster/worker/extension';
import type { Isolation, JobEntry, RestartPolicy } from '@muster/worker/extension';

/** The options of an actor kind that concern its operation. */
export interface ActorManner {
  /**
   * Saves each change before the reply is sent, so that the state survives crashes. With `apply`, only recorded events change the state.
   * Without it, handlers change the state in place, and the state itself is stored: it must be serializable, and have at most 48 MiB. Each
   * message then packs the whole state, and the log gets the bytes that differ. Default: false.
   */
  readonly durable?: boolean;
  /**
   * Whether each actor has its own executor, or shares one with others of its kind. Default: `shared` if it is durable without `apply`.
   * Otherwise each has its own while the node has one for it, and further ones share an extra process, unless `limits` concern the process.
   */
  readonly isolation?: Exclude<Isolation, 'inline'>;
  /**
   * Limits for one message, and for the actor's process while it handles one. If a message exceeds one, it fails with
   * `limit`; if the process does, the actor crashes. `heap` is not supported. `wall` also applies to the actor's own
   * work in `ctx.after`, `trapExit` and `snapshot`, which crashes if it takes longer. Default: none.
   */
  readonly limits?: Omit<JobLimits, 'heap'>;
  readonly mailbox?: {
    /** Maximum number of waiting messages, and of running concurrent calls. Twice as many concurrent streams may be open. Default: 1000. */
    readonly size?: number;
    /**
     * `reject` (default): a new message is refused with `overloaded`. `drop-oldest`: the oldest waiting one is refused
     * instead. `wait`: none is refused, and only the maximum number of jobs per session limits the mailbox.
     */
    readonly overflow?: Overflow;
  };
  readonly restart?: {
    /** `permanent` (default) and `transient`: restarted after a crash. `temporary`: restarted by the next message. */
    readonly policy?: RestartPolicy;
    /**
     * If there are more crashes than this within `withinMs`, the actor ends, its waiting messages fail, and new ones
     * are refused for `withinMs`. Default: 3.
     */
    readonly maxRestarts?: number;
    /** Default: 5000. */
    readonly withinMs?: number;
    /** Whether waiting messages survive a crash. Default: `keep`. */
    readonly waiting?: 'keep' | 'fail';
  };
  /** `reply` (default): an error in a handler fails its message, and the actor keeps its state. `crash`: the actor restarts too. */
  readonly throws?: 'crash' | 'reply';
  /**
   * Time without messages in ms after which the actor ends. The next message restarts it. `never`: it stays. Default:
   * 600,000.
   */
  readonly idleMs?: number | 'never';
  /** Timeout for `init` in ms. Waiting for PostgreSQL does not count. Default: 30,000. */
  readonly startMs?: number;
  /** Timeout for `terminate` in ms. Default: 5000. */
  readonly stopMs?: number;
  /**
   * Time in ms for a handler to finish after its caller has left. Its signal is aborted at once, but its requests and store calls go on; give
   * `ctx.signal` to those that should not. After this time the actor is stopped, and restarts. If you set it, it also holds for generators,
   * and when the caller's service has ended. Default: 30,000; a concurrent handler is abandoned after 5000.
   */
  readonly finishMs?: number;
  /** Interval between snapshots in ms, for kinds with `snapshot` and `restore`. Default: 60,000. */
  readonly snapshotMs?: number;
  /**
   * Time without messages in ms after which a durable actor is deleted, or up to an eighth later. Reminders and unsent messages keep it.
   * A new value counts from an actor's next message. Default: it stays.
   */
  readonly expireMs?: number;
  /** Allows `ctx.send`, and has the cluster look for waiting messages of this kind. Requires `durable`. Default: false. */
  readonly sends?: boolean;
  /**
   * The version of the kind's events and snapshots. Raise it when older code would misread them or leave a part out. Such code then
   * refuses the actors that have stored anything with this version, with `unavailable`, and their state stays. Default: 1.
   */
  readonly version?: number;
}

/** Marks the options of built-in kinds. Other packages repeat this symbol, so it need not be exported. */
const ownMark = Symbol.for('muster.actor.own');
const claimMark = Symbol.for('muster.actor.claim');

/** The paths of options that differ from the rule's name. */
const optionPaths: Readonly<Partial<Record<keyof ActorRules, string>>> = {
  size: 'mailbox.size',
  overflow: 'mailbox.overflow',
  policy: 'restart.policy',
  maxRestarts: 'restart.maxRestarts',
  withinMs: 'restart.withinMs',
  waiting: 'restart.waiting',
  wallMs: 'limits.wall',
};

/** The names of all options, by their prefix. `checks` validates their values, also those that an executor sends. */
const known = {
  '': [
    ...['durable', 'isolation', 'limits', 'mailbox', 'restart', 'throws'],
    ...['idleMs', 'startMs', 'stopMs', 'finishMs', 'snapshotMs', 'expireMs'],
    ...['sends', 'version', 'migrate', 'migrateEvent'],
    ...[
      'init',
      'handlers',
      'args',
      'concurrent',
      'terminate',
      'trapExit',
      'onReminder',
      'onSubscribe',
      'apply',
      'snapshot',
      'restore',
    ],
  ],
  'mailbox.': ['size', 'overflow'],
  'restart.': ['policy', 'maxRestarts', 'withinMs', 'waiting'],
};

/** Finds unknown options, e.g. typos. @throws ClusterError `bad_options` */
function checkNames(kind: string, options: object, within: keyof typeof known): void {
  if (Object.keys(options).length === 0) return; // Each command about a log has such options.
  const rules = Object.fromEntries(known[within].map((name) => [name, anything]));
  checkOptions({ ...options }, rules, { of: `the actor "${kind}"`, within, context: (detail) => ({ detail }) });
}

/** Optional abilities of a kind. */
export interface ActorCapabilities {
  /** It has `snapshot` and `restore`. */
  readonly keeps?: boolean;
  /** It has `trapExit`. */
  readonly traps?: boolean;
  /** It has `onReminder`. */
  readonly reminds?: boolean;
}

/** Creates the rules of a kind. @throws ClusterError `bad_options` with the name of the invalid option. */
export function rulesOf(
  kind: string,
  runOptions: ActorManner,
  { keeps = false, traps = false, reminds = false }: ActorCapabilities = {},
): ActorRules {
  const { mailbox = {}, restart = {}, idleMs = 600_000, snapshotMs = 60_000 } = runOptions;
  checkNames(kind, runOptions, '');
  checkNames(kind, mailbox, 'mailbox.');
  checkNames(kind, restart, 'restart.');
  const mayShare =
    runOptions.isolation !== 'exclusive' && !limitsProcess(runOptions.limits ?? {}) && !(ownMark in runOptions);
  const rules: ActorRules = {
    isolation: runOptions.isolation ?? 'exclusive',
    size: mailbox.size ?? 1_000,
    overflow: mailbox.overflow ?? 'reject',
    policy: restart.policy ?? 'permanent',
    maxRestarts: restart.maxRestarts ?? 3,
    withinMs: restart.withinMs ?? 5_000,
    waiting: restart.waiting ?? 'keep',
    throws: runOptions.throws ?? 'reply',
    idleMs: idleMs === 'never' ? 0 : nonZero(idleMs),
    startMs: runOptions.startMs ?? 30_000,
    stopMs: runOptions.stopMs ?? 5_000,
    snapshotMs: keeps ? nonZero(snapshotMs) : 0,
    wallMs: runOptions.limits?.wall === undefined ? 0 : Math.max(1, Math.ceil(runOptions.limits.wall)),
    traps,
    durable: runOptions.durable ?? false,
    ...(mayShare && { mayShare }),
    ...(runOptions.finishMs !== undefined && { finishMs: runOptions.finishMs }),
    ...(runOptions.expireMs !== undefined && { expireMs: runOptions.expireMs }),
    ...(reminds && { reminds }),
    ...(runOptions.sends !== undefined && { sends: runOptions.sends }),
    ...(runOptions.version !== undefined && { version: runOptions.version }),
    ...(ownMark in runOptions && { isOwn: true }),
    ...(claimMark in runOptions && { claimMs: runOptions[claimMark] as number }),
  };
  const wrong = wrongRule(rules);
  if (wrong === undefined) return rules;
  const value = { ...rules, idleMs, snapshotMs }[wrong];
  throw badOptions(
    `The actor "${kind}": ${optionPaths[wrong] ?? wrong} must be ${checks[wrong].is}; got ${JSON.stringify(value)}.`,
    { detail: wrong },
  );
}

/** In rules, 0 means never, but it is not a valid option. */
function nonZero(ms: number): number {
  return ms === 0 ? -1 : ms;
}

/** A concurrent handler holds up nobody, and often waits on purpose. So it is abandoned sooner. */
const defaultFinishMs = { occupying: 30_000, concurrent: 5_000 };

/** How long a job and its requests outlive its caller, in ms. Undefined: not at all. The reader of a stream leaves on purpose. */
export function requestsMs({ stream, actor }: Pick<JobEntry, 'stream' | 'actor'>): number | undefined {
  if (stream || actor === undefined || actor.rules.isOwn === true || actor.order !== undefined) return undefined;
  return actor.rules.finishMs ?? defaultFinishMs[actor.concurrent ? 'concurrent' : 'occupying'];
}

/** Whether the actors of a kind are woken without a caller. */
export function wakes({ reminds, sends, expireMs }: ActorRules): boolean {
  return reminds === true || sends === true || expireMs !== undefined;
}

/** Whether the state of such an actor is kept in snapshots alone. */
export function hasSnapshots({ snapshotMs, durable }: ActorRules): boolean {
  return snapshotMs > 0 && !durable;
}

/** Whether the next activation of such an actor continues with the same state. */
export function keepsState({ snapshotMs, durable }: ActorRules): boolean {
  return snapshotMs > 0 || durable;
}
