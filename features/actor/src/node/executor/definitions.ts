// Turns the actors and queues that a jobs module exports into the jobs of an executor: one job for each handler.

import { badOptions } from '@muster/base';
import type { Definitions, JobLimits, LoadedJob } from '@muster/worker/extension';
import { checkName, entry, hasMark, isRun, needsOwnProcess } from '@muster/worker/extension';
import { type Actor, actorMark } from '../define/actor.ts';
import { readKind } from '../define/kind.ts';
import { isSubscription } from '../define/commands.ts';
import { ActorKind } from './actor-kind.ts';
import type { MessageJob } from './actor-task.ts';

/** Reads the results of `actor()` in a jobs module. */
export const actorDefinitions: Definitions = { mark: actorMark, prepare: nameQueues, describe: messages };

/** The messages of an actor kind: a job `kind.handler` for each handler. */
function messages(kind: string, actor: Actor): LoadedJob[] {
  checkName(kind);
  const { handlers, concurrent, schemas, rules } = readKind(kind, actor.options);
  const all = Array.from(handlers, ([name, handler]) => ({
    ...entry(`${kind}.${name}`, { run: handler as never, isolation: rules.isolation, args: schemas.get(name) }),
    actor: { kind, concurrent: concurrent.has(name), rules },
    handler,
  })).map((message) => withLimits(kind, actor, message));
  const tasks = new ActorKind(kind, actor, all[0] as MessageJob);
  return all.map((message) => ({ ...message, kind: tasks }));
}

/** Limits of messages are an option of their actor kind. */
function withLimits(kind: string, { options: said }: Actor, message: MessageJob): MessageJob {
  const { limits } = said as { readonly limits?: JobLimits };
  if (limits === undefined || isSubscription(message)) return message;
  if (limits.heap !== undefined)
    throw badOptions(
      `The actor "${kind}" limits heap, which is fixed when a process starts; limit its memory instead.`,
    );
  needsOwnProcess(message.name, limits, message.isolation);
  return { ...message, limits };
}

/** A registered symbol, since queues are of a package that nodes do not load. */
const queueMark: unique symbol = Symbol.for('muster.queue');
/** The key of a queue's method that returns the queues in its `renamedFrom`, with their names. */
const formerMark: unique symbol = Symbol.for('muster.queue.former');

/** Whether an export is a queue. Its `queueMark` method tells it its name and the jobs that it may run. */
function isQueue(value: unknown): value is {
  [queueMark](name: string, jobs: readonly string[]): void;
  [formerMark]?(name: string): [string, unknown][] | undefined;
} {
  return hasMark(value, actorMark) && queueMark in value;
}

function nameQueues(exports: [string, unknown][]): void {
  for (const former of exports.flatMap(([name, one]) => (isQueue(one) && one[formerMark]?.(name)) || [])) {
    if (exports.some(([name]) => name === former[0]))
      throw badOptions(
        `"${former[0]}" is in renamedFrom of a queue, so nothing else in the module can have that name.`,
      );
    exports.push(former);
  }
  for (const [name, exported] of exports) {
    if (!isQueue(exported)) continue;
    const [first] = exports.find(([, other]) => other === exported) ?? [];
    if (first !== name)
      throw badOptions(
        `"${first}" and "${name}" are the same queue, which can have only one name; call queue() for each.`,
      );
    exported[queueMark](
      name,
      exports.flatMap(([job, other]) => (isRun(other) ? job : [])),
    );
  }
}
