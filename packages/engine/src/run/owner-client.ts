import { ClusterError, pause, systemClock, type Clock } from '@muster/base';
import type { DocumentChange, Draft } from '../document/owner.ts';
import type { OwnerReply, DocumentPort } from '../document/port.ts';
import type { Question } from '../document/queries.ts';
import { explained, valueOf } from './reply.ts';

interface Bounds {
  readonly signal?: AbortSignal;
  readonly timeout?: number;
}

/** An actor, as services and jobs address it. */
export interface ActorLike {
  call(handler: string, args?: unknown, options?: Bounds): Promise<unknown>;
  stream(handler: string, args?: unknown, options?: Bounds): AsyncIterable<unknown>;
}

/** A handle with which the owner of a run can be addressed: a cluster, or a job's handle on it. */
export interface WithActors {
  actor(kind: string, key: string): ActorLike;
}

/** The kind of the owners of runs, as users export it. */
export const runsKind = 'runs';

/** Milliseconds between two attempts, and how many: as long as a node may take to start a lost owner again. */
const pauseMs = 50;
const attempts = 200;

/**
 * Sends messages to the owner of one run, again if the owner was lost. All of them may arrive twice. A run may take hours, so the default
 * timeout of the cluster handle does not apply.
 */
export class OwnerClient implements DocumentPort {
  readonly #actor: ActorLike;
  readonly #clock: Clock;

  constructor(cluster: WithActors, run: string, clock: Clock = systemClock) {
    this.#actor = cluster.actor(runsKind, run);
    this.#clock = clock;
  }

  /** @throws EngineError, ClusterError */
  async call(handler: string, args?: unknown): Promise<{ readonly value: unknown } | { readonly again: true }> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return valueOf(await this.#actor.call(handler, args, { timeout: Infinity }));
      } catch (error) {
        if (!isPassing(error) || attempt === attempts) throw explained(error);
        await pause(pauseMs, { clock: this.#clock });
      }
    }
  }

  /** For handlers that know no transactions. */
  async value(handler: string, args?: unknown): Promise<unknown> {
    const answer = await this.call(handler, args);
    return 'again' in answer ? undefined : answer.value;
  }

  stream(handler: string, args: unknown, signal: AbortSignal): AsyncIterable<unknown> {
    return this.#actor.stream(handler, args, { signal, timeout: Infinity });
  }

  async ask(question: Question, draft?: Draft): Promise<OwnerReply> {
    const answer = await this.call('ask', { question, draft });
    return 'again' in answer ? answer : (answer.value as OwnerReply);
  }

  async commit(draft: Draft): Promise<number | { readonly again: true }> {
    const answer = await this.call('commit', { draft });
    return 'again' in answer ? answer : (answer.value as number);
  }

  async abort(draft: string): Promise<void> {
    await this.call('abort', draft);
  }

  async *watch(after: number | undefined, signal: AbortSignal): AsyncGenerator<DocumentChange> {
    let seen = after;
    while (!signal.aborted) {
      try {
        for await (const row of this.stream('watch', { after: seen }, signal)) {
          const change = valueOf(row);
          if ('again' in change) continue;
          const told = change.value as DocumentChange;
          seen = told.revision;
          yield told;
        }
        return;
      } catch (error) {
        if (signal.aborted) return;
        if (!isPassing(error)) throw explained(error);
        await pause(pauseMs, { clock: this.#clock });
      }
    }
  }
}

/** The owner or its node was lost, and will be there again. */
export function isPassing(error: unknown): boolean {
  return error instanceof ClusterError && error.retryable;
}
