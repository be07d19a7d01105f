import { ClusterError } from '@muster/rexi';
import type { HostedTask, RunMessage } from '@muster/worker/extension';
import { TaskContext } from '@muster/worker/extension';
import type { HandlerContext } from './define/actor.ts';
import type { ActorTask } from './executor/actor-task.ts';

/** Adds the methods of actor handlers, such as `record`, to the context of a job. In other jobs they throw. */
export class RecordingContext extends TaskContext implements HandlerContext<unknown> {
  readonly #task: HostedTask;

  constructor(task: HostedTask, message: RunMessage, part?: unknown) {
    super(task, message, part);
    this.#task = task;
  }

  /** Only messages have it. */
  get key(): string {
    return (this.#task.resident as ActorTask | undefined)?.key as string;
  }

  get publish(): HandlerContext<unknown>['publish'] {
    return (message) => this.#actorThatCan('publish').publish(this.#task, message);
  }

  get record(): HandlerContext<unknown>['record'] {
    return (...events) => this.#actorThatCan('record events').record(this.#task, events);
  }

  get saved(): HandlerContext<unknown>['saved'] {
    return async () => this.#actorThatCan('wait for a log').saved(this.#task);
  }

  get remind(): HandlerContext<unknown>['remind'] {
    return (name, when, message) => this.#actorThatCan('set reminders').remind(this.#task, name, when, message);
  }

  get send(): HandlerContext<unknown>['send'] {
    return (to, handler, args) => this.#actorThatCan('use ctx.send').send(this.#task, to, handler, args);
  }

  get cancelReminder(): HandlerContext<unknown>['cancelReminder'] {
    return (name) => this.#actorThatCan('cancel reminders').cancelReminder(this.#task, name);
  }

  get delete(): HandlerContext<unknown>['delete'] {
    return () => this.#actorThatCan('delete an actor').delete(this.#task);
  }

  override drained(): void {
    super.drained();
    (this.#task.resident as ActorTask | undefined)?.endSubscriptions();
  }

  #actorThatCan(what: string): ActorTask {
    const { resident, job } = this.#task;
    if (resident !== undefined) return resident as ActorTask;
    throw new ClusterError('bad_options', `The job "${job.name}" cannot ${what}; only messages of durable actors can.`);
  }
}
