// Builds the proxies through which users call jobs and actors by name, e.g. `cluster.actors.kind(key).handler(args)`. A
// "verb" is a way to run a job, such as `hedged` or `scatter`.

import { isReservedName } from './job-name.ts';

/** The methods of a job. `one` is the same as calling the job. */
const verbs = [
  'hedged',
  'quorum',
  'all',
  'broadcast',
  'stream',
  'cover',
  'merge',
  'unordered',
  'scatter',
  'reduce',
  'groups',
] as const;

type Ask = (job: string, args: unknown, options: never) => unknown;

/** An object that can run any job by its name. */
export type Caller = { readonly [Verb in 'call' | (typeof verbs)[number]]: Ask } & {
  readonly map?: (job: string, items: never, options: never) => unknown;
};

type Verbs = ((args?: unknown, options?: never) => unknown) & Record<string, unknown>;

/**
 * Returns a proxy on which every property is a job of that name, except names that tools look up on any value: inspecting a
 * handle must not run a job. The node rejects unknown jobs.
 */
export function verbsOf(caller: Caller): unknown {
  return byName((job) => verbsOfJob(caller, job));
}

type ActorAt = (kind: string, key: string, options: never) => { readonly call: Ask; readonly stream: Ask };

/**
 * Returns the proxy `cluster.actors`: each property is a kind of actor, and each property of an actor is a handler.
 * `more` returns extra methods of a kind.
 */
export function kindsOf(actorAt: ActorAt, more?: (kind: string) => object): unknown {
  const handlersOf = (actor: ReturnType<ActorAt>): unknown =>
    byName((handler) =>
      Object.assign((args: unknown, options: never) => actor.call(handler, args, options), {
        stream: (args: unknown, options: never) => actor.stream(handler, args, options),
      }),
    );
  return byName((kind) =>
    Object.assign((key: string, options: never) => handlersOf(actorAt(kind, key, options)), more?.(kind)),
  );
}

const plain = Object.freeze({});

function byName(make: (name: string) => object): unknown {
  const made = new Map<string, object>();
  return new Proxy(plain, {
    get: (_target, name) => {
      const known = made.get(name as string);
      if (known !== undefined) return known;
      if (typeof name !== 'string' || isReservedName(name)) return Reflect.get(plain, name) as unknown;
      const value = make(name);
      made.set(name, value);
      return value;
    },
  });
}

function verbsOfJob(caller: Caller, job: string): Verbs {
  const one = (args?: unknown, options?: never): unknown => caller.call(job, args, options as never);
  const others = verbs.map((verb) => [
    verb,
    (args?: unknown, options?: never) => caller[verb](job, args, options as never),
  ]);
  const map = (items?: unknown, options?: never): unknown => caller.map?.(job, items as never, options as never);
  return Object.assign(one, { one, map }, Object.fromEntries(others)) as Verbs;
}
