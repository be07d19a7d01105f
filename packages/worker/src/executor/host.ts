import type { Clock, ValueCodec } from '@muster/rexi';
import type { SoleRefs, Store } from '@muster/store';
import type { MessageContext } from '../actor/define/actor.ts';
import type { LoadedJob } from '../job/load.ts';
import type { Holder } from './job-contexts.ts';
import type { Locals } from './locals.ts';
import type { Notices } from './tasks/notices.ts';
import type { Turn } from './turn.ts';
import type { FromExecutor } from '../wire/messages.ts';
import type { Report } from '../wire/report.ts';

/** A running job, as its context and the executor see it. */
export interface HostedTask extends Holder {
  readonly id: number;
  readonly host: Host;
  readonly job: LoadedJob;
  readonly context: Pick<MessageContext<unknown>, 'ref' | 'deadline' | 'trace' | 'signal'>;
  /** The actor that gets this message. Undefined: it is no message. */
  readonly actor: HostedActor | undefined;
  readonly state: 'open' | 'aborting' | 'ended';
  /** The number of ticks of `BusySigns` at its last step. */
  steppedAt: number;
  readonly notices: Notices;
  /** Whether promises of `ctx.waitUntil` are pending. */
  readonly hasLatePromises: boolean;
  waitUntil(promise: PromiseLike<unknown>): void;
  keepObjects(keys: readonly string[]): void;
  report(report: Pick<Report, 'is'> & Partial<Report>): void;
}

/** An actor, as its messages see it. */
export interface HostedActor extends HostedTask {
  readonly key: string;
  /** The names of its concurrent handlers. */
  readonly concurrent: readonly string[];
  /** Changes the state durably. `by`: the message that does so, or this actor. @throws ClusterError */
  record(by: HostedTask, events: readonly unknown[]): void;
  /** Sends the durable message that `pack` returns. @throws ClusterError */
  send(by: HostedTask, pack: () => Uint8Array): void;
  /** Waits for the log. @throws ClusterError */
  saved(by: HostedTask): Promise<void>;
  /** Sets or cancels a reminder, or deletes the actor. @throws ClusterError */
  change(by: HostedTask, operation: 'remind' | 'delete', payload: Uint8Array): void;
  /** The actor fails because of an uncaught error. */
  blame(error: unknown): void;
  /** Whether the message has not begun, because a timer or a snapshot occupies the actor. */
  keepsWaiting(message: HostedTask): boolean;
  /** A message has ended. */
  left(message: HostedTask): void;
}

/** The functions of the executor that a running job needs. */
export interface Host {
  readonly node: string;
  readonly dataDir: string;
  readonly clock: Clock;
  readonly turn: Turn;
  /** For arguments, rows and values. Owned and borrowed objects move with them. */
  readonly codec: ValueCodec;
  /** Whether the agent takes results, and arguments for other jobs, that are as large as objects. */
  readonly sendsLarge: boolean;
  /** For data without a receiver, such as log lines. Owned and borrowed objects are refused. */
  readonly plainCodec: ValueCodec;
  /** For snapshots of actors and for their event lists, without a size limit. */
  readonly snapshotCodec: ValueCodec;
  readonly store: Store;
  /** For results of child jobs. Undefined: the agent is too old, or time is virtual. */
  readonly soleRefs?: SoleRefs | undefined;
  readonly locals: Locals;
  /** The batch of `rows` may be overwritten after the call. */
  send(word: FromExecutor): void;
  /** The same, past the `ActorOutput` of a durable actor. */
  transmit(word: FromExecutor): void;
  /** Sends a request to the agent for the job. @throws the agent's error */
  ask(task: HostedTask, operation: string, payload: Uint8Array): Promise<Uint8Array>;
  /** Sends pending messages now, because this turn may never end. */
  flush(): void;
  /** Runs code of the job in its own async context, so that uncaught errors can be assigned to it. */
  inside<T>(task: HostedTask, run: () => T): T;
  /** Whether this process is to be replaced. */
  readonly isSpoiled: boolean;
  /** Something is left in this process that only its end removes. */
  spoil(why: string): void;
  /** Returns a function that says what the only job has opened from now on, and has not closed. `allowsPools`: not connections. */
  watchWork(allowsPools: boolean): ((ownThreads?: number) => Promise<string>) | undefined;
  /** False: the agent is too old for work after a reply. */
  readonly allowsLateWork: boolean;
  /** Whether HTTP requests of the job are in flight. */
  hasRequests(task: HostedTask): boolean;
  /** Calls `then` when the HTTP requests that user code has just begun can be seen, still in this turn. */
  afterRequests(then: () => void): void;
  /** A job has got on, which shows that the process is not blocked. */
  step(task: HostedTask): void;
  /** Runs internal code whose store operations belong to the job. */
  as<T>(task: HostedTask, run: () => T): T;
  /** Whether too much output waits for the socket. Then `again` is called when there is room. */
  congested(again: () => void): boolean;
  /** Releases the owned and borrowed objects in the job's arguments. Without any, `then` is called at once. */
  release(task: HostedTask, then: () => void): void;
  ended(task: HostedTask): void;
}
