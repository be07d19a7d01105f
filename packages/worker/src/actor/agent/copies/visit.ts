import { ClusterError } from '@muster/rexi';
import type { Executor, ExecutorEvents, JobEntry, Task } from '../../../contract/executor.ts';
import type { JobView, SessionView } from '../../../contract/views.ts';
import { InvalidMessage } from '../../../wire/inbox.ts';
import { jobOver } from '../../../wire/refusal.ts';
import type { MessageListener, Turn } from '../life/message.ts';

type Ended = (answer: Uint8Array | ClusterError | undefined) => void;

const empty = new Uint8Array(0);

/** A message from another copy, at the owner of its queue. Like any other, it passes the mailbox, and its answer waits for the log. */
export class Visit implements JobView, MessageListener {
  readonly session: SessionView;
  readonly entry: JobEntry;
  readonly task: Task;
  lost: string | undefined;
  hasReturned = false;
  #ended: Ended | undefined;
  #executor: Executor | undefined;

  /** `ended` is called once. It gets no answer after `cancel`. */
  constructor({ session, entry, task }: Pick<JobView, 'session' | 'entry' | 'task'>, ended: Ended) {
    this.session = session;
    this.entry = entry;
    this.task = task;
    this.#ended = ended;
  }

  readonly turn = ({ executor, actor, hold }: Turn): void => {
    if (this.#ended === undefined) return;
    const events = this.#eventsOf((this.#executor = executor));
    executor.run({ ...this.task, actor, shard: empty }, hold?.(events) ?? events);
  };

  readonly refuse = (error: ClusterError): void => this.cancel(error);

  cancel(error?: ClusterError): void {
    if (this.#ended !== undefined && !this.hasReturned) this.#executor?.abort(this.task.id, 'cancelled');
    this.#end(error);
  }

  #end(answer: Uint8Array | ClusterError | undefined): void {
    const ended = this.#ended;
    this.#ended = undefined;
    ended?.(answer);
  }

  #eventsOf(executor: Executor): ExecutorEvents {
    const ignored = (): void => undefined;
    const never = (): never => {
      throw new InvalidMessage('rows of a message to a queue');
    };
    return {
      // The bytes belong to the socket's buffer.
      reply: (_task, value) => this.#end(Buffer.from(value)),
      failed: (_task, { code, message }) => this.#end(new ClusterError(code, message)),
      exited: (cause) => this.#end(new ClusterError('executor_lost', `The process of the queue has ended: ${cause}`)),
      returned: () => void (this.hasReturned = true),
      request: (_task, request) => executor.answer(request, false, jobOver),
      notice: (task) => executor.noted(task, true),
      ...{ taken: ignored, stopped: ignored, printed: ignored },
      ...{ rows: never, parked: never, last: never, rowKeys: never },
    };
  }
}
