// The transport of a queue handle: sends its messages to the queue's actor with retries, and turns failures into
// `QueueError`.
import { ClusterError, pause, type Carrier, type Clock, type Entropy, type ErrorCode } from '@muster/base';
import { callWithRetry, isRetryable, untracedActor } from '@muster/actor/builtin';
import type { Queued } from '@muster/rexi';
import { QueueError } from '../errors.ts';
import { actorKey, type Handlers, type Refusal } from '../protocol.ts';

type CallOptions = {
  readonly timeout: number;
  readonly signal?: AbortSignal;
};

/** The part of a cluster that a queue handle uses. */
export interface QueueHost {
  readonly clock: Clock;
  readonly entropy: Entropy;
  actor(kind: string, key: string): { call(handler: string, args: unknown, options: CallOptions): Promise<unknown> };
  /** The span of the job that has this handle, for a process without a tracer. */
  carrier?(): Carrier | undefined;
  /** Aborted when the handle begins to shut down. */
  readonly leaving?: AbortSignal;
  /** The queued job that has this handle. */
  readonly queued?: Queued | undefined;
  /** For a job that descends from a queued one: finds that. `queue` is the name of any queue. */
  readonly ancestor?: ((queue: string) => Promise<Queued | undefined>) | undefined;
  /** False: no job can have executed a workflow. */
  hasWorkflows?(): boolean;
  /** References in the value are bound to this cluster. */
  unpack(bytes: Uint8Array): unknown;
}

export interface Bounds {
  readonly signal?: AbortSignal | undefined;
  /** When to give up, on the host's clock. Default: after the handle's timeout. */
  readonly until?: number | undefined;
  /** The id of the job that the message is about. */
  readonly id?: string | undefined;
}

/** Further failures after which the queue may answer, on this node or another. */
const interrupted: ReadonlySet<ErrorCode> = new Set(['fenced', 'deadline', 'timeout', 'killed']);
const isTemporary = (error: unknown): boolean =>
  (error instanceof ClusterError && interrupted.has(error.code)) || isRetryable(error);
/** A message without an answer is sent again after this many ms, perhaps to another node. */
const silentMs = 15_000;
/** A queue that cannot answer yet says so within about this time. With less left, the caller would get a timeout in place of the reason. */
const lastAskMs = 3_000;
const backoff = { first: 20, max: 500 };

/** Sends a handle's messages to the actor of its queue, and retries if an answer is lost. All messages are idempotent. */
export class Link {
  readonly host: QueueHost;
  readonly name: string;
  readonly timeout: number;
  readonly #actor: ReturnType<QueueHost['actor']>;

  constructor(host: QueueHost, name: string, timeout: number) {
    this.host = host;
    this.name = name;
    this.timeout = timeout;
    this.#actor = untracedActor(host.actor(name, actorKey));
  }

  /** @throws QueueError; ClusterError `cancelled`, `closed` */
  async send<Name extends keyof Handlers>(
    handler: Name,
    message: Parameters<Handlers[Name]>[0],
    { signal, id, until = this.host.clock.now() + this.timeout }: Bounds = {},
  ): Promise<Exclude<ReturnType<Handlers[Name]>, Refusal>> {
    const { clock, entropy } = this.host;
    const call = (): Promise<unknown> => {
      const timeout = Math.ceil(Math.max(1, Math.min(silentMs, until - clock.now())));
      return this.#actor.call(handler, message, { timeout, ...(signal && { signal }) });
    };
    const policy = { clock, entropy, signal, backoff, isTemporary, deadline: until };
    for (;;) {
      const answer = await callWithRetry(call, policy).catch((error: unknown) =>
        Promise.reject(this.#translateError(error, id)),
      );
      if (!isRefusal(answer)) return answer as Exclude<ReturnType<Handlers[Name]>, Refusal>;
      if (answer.refused !== 'unavailable' || clock.now() + lastAskMs >= until) throw refused(answer, id);
      await pause(backoff.first, { clock, signal, holdsProcess: true });
    }
  }

  #translateError(cause: unknown, id: string | undefined): unknown {
    if (!(cause instanceof ClusterError) || cause.code === 'cancelled' || cause.code === 'closed') return cause;
    // The node has no data directory for the queue, so nothing was done, and no retry helps.
    if (cause.code === 'bad_options' && cause.detail === 'dataDir') return cause;
    if (cause.code === 'unknown_job') return new QueueError('unknown_queue', `"${this.name}"`, { cause });
    return new QueueError('unavailable', `"${this.name}": ${cause.text}`, { id, cause });
  }
}

function isRefusal(answer: unknown): answer is Refusal {
  return typeof answer === 'object' && answer !== null && 'refused' in answer;
}

export function refused({ refused: code, detail }: Refusal, id?: string): QueueError {
  return new QueueError(code, detail, { id });
}
