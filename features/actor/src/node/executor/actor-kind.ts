import type { ValueCodec } from '@muster/rexi';
import type {
  Failure,
  Host,
  RunMessage,
  RunnableJob,
  RunningTask,
  RunOptions,
  TaskKind,
  Tasks,
} from '@muster/worker/extension';
import { failure, FunctionTask, StreamTask } from '@muster/worker/extension';
import { requestsMs } from '../define/actor-rules.ts';
import type { Actor, LinkedEnd } from '../define/actor.ts';
import { haltOf, trapOf } from '../define/commands.ts';
import { ActorTask, type MessageJob } from './actor-task.ts';
import { haltTask } from './halt.ts';
import { KeyedTask, type MessageKey } from './keyed-task.ts';
import { inExtraProcess } from './shared-deadlines.ts';

/** Creates an executor's tasks for one kind of actor: the actor itself, or a message to it. */
export class ActorKind implements TaskKind {
  readonly title: string;
  readonly isOwn: boolean;
  /** The actor itself, the halt of a handler, and `trapExit` if it is defined. */
  readonly jobs: Map<string, RunnableJob> = new Map();
  readonly #options: Actor['options'];

  /** `first`: any of its messages. */
  constructor(kind: string, { options }: Actor, first: MessageJob) {
    this.title = `an actor of the kind "${kind}"`;
    this.isOwn = first.actor?.rules.isOwn === true;
    this.#options = options;
    // The schema belongs to a message.
    const own = { ...first, schema: undefined, kind: this };
    this.jobs.set(kind, own);
    this.jobs.set(haltOf(kind), { ...own, name: haltOf(kind), stream: false });
    const { trapExit } = options;
    if (trapExit === undefined) return;
    // It is a message without a sender.
    const handler = async (state: unknown, ended: LinkedEnd): Promise<void> => void (await trapExit(state, ended));
    const actor = first.actor && { ...first.actor, concurrent: false };
    const trap: MessageJob = { ...own, name: trapOf(kind), stream: false, actor, handler };
    this.jobs.set(trap.name, trap);
  }

  outlivesCaller(job: RunnableJob): boolean {
    return requestsMs(job) !== undefined;
  }

  /** The arguments of an actor's start contain its snapshot, which may be larger than a value. */
  codecOf({ actor }: RunMessage, host: Host): ValueCodec | undefined {
    return actor === undefined ? host.snapshotCodec : undefined;
  }

  start(order: RunOptions, tasks: Tasks): Failure | undefined {
    const { job, message } = order;
    if (message.actor !== undefined) {
      const start = job.name === haltOf(job.actor?.kind ?? '') ? startHalt : startMessage;
      return start(order, tasks.residents.get(message.actor), tasks);
    }
    const actor = new ActorTask(order, this.#options);
    if (order.message.shard.length > 0) inExtraProcess.add(actor);
    tasks.add(actor);
    tasks.residents.set(actor.id, actor);
    actor.begin(); // It reports `taken` itself after its `init`.
    return undefined;
  }
}

function startHalt(order: RunOptions, actor: unknown, tasks: Tasks): Failure | undefined {
  if (!(actor instanceof ActorTask)) return failure('executor_lost', 'The actor ended before its handler was cut off.');
  const task = haltTask(order, actor.occupant);
  tasks.add(task);
  tasks.begin(task);
  return undefined;
}

function startMessage(
  { host, message, job, args, inflows, part }: RunOptions,
  actor: unknown,
  tasks: Tasks,
): Failure | undefined {
  if (!(actor instanceof ActorTask) || !actor.isUp)
    return failure('executor_lost', 'The actor ended before its message started.');
  const task = messageOf({ host, message, job: actor.bound(job), args, inflows, part, resident: actor }, actor);
  if (task === undefined) return failure('unknown_job', 'The actor was reloaded, and takes no idempotency keys now.');
  tasks.add(task);
  actor.admit(task, job.actor?.concurrent === true, () => tasks.begin(task));
  return undefined;
}

/** Only a message with an idempotency key brings its address. Undefined: it cannot have one. */
function messageOf(order: RunOptions, { durable }: ActorTask): RunningTask | undefined {
  const { host, message, job } = order;
  if (message.shard.length === 0) return job.stream ? new StreamTask(order) : new FunctionTask(order);
  const key = host.plainCodec.unpack(message.shard) as MessageKey;
  return durable === undefined || job.stream ? undefined : new KeyedTask(order, durable, key);
}
