// The public function `actor()`, with which a jobs module declares a kind of actor, and the types of its options and
// contexts.

import type { Timer } from '@muster/rexi';
import type { JobContext, StandardSchema } from '@muster/worker/extension';
import type { ActorManner } from './actor-rules.ts';

/**
 * Marks the results of `actor()`. It is a global symbol, so that several copies of this package can be used together.
 */
export const actorMark: unique symbol = Symbol.for('muster.actor');

/**
 * Why an actor ends. `crashed`: an error. `idle`: it got no messages for a while. `closing`: its node drains or closes.
 * `moved`: another node runs it from now on. `linked`: a linked actor has ended. `reloaded`: it restarts in another
 * process, because there is a new jobs module or its process is replaced. `deleted`: it was deleted, or has expired.
 */
export type ActorEnd = 'crashed' | 'idle' | 'closing' | 'moved' | 'linked' | 'reloaded' | 'deleted';

/** The end of a linked actor. */
export interface LinkedEnd {
  readonly kind: string;
  readonly key: string;
  /**
   * The same reason as for monitors, or `unreachable` if the node or the creator of the link was lost. Then the state
   * of the other actor is unknown.
   */
  readonly reason: string;
  /** The error of the actor, if it failed. */
  readonly cause?: string | undefined;
}

/** A reminder, as `onReminder` gets it. */
type DueReminder = {
  readonly name: string;
  readonly message: unknown;
  /** When it was due, in ms since the epoch. */
  readonly at: number;
  /** 1 at first, and more if earlier deliveries have failed. */
  readonly attempt: number;
};

/** When a reminder is due: after so many ms, at that date, or `every` so many ms. `first` is such a delay or date; default: `every`. */
type ReminderTime = number | Date | { readonly every: number; readonly first?: number | Date };

/** The context of an actor. Each message has its own context in addition. */
export interface ActorContext {
  /** The name of the actor within its kind. */
  readonly key: string;
  /** The ID of its node. */
  readonly node: string;
  /** The data directory of its node. */
  readonly dataDir: string;
  /** Aborted with the reason when the actor must end. */
  readonly signal: AbortSignal;
  /**
   * Calls `run` after `ms` milliseconds, between two messages. An error crashes the actor. The call is dropped if the
   * actor ends before.
   */
  after(ms: number, run: () => unknown): Timer;
  /** Changes the state of a durable actor outside of messages, like `record` in a handler. Not allowed in `init`. */
  record(...events: readonly unknown[]): void;
  /** Waits for the log of a durable actor, like `saved` in a handler. */
  saved(): Promise<void>;
  /** How a queue writes a warning to the node's log. @internal */
  warn?(what: 'failed' | 'trouble', fields: { readonly queue: string }): void;
}

/**
 * The context of `init` and `restore`. It is separate because tests write `ActorContext` by hand, so that type must not
 * get new members.
 */
export interface InitContext extends ActorContext {
  /**
   * Sets a reminder, like `remind` in a handler. In `init`, it only counts when the actor has stored nothing yet. So a later start neither
   * postpones the reminder, nor brings it back after it has fired or was cancelled.
   */
  remind(name: string, when: ReminderTime, message?: unknown): void;
  /** Publishes outside of messages, like `publish` in a handler. Not allowed in `init`. */
  publish(message: unknown): void;
}

