// The pool's form of a request for an executor, and predicates over its kinds.

import type {
  ActorRequest,
  BuiltinRequest,
  FunctionRequest,
  GeneratorRequest,
  SharedRequest,
} from '../contract/executor.ts';

/** The pool measures a function, and may hold it back, only if it has come as a `PendingJob`. Otherwise it has no name. */
interface PoolFunction extends FunctionRequest {
  readonly name?: string;
  readonly waitsForProcessor?: (() => void) | undefined;
}

interface PoolGenerator extends GeneratorRequest {
  /** See `JobEntry`. A finite generator always counts as being read. */
  readonly isFinite: boolean;
  /** It is finite and has no shard, so it may request other jobs. */
  readonly mayRequest: boolean;
}

/** An `ExecutorRequest` with the facts that the pool adds. `spawnKey` identifies its spawn limits, see `keyOf`. */
export type PoolRequest = (PoolFunction | PoolGenerator | SharedRequest | ActorRequest | BuiltinRequest) & {
  readonly spawnKey: string;
};

type OfKind<Kind extends PoolRequest['kind']> = Extract<PoolRequest, { readonly kind: Kind }>;

/** Whether its task has the executor to itself. */
export function isExclusive(request: PoolRequest): request is OfKind<'function' | 'generator'> {
  return request.kind === 'function' || request.kind === 'generator';
}

/** Whether it is for an actor of either kind. No job may have run in a spare that it takes, since the actor would keep leftovers alive. */
export function isForActor(request: PoolRequest): request is OfKind<'actor' | 'builtin'> {
  return request.kind === 'actor' || request.kind === 'builtin';
}

/** Whether its task may never end, but gets a turn among waiting calls. */
export function takesTurns({ kind }: PoolRequest): boolean {
  return kind === 'shared' || kind === 'generator';
}

/** Whether it is for a measured job that ends by itself. Only those wait for processors or memory while an executor is free. */
export function isThrottled(
  request: PoolRequest,
): request is OfKind<'function' | 'generator'> & { readonly name: string } {
  return request.kind === 'function' ? request.name !== undefined : request.kind === 'generator' && request.isFinite;
}

/** The number of executors for these requests. Those that share need one for each incarnation and spawn key. */
export function executorsFor(requests: readonly PoolRequest[]): number {
  const shared = requests.filter((request) => !isExclusive(request));
  const groups = new Set(shared.map(({ incarnation, spawnKey }) => `${incarnation} ${spawnKey}`));
  return requests.length - shared.length + groups.size;
}
