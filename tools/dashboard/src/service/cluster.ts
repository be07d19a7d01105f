// The parts of a service's `Cluster` that the dashboard uses, and a timeout for its calls to actors.
import { systemClock, within } from '@muster/base';
import type { ClusterLoad } from '@muster/coordinator';
import type { NodeInfo, RequestPlan } from '@muster/coordinator';
import type { Queue } from '@muster/queue/client';

/** The cluster events that the dashboard listens to: the plan of each request when it is over. A `Cluster` is one. */
export interface RequestEvents {
  on(event: 'request', listener: (plan: RequestPlan) => void): unknown;
  off(event: 'request', listener: (plan: RequestPlan) => void): unknown;
}

interface Actor {
  call(handler: string, args?: unknown, options?: { readonly signal?: AbortSignal }): Promise<unknown>;
  stream(handler: string, args?: unknown, options?: { readonly signal?: AbortSignal }): AsyncIterable<unknown>;
}

/** The metrics of a service, as far as the dashboard reads them. */
export interface ServiceMetrics {
  readonly families: readonly {
    readonly name: string;
    readonly samples: readonly { readonly labels: Readonly<Record<string, string>>; readonly value: unknown }[];
  }[];
}

export type ServiceQueue = Pick<Queue, 'stats' | 'get' | 'pause' | 'resume' | 'runNow' | 'retry' | 'cancel'>;

/** The parts of a service's cluster that the dashboard uses. A `Cluster` is one. */
export interface ServiceCluster extends RequestEvents {
  readonly load: ClusterLoad;
  requests(options?: { readonly limit?: number }): readonly RequestPlan[];
  metrics(): ServiceMetrics;
  actor(kind: string, key: string): Actor;
  nodes(): readonly NodeInfo[];
  queue(name: string, options?: { readonly timeout?: number }): ServiceQueue;
}

/** How long the page waits for an actor, in ms. */
const timeoutMs = 3_000;

/** Returns the answer of an actor if it comes soon, so that an actor that cannot start does not block the page. */
export function answerSoon<T>(answer: Promise<T>, ms: number = timeoutMs): Promise<T> {
  return within(answer, { ms, clock: systemClock }, () => {
    throw new Error(`No answer within ${ms / 1_000} s.`);
  });
}
