import type { Clock } from '@muster/rexi';
import { ClusterError, formatRef } from '@muster/rexi';
import type { Task } from '../../executor/executor.ts';
import { Failures } from '../failures.ts';
import type { Session } from '../sessions.ts';
import type { Job } from './job.ts';
import { traced } from './job.ts';
import type { JobsPort, Reason } from './jobs-port.ts';
import { thrownAt } from './thrown-at.ts';

/** The job that an end is about. */
export type Subject = Pick<Task, 'job' | 'trace'>;

/** Tells coordinators and operators of jobs that end without a value. */
export class Exits {
  readonly failures: Failures = new Failures();
  readonly #clock: Clock;
  readonly #port: JobsPort;

  constructor(clock: Clock, port: JobsPort) {
    this.#clock = clock;
    this.#port = port;
  }

  send(session: Session, counter: number, { job, trace }: Subject, reason: Reason): void {
    const { code, error = new Uint8Array() } = reason;
    // Both texts may come from a job. If they were too long for their field, they would end the agent.
    const [detail, message] = [reason.detail.slice(0, 256), reason.message.slice(0, 1024)];
    const ref = formatRef({ incarnation: session.incarnation, counter });
    this.failures.add({ ref, job, code, detail, message, ...(trace && { trace }), at: this.#clock.now() });
    const exit = { type: 'exit', counter, code, detail, message } as const;
    try {
      this.#port.send(session, { ...exit, error });
    } catch (cause) {
      if (!(cause instanceof ClusterError)) throw cause;
      this.#port.send(session, { ...exit, error: new Uint8Array() }); // The error that the job threw is too large for a message, or too new for its reader.
    }
  }

  /** Records a failure that the job caused itself. */
  note({ task, entry }: Job, { code, detail, message, error }: Reason): void {
    const said = { ...(detail !== '' && { detail: detail.slice(0, 256) }), why: message.slice(0, 1_024) };
    const where = error && thrownAt(error);
    this.#port.note('exit', {
      ref: task.ref,
      job: entry.name,
      code,
      ...said,
      ...(where && { where }),
      ...traced(task),
    });
  }
}
