import type { HostedTask } from '../../executor/host.ts';
import type { LoadedJob } from '../../job/load.ts';
import { notSerializable } from '../../executor/tasks/failure.ts';
import { RunningTask } from '../../executor/tasks/running-task.ts';
import { isSubscription } from '../define/orders.ts';
import type { DurableState } from './durable-state.ts';
import type { Gate } from './gate.ts';

interface ChangesOptions {
  readonly actor: RunningTask;
  readonly durable: DurableState;
  readonly gate: Gate;
  /** The running messages by their numbers. */
  readonly messages: ReadonlyMap<number, RunningTask>;
  readonly crash: (error: unknown) => void;
}

/**
 * Decides when an actor whose state is stored itself looks for changes: when a handler or a timer ends, and before either lets others
 * see the state. So what a handler does up to then is saved together.
 */
export class Changes {
  readonly #options: ChangesOptions;

  constructor(options: ChangesOptions) {
    this.#options = options;
    options.durable.output.beforeShowing = (id) => {
      const by = options.messages.get(id);
      // What was published has been captured, and there may be a thousand subscribers.
      return (by !== undefined && isSubscription(by.job)) || this.capture(by);
    };
  }

  /** However the handler ends, its changes are recorded before that is reported. */
  around(run: LoadedJob['run'], isStream: boolean): LoadedJob['run'] {
    const ended = (ctx: object): void => void this.capture(this.#messageOf(ctx));
    if (!isStream) return (args, ctx) => (async () => run(args, ctx))().finally(() => ended(ctx));
    return async function* (args, ctx) {
      try {
        return yield* run(args, ctx) as AsyncGenerator;
      } finally {
        ended(ctx);
      }
    };
  }

  /** Records what has changed. If that is impossible, the actor crashes and continues with its saved state, and false is returned. */
  capture(by: HostedTask | undefined): boolean {
    const { actor, durable, gate, crash } = this.#options;
    if (actor.state === 'ended') return true;
    const author = authorOf(gate, by) ?? actor;
    try {
      durable.capture(author);
      return true;
    } catch (error) {
      // What it has sent or published must not be saved without the state.
      durable.keyed.drop();
      if (author !== actor) author.lose(notSerializable(error));
      crash(error);
      return false;
    }
  }

  #messageOf(ctx: object): RunningTask | undefined {
    const { gate, messages } = this.#options;
    return authorOf(gate, undefined) ?? [...messages.values()].find(({ context }) => context === ctx);
  }
}

/** Changes belong to the message that occupies the actor, whoever shows them, since they must be saved with its idempotency key. */
export function authorOf({ inside }: Gate, by: HostedTask | undefined): RunningTask | undefined {
  return [inside, by].find((task): task is RunningTask => task instanceof RunningTask && task.state !== 'ended');
}
