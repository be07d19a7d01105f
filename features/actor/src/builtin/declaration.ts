// Declares the built-in actors, on which queues, workflows and pipelines are built.

import { LogCheck } from './log-check.ts';

interface LifeContext {
  saved(): Promise<void>;
}

type Handler<State> = (state: State, args: never, ctx: never) => unknown;

/** The options of a durable actor. Options that are not listed here reach the node unchanged. */
interface OwnActorOptions<State, Context, Name extends string> {
  readonly init: (key: string, ctx: Context) => State;
  readonly restore: (key: string, snapshot: never, ctx: Context) => State | Promise<State>;
  readonly apply: (state: State, event: never) => void;
  readonly handlers: Readonly<Record<Name, Handler<State>>>;
  /** The handlers that need a weaker check than `LogCheck.strict`. */
  readonly logChecks?: { readonly [Each in NoInfer<Name>]?: 'recent' | 'none' };
  readonly [option: string]: unknown;
}

/**
 * Declares a built-in actor: a durable actor whose handlers check that it still owns its log. It cannot call `actor`,
 * because the worker imports the queue, which imports this package.
 */
export function ownActor<State extends object, Context extends LifeContext, Name extends string>(
  given: OwnActorOptions<State, Context, Name>,
): object {
  const { init, restore, apply, handlers, logChecks, ...rest } = given;
  const checks = new WeakMap<State, LogCheck>();
  const checkOf = (state: State): LogCheck => checks.get(state) as LogCheck;
  // The check uses the activation's context, because a request of a message gets no answer after that message has
  // ended.
  const begin = (state: State, ctx: Context): State => (checks.set(state, new LogCheck(() => ctx.saved())), state);
  // Without `finishMs`, a cancelled message that waited for a slow log would be killed, and the actor with it.
  const signalOf = (ctx?: { signal: AbortSignal }) => ('finishMs' in given ? undefined : ctx?.signal);
  const checked = (name: Name): Handler<State> => {
    const [handle, level] = [handlers[name], logChecks?.[name] ?? 'strict'];
    if (level === 'none') return handle;
    if (level === 'recent') return (state, args, ctx) => checkOf(state).recent(() => handle(state, args, ctx));
    if (handle.constructor.name !== 'AsyncGeneratorFunction')
      return (state, args, ctx) => checkOf(state).strict(() => handle(state, args, ctx), signalOf(ctx));
    return async function* (state, args, ctx) {
      return yield* checkOf(state).polled(handle(state, args, ctx) as AsyncIterable<unknown>);
    };
  };
  const options = {
    // Its process does not count among the executors of its node, which the jobs need.
    [Symbol.for('muster.actor.own')]: true,
    durable: true,
    // Each caller occupies the mailbox for as long as it waits or watches.
    mailbox: { size: 100_000 },
    ...rest,
    init: (key: string, ctx: Context) => begin(init(key, ctx), ctx),
    restore(key: string, snapshot: never, ctx: Context): State | Promise<State> {
      const state = restore(key, snapshot, ctx);
      return state instanceof Promise ? state.then((made: State) => begin(made, ctx)) : begin(state, ctx);
    },
    apply(state: State, event: never): void {
      apply(state, event);
      checkOf(state).wrote();
    },
    handlers: Object.fromEntries((Object.keys(handlers) as Name[]).map((name) => [name, checked(name)])),
  };
  return Object.freeze({ [Symbol.for('muster.actor')]: true, options });
}