/** Changes the state of a durable actor. */
export interface Recorder<Event> {
  /**
   * Records events of a durable actor. `apply` is called with each of them at once, and they are in the log before the
   * reply is sent. The events of one call are stored together or not at all, and may have 48 MiB.
   * @throws ClusterError `not_serializable`, without any change; `bad_options` if `apply` returns a new state; errors of `apply`, which crash the actor
   */
  record(...events: readonly Event[]): void;
  /**
   * Resolves when all events that the actor has recorded are in its log, and no other node has taken the actor over. Await it
   * before an effect that Muster does not carry, such as `fetch`.
   * @throws ClusterError `unavailable` if the actor has lost its log
   */
  saved(): Promise<void>;
  /**
   * Has `onReminder` called with this message after so many milliseconds, or at that date: also after crashes and restarts, and if the actor
   * is not running then. It replaces a reminder of the same name, and is in the log before the reply is sent. A name may have
   * 512 bytes, a message 64 KiB, and an actor 10,000 reminders with 16 MiB; a handler that sets more fails with `overloaded`.
   * With `every`, it recurs until it is cancelled or replaced. Its times do not drift, and those that pass while it is late are left out.
   * @throws ClusterError `bad_options`, `not_serializable`
   */
  remind(name: string, when: ReminderTime, message?: unknown): void;
  /**
   * Sends a one-way message to a handler of a durable actor. It takes effect there once, after this actor's earlier messages to the same
   * receiver, whatever crashes. It is saved with the events that are recorded beside it, or not at all. A handler that has an
   * `await` between the two crashes its actor, so record an event beside each later message. `args` may have 64 KiB. Requires `sends: true`.
   * @throws ClusterError `bad_options`, `not_serializable`. If events were recorded beside it, the actor crashes, and they are not saved
   */
  send(to: { readonly kind: string; readonly key: string }, handler: string, args?: unknown): void;
  /** Cancels the reminder of this name, if there is one. */
  cancelReminder(name: string): void;
  /**
   * Deletes this durable actor with its reminders. Its data has left the log's store before the reply is sent. Nothing
   * can be recorded afterwards, and the next message begins with `init`. Messages that it has sent are still delivered.
   * Concurrent messages that record, or go on for longer than `stopMs`, fail with `executor_lost`.
   */
  delete(): void;
}

/** The context members that the handlers of every actor have. */
interface OfActor {
  /** The name of the actor within its kind. */
  readonly key: string;
  /**
   * Sends a copy of the message to all subscribers, and waits for none of them. A durable actor first saves its changes. The message may
   * have 1 MiB. It is not stored: for subscribers that are behind, the actor keeps at most 10,000 messages with 8 MiB in memory.
   * @throws ClusterError `not_serializable`
   */
  publish(message: unknown): void;
}

/** The context of a job, and `record` for durable actors. A handler that asks for no more can be tested with one that is written by hand. */
export type MessageContext<Event = never> = JobContext & Recorder<Event>;

/** The context of a handler: a `MessageContext` with `key` and `publish`. */
export type HandlerContext<Event = never> = JobContext & Recorder<Event> & OfActor;

/** Handles one kind of message: a function that returns a value, or an async generator of rows. */
export type Handler<State, Args = never, Event = never> = (
  state: State,
  args: Args,
  ctx: MessageContext<Event>,
) => unknown;

type FullHandler<State, Args, Event> = (state: State, args: Args, ctx: HandlerContext<Event>) => unknown;

/** The arguments of a handler after validation by its schema. */
type Checked<Schemas, Name> = Name extends keyof Schemas
  ? Schemas[Name] extends StandardSchema<unknown, infer Args>
    ? Args
    : never
  : never;

