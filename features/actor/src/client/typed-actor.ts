// The public types of actor handles (`cluster.actor`, `cluster.actors`), inferred from an actor's definition.

import type { ReservedName, RowReader } from '@muster/rexi';
import type { ActorCallOptions, ActorStreamOptions, FirstOf, RowStream, Sendable, Wire } from '@muster/coordinator';
import type { ActorLink } from './link.ts';
import type { ActorMonitor } from './monitor.ts';

type Handler = (state: never, args: never, context: never) => unknown;

/** The handlers of an actor that `actor()` defined. */
type HandlersOf<A> = A extends { readonly '~handlers'?: infer Handlers } ? NonNullable<Handlers> : never;

/** The arguments that a caller passes: the input of the handler's schema, or the handler's parameter. */
type ArgsOf<A, Name extends keyof HandlersOf<A>> = A extends {
  readonly '~args'?: { readonly [N in Name]: infer Schema };
}
  ? InputOf<Schema>
  : HandlersOf<A>[Name] extends (state: never, ...rest: infer Rest) => unknown
    ? FirstOf<Rest>
    : never;
type InputOf<Schema> = Schema extends { readonly '~standard': { readonly types?: infer Types } }
  ? NonNullable<Types> extends { readonly input: infer Input }
    ? Input
    : unknown
  : never;
type ReturnOf<F> = F extends Handler ? ReturnType<F> : never;
type RowOf<F> = ReturnOf<F> extends AsyncGenerator<infer Row, unknown, unknown> ? Row : never;

/** Handlers that return one value, and handlers that yield rows. */
type Callable<H> = { [Name in keyof H]: [RowOf<H[Name]>] extends [never] ? Name : never }[keyof H] & string;
type Streamable<H> = { [Name in keyof H]: [RowOf<H[Name]>] extends [never] ? never : Name }[keyof H] & string;

/** `args` is optional if the handler takes none. */
type ArgsAndOptions<Args, Options> = [undefined] extends [Args]
  ? [args?: Sendable<Args>, options?: Options]
  : [args: Sendable<Args>, options?: Options];

/** A handle of an actor anywhere in the cluster. Creating it starts nothing. */
export interface ActorHandle {
  readonly kind: string;
  readonly key: string;
  /** Watches the running actor. If it is not running, `down` resolves at once. Starts nothing. */
  monitor(): ActorMonitor;
  /**
   * Links two actors, so that both end when one of them ends. Starts actors that are not running. A kind with
   * `trapExit` gets a message instead and continues. This process holds the link: if it dies, both actors end.
   * @throws ClusterError `bad_options` if `other` is not an actor of this cluster
   */
  link(other: ActorHandle): ActorLink;
  /**
   * Deletes a durable actor with its reminders, after the messages that wait for it. Resolves when its data has left the log's store, also if
   * there was none. The next message begins with `init`.
   * @throws ClusterError `bad_options` for a kind that is not durable
   */
  delete(options?: Pick<ActorCallOptions, 'signal' | 'timeout'>): Promise<void>;
}

/** An actor with known types. */
export interface TypedActor<A> extends ActorHandle {
  /** Calls a handler. @throws ClusterError, JobError */
  call<Name extends Callable<HandlersOf<A>>>(
    handler: Name,
    ...rest: ArgsAndOptions<ArgsOf<A, Name>, ActorCallOptions>
  ): Promise<Wire<Awaited<ReturnOf<HandlersOf<A>[Name]>>>>;
  /** Streams the rows of a handler. */
  stream<Name extends Streamable<HandlersOf<A>>>(
    handler: Name,
    ...rest: ArgsAndOptions<ArgsOf<A, Name>, ActorStreamOptions>
  ): RowStream<Wire<RowOf<HandlersOf<A>[Name]>>>;
}

/** An actor with unknown types. */
export interface PlainActor extends ActorHandle {
  call(handler: string, args?: unknown, options?: ActorCallOptions): Promise<unknown>;
  stream(handler: string, args?: unknown, options?: ActorStreamOptions): RowStream<unknown>;
}

/** The handle of an actor, with the types of its handlers if its kind `A` is known. */
export type ActorOf<A> = unknown extends A ? PlainActor : TypedActor<A>;

/**
 * One item of a subscription: a message, or how many were missed at this point. `Infinity`: an actor that is not
 * durable has started again, so the number is unknown.
 */
export type Published<Message> =
  | { readonly message: Message; readonly missed?: undefined }
  | { readonly missed: number; readonly message?: undefined };

/** The handlers of one actor as methods. Those with a name that every value has, such as `then`, need `cluster.actor`. */
type Methods<A, H = HandlersOf<A>> = {
  readonly [Name in keyof H as Exclude<Name & string, ReservedName>]: [RowOf<H[Name]>] extends [never]
    ? (
        ...given: ArgsAndOptions<ArgsOf<A, Name & keyof HandlersOf<A>>, ActorCallOptions>
      ) => Promise<Wire<Awaited<ReturnOf<H[Name]>>>>
    : {
        readonly stream: (
          ...given: ArgsAndOptions<ArgsOf<A, Name & keyof HandlersOf<A>>, ActorStreamOptions>
        ) => RowStream<Wire<RowOf<H[Name]>>>;
      };
};

/** The actors of one kind. */
interface Kind<A> {
  /** The actor with this key, wherever it lives. Its first message starts it. With `node`, it lives on that node. */
  (key: string, options?: { readonly node?: string }): Methods<A>;
  /**
   * Subscribes to what the actor with this key publishes, and keeps it running. Resolves when every later message will arrive or be reported as
   * `missed`. The subscription follows the actor through moves and crashes. It ends when you leave the loop, when the actor is deleted, and when the
   * cluster shuts down. An actor has at most `mailbox.size` subscribers.
   * @example
   * for await (const { message, missed } of await cluster.actors.room.subscribe<string>('lobby')) console.log(message ?? missed);
   * @throws ClusterError, JobError
   */
  subscribe<Message = unknown>(
    key: string,
    options?: { readonly node?: string; readonly signal?: AbortSignal },
  ): Promise<RowReader<Published<Message>>>;
}

type NameIfKind<Name, A> = [A] extends [never] ? never : '~handlers' extends keyof A ? Name : never;

/** All kinds of actors of a module by name. */
export type ActorKinds<Jobs> = {
  readonly [Name in Exclude<keyof Jobs, ReservedName> as NameIfKind<Name, Jobs[Name]>]: Kind<Jobs[Name]>;
};
