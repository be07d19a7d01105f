import type { ChildBegin, RefHook } from '@muster/rexi';
import { ClusterError, errorHook, gatheredCodec, largeLimits, ValueCodec } from '@muster/rexi';
import type { Escort } from '@muster/store';
import { holdingHook, refHook, soleMark } from '@muster/store';
import { requestsMs } from '../../actor/define/actor-rules.ts';
import type { HostedTask } from '../host.ts';
import { JobCluster } from '../../nested/job-cluster.ts';

/** The cluster handle of one running job, with the objects that it received. */
export class TaskCluster {
  readonly cluster: JobCluster;
  readonly drained: AbortController = new AbortController();
  /**
   * Objects that the job owns or borrowed through its requests. They are released at its end, unless it passed them on.
   */
  readonly #held: Disposable[] = [];
  readonly #escorts: Set<Escort> = new Set();
  readonly #task: HostedTask;
  /** Each rejects one of the open requests. */
  readonly #open: Set<(error: Error) => void> = new Set();

  constructor(task: HostedTask) {
    this.#task = task;
    const { host, context } = task;
    const refs: RefHook = {
      ...refHook(host.store),
      decode: (key) =>
        host.soleRefs && key.startsWith(soleMark) ? host.soleRefs.hook.decode(key) : host.store.ref(key),
    };
    const holding = holdingHook(refs, (held) => this.#held.push(held));
    const finishes = requestsMs(task.job) !== undefined;
    this.cluster = new JobCluster({
      argsCodec: new ValueCodec({ refs: errorHook(holding), limits: host.sendsLarge ? largeLimits : {} }),
      codec: gatheredCodec(holding),
      readsSole: host.soleRefs !== undefined,
      holds: heldBy(task),
      escorts: this.#escorts,
      ask: (operation, payload) =>
        task.state === 'ended'
          ? Promise.reject(ended(task))
          : whileRunning(task, host.ask(task, operation, payload), this.#open),
      finishes,
      drained: () => this.drained.signal,
      ending: () => context.signal,
      inherited: () => ({
        trace: context.trace,
        timeout:
          finishes || context.deadline === undefined ? undefined : Math.max(1, context.deadline - host.clock.now()),
      }),
    });
  }

  get isWaiting(): boolean {
    return this.#open.size > 0;
  }

  /** No caller hears of these. Checkpoints and Muster's own actors leave calls open on purpose. */
  #reportDropped(): void {
    const { host, job, hasFailed, context } = this.#task;
    const [dropped] = this.cluster.openMessages;
    if (dropped === undefined || hasFailed || job.actor?.rules.isOwn || 'onUncaught' in context) return;
    const text = `"${job.name}" has returned without awaiting its call of "${dropped.actor?.kind}.${dropped.job}", which is cancelled and may never arrive. Await it, or use ctx.send between durable actors.`;
    host.send({ type: 'warning', text, once: text });
  }

  close(): void {
    this.#reportDropped();
    // Late work would otherwise wait for them until its time is up.
    if (this.#task.hasLatePromises && !this.#task.isOver) for (const reject of this.#open) reject(ended(this.#task));
    for (const escort of this.#escorts) escort.close();
    for (const held of this.#held.splice(0)) held[Symbol.dispose]();
  }
}

/** The actor that handles no other message while this one runs. The coordinator finds cycles of calls with that. */
function heldBy({ actor, job }: HostedTask): ChildBegin['holds'] {
  if (actor === undefined || job.actor?.concurrent !== false) return undefined;
  const { kind } = job.actor;
  return { kind, key: actor.key, handler: job.name.slice(kind.length + 1), concurrent: actor.concurrent };
}

function ended({ job, context }: HostedTask): ClusterError {
  const text = 'The job has ended, and its open requests were cancelled. Await all requests before the job returns.';
  return new ClusterError('closed', text, { job: job.name, ref: context.ref });
}

/** The answer while the job runs. Afterwards the promise stays pending, because nobody should handle it. */
function whileRunning(
  task: HostedTask,
  answer: Promise<Uint8Array>,
  open: Set<(error: Error) => void>,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    open.add(reject);
    answer.then(
      (payload) => open.delete(reject) && task.state !== 'ended' && resolve(payload),
      (error: Error) => open.delete(reject) && task.state !== 'ended' && reject(isUnknown(error) ? oldNode() : error),
    );
  });
}

/** The node's process may be older than the package that its executors load, and not support requests of jobs. */
function isUnknown(error: Error): boolean {
  return error instanceof ClusterError && error.code === 'protocol_error';
}

function oldNode(): ClusterError {
  return new ClusterError(
    'version_mismatch',
    'The node runs an older version that does not support requests of jobs; restart it.',
  );
}
