import { isUntraced } from '@muster/base';
import type { RefHook } from '@muster/rexi';
import { ClusterError, errorHook, gatheredCodec, SendOrder, ValueCodec } from '@muster/rexi';
import type { TransferPin } from '@muster/store';
import { holdTokenHook, refHook, soleMark } from '@muster/store';
import type { HostedTask } from '../host.ts';
import type { ByteStreams } from '../../nested/byte-streams.ts';
import type { ChildPort } from '../../nested/child-call.ts';
import type { JobCluster } from '../../nested/job-cluster.ts';
import { carrierFrom } from './task-span.ts';

/**
 * Builds `ctx.cluster` for one running job. At the job's end, it closes the open requests and releases the objects that
 * they returned.
 */
export class TaskCluster {
  readonly cluster: JobCluster;
  readonly sendOrder: SendOrder = new SendOrder();
  /** Aborted shortly before a drain kills the job. */
  readonly drained: AbortController = new AbortController();
  /**
   * Objects that the job owns or borrowed through its requests. They are released at its end, unless it passed them on.
   */
  readonly #held: Disposable[] = [];
  readonly #pins: Set<TransferPin> = new Set();
  readonly #streams: Set<ByteStreams> = new Set();
  readonly #task: HostedTask;
  /** Each rejects one of the open requests. */
  readonly #open: Set<(error: Error) => void> = new Set();

  constructor(task: HostedTask, Cluster: new (port: ChildPort) => JobCluster) {
    this.#task = task;
    const { host, context } = task;
    const refs: RefHook = {
      ...refHook(host.store),
      decode: (key) =>
        host.soleRefs && key.startsWith(soleMark) ? host.soleRefs.hook.decode(key) : host.store.ref(key),
    };
    const holding = holdTokenHook(refs, (held) => this.#held.push(held));
    const finishes = task.job.kind?.outlivesCaller(task.job) === true;
    this.cluster = new Cluster({
      argsCodec: new ValueCodec({
        refs: errorHook(holding),
        limits: host.codec.large().limits,
      }),
      codec: gatheredCodec(holding),
      readsSole: host.soleRefs !== undefined,
      holds: task.resident?.heldBy(task),
      escorts: this.#pins,
      attaches: context.attaches,
      sendOrder: this.sendOrder,
      streams: this.#streams,
      ask: (operation, payload) =>
        task.state === 'ended'
          ? Promise.reject(ended(task))
          : whileRunning(task, host.ask(task, operation, payload), this.#open),
      finishes,
      job: { isQueued: task.isBackground, queued: () => context.queued },
      drained: () => this.drained.signal,
      ending: () => context.signal,
      inherited: () => ({
        trace: isUntraced() ? undefined : context.trace,
        carrier: carrierFrom(context),
        timeout:
          finishes || context.deadline === undefined ? undefined : Math.max(1, context.deadline - host.clock.now()),
      }),
    });
  }

  get isWaiting(): boolean {
    return this.#open.size > 0;
  }

  /**
   * Lets open calls of actors continue without the job. Not for Muster's own jobs, which leave calls open on purpose.
   */
  #detachMessages(): void {
    const task = this.#task;
    if (task.isCutOff === true || task.job.kind?.isOwn === true || 'onUncaught' in task.context) return;
    for (const ask of this.cluster.detachMessages()) task.host.ask(task, 'ask-aside', ask).catch(() => undefined);
  }

  closeStreams(error: Error): void {
    for (const streams of this.#streams) streams.close(error);
  }

  close(): void {
    this.#detachMessages();
    // Reject the open requests, or code that runs on after the job would wait for them until its time limit.
    if (this.#task.hasLatePromises && !this.#task.isOver) for (const reject of this.#open) reject(ended(this.#task));
    if (this.#streams.size > 0) this.closeStreams(ended(this.#task));
    for (const escort of this.#pins) escort.close();
    for (const held of this.#held.splice(0)) held[Symbol.dispose]();
  }
}

function ended({ job, context }: HostedTask): ClusterError {
  const text =
    'The job has ended, so it gets no more answers, and its child jobs were cancelled. Await them before the job returns.';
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
      (error: Error) => open.delete(reject) && task.state !== 'ended' && reject(error),
    );
  });
}