/** The options of `actor`. */
export interface ActorOptions<State, Handlers, Schemas = object, Event = never, Snapshot = never> extends ActorManner {
  /**
   * Creates the state for this key, at the first message and after each crash. For a durable actor, recorded events are
   * applied to it afterwards; without `apply`, it runs at each start until the state is saved. A durable actor saves a first state that would
   * differ next time. To find that out, Muster may call `init` twice.
   */
  readonly init: (key: string, ctx: InitContext) => State | Promise<State>;
  /**
   * Schemas for the arguments of handlers, by handler name. Any Standard Schema works (Zod, Valibot, ArkType, …).
   * Invalid arguments cause `invalid_args`, without any effect on the actor. Default: no validation.
   */
  readonly args?: Schemas & { readonly [Name in keyof Schemas]: StandardSchema };
  /**
   * Applies a recorded event to the state of a durable actor: at once, and again after each restart. So it must depend
   * only on its arguments. It changes the state in place, and awaits nothing. One that returns the next state instead is refused
   * with `bad_options`; one that changes the state after an `await` crashes the actor or gets a warning. Requires `durable`.
   */
  readonly apply?: (state: State, event: Event) => void;
  /** The handlers by name. */
  readonly handlers: Handlers & {
    readonly [Name in keyof Handlers]: FullHandler<State, Checked<Schemas, Name>, Event>;
  } & {
    readonly [Name in keyof NoInfer<Schemas>]: unknown;
  };
  /**
   * Returns a serializable copy of the state. It is stored every `snapshotMs`, and when the actor ends without a crash.
   * `undefined`: removes the snapshot, so that the actor starts with `init` next time; a durable one has `ctx.delete()` for that. Requires `restore`.
   * In a durable kind without `apply`, it chooses what is stored: it runs after each message, and must not be `async`.
   */
  readonly snapshot?: (state: State) => unknown;
  /** Creates the state from the latest snapshot instead of `init`. Its type is the result of `snapshot`. */
  readonly restore?: (key: string, snapshot: Snapshot, ctx: InitContext) => State | Promise<State>;
  /** Returns a snapshot of the earlier version `from` as `restore` expects it now. Requires `version`. Default: it stays as it is. */
  readonly migrate?: (snapshot: never, from: number) => unknown;
  /** The same for an event and `apply`. It runs at each start, so it must depend only on its arguments. */
  readonly migrateEvent?: (event: never, from: number) => unknown;
  /**
   * Called between two messages when a linked actor has ended. Without it, this actor ends too. An error crashes the
   * actor.
   */
  readonly trapExit?: (state: State, ended: LinkedEnd) => unknown;
  /** Handles the reminders that `ctx.remind` has set, like messages. If it fails, it is undone and called again later, or kept as failed if it has saved changes. Requires `durable`. */
  readonly onReminder?: (state: State, reminder: DueReminder, ctx: HandlerContext<Event>) => unknown;
  /** Returns the messages that a new subscriber gets first, such as a history. It only reads, and may run while a handler awaits. */
  readonly onSubscribe?: (state: State) => readonly unknown[];
  /** Called once at the end of the actor, even after an error in a handler, but not if its process died. A durable actor saves its changes. */
  readonly terminate?: (state: State, reason: ActorEnd) => unknown;
  /** Handlers that may run at the same time as others. Default: none. */
  readonly concurrent?: readonly (keyof Handlers & string)[];
}

/** The same functions as unit tests may call them: with a context that is written by hand. The declarations of users can spell out an alias. */
type Testable<State, Handlers, Event, Snapshot> = {
  readonly init: (key: string, ctx: ActorContext) => State | Promise<State>;
  readonly restore?: (key: string, snapshot: Snapshot, ctx: ActorContext) => State | Promise<State>;
  readonly onReminder?: (state: State, reminder: DueReminder, ctx: MessageContext<Event>) => unknown;
  readonly handlers: {
    readonly [Name in keyof Handlers]: Handlers[Name] extends (
      state: infer S,
      args: infer Args,
      ctx: never,
    ) => infer Result
      ? (state: S, args: Args, ctx: MessageContext<Event>) => Result
      : unknown;
  };
};

/** A kind of actors, exported from a jobs module. */
export interface Actor<State = unknown, Handlers = unknown, Schemas = unknown, Event = never, Snapshot = never> {
  readonly [actorMark]: true;
  /** Only for type inference. Does not exist at run time. */
  readonly '~handlers'?: Handlers;
  /** The same for the callers' arguments if a schema transforms them. */
  readonly '~args'?: Schemas;
  /** The options that were passed to `actor`. Unit tests call `init`, `apply` and the `handlers` here. */
  readonly options: Testable<State, Handlers, Event, Snapshot> &
    ActorOptions<State, Handlers, Schemas, Event, Snapshot>;
}

/**
 * Describes a kind of actor: an object with a name and a state that lives on one node and handles one message at a time. Export it from your jobs
 * module.
 * @example
 * export const counter = actor({
 *   durable: true,
 *   init: () => ({ count: 0 }),
 *   handlers: { add: async (state, by: number) => (state.count += by) },
 * });
 * // In a service: await cluster.actors.counter('/home').add(1);
 */
export function actor<State, Handlers, Schemas = object, Event = never, Snapshot = never>(
  options: ActorOptions<State, Handlers, Schemas, Event, Snapshot>,
): Actor<State, Handlers, Schemas, Event, Snapshot>;
// `ReturnType<typeof actor>` takes the last of these, and every actor must fit that type.
export function actor<State, Handlers, Schemas = object, Event = never>(
  options: ActorOptions<State, Handlers, Schemas, Event>,
): Actor<State, Handlers, Schemas>;
export function actor(options: ActorOptions<unknown, unknown, unknown>): Actor {
  return Object.freeze({ [actorMark]: true as const, options }) as Actor;
}
