import { unescape } from 'node:querystring';
import type { Clock } from '@muster/rexi';
import { ClusterError, formatRef } from '@muster/rexi';
import type { Task } from '../../executor/executor.ts';
import { Failures } from '../failures.ts';
import type { Session } from '../sessions.ts';
import type { Job, Reason } from './job.ts';
import { isRedirect, traced } from './job.ts';
import type { JobsPort } from './jobs-port.ts';

/** Tells coordinators and operators of jobs that end without a value. */
export class Exits {
  readonly failures: Failures = new Failures();
  readonly #clock: Clock;
  readonly #port: JobsPort;

  constructor(clock: Clock, port: JobsPort) {
    this.#clock = clock;
    this.#port = port;
  }

  send(session: Session, counter: number, { job, trace }: Pick<Task, 'job' | 'trace'>, reason: Reason): void {
    const { code, error = new Uint8Array() } = reason;
    // Both texts may come from a job. If they were too long for their field, they would end the agent.
    const [detail, message] = [reason.detail.slice(0, 256), reason.message.slice(0, 1024)];
    const ref = formatRef({ incarnation: session.incarnation, counter });
    if (!isRedirect(reason))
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

/** How much of an error is searched. It comes from user code, which must not be able to keep the node busy. */
const maxBytes = 8_192;
const maxLine = 500;

const framePattern = /^ {4}at (?:.*?\()?(file:\/\/(?:\/(?=[a-z]:))?)?((?:\/|[a-z]:[/\\]).*?:\d+:\d+)/i;

/**
 * The place where a job threw, such as `/srv/app/jobs.mjs:12:9`: the first stack frame outside of Node and of packages. The
 * packed error is searched as text, because nodes do not decode values of jobs.
 */
export function thrownAt(error: Uint8Array): string | undefined {
  const text = Buffer.from(error.buffer, error.byteOffset, Math.min(error.length, maxBytes)).toString();
  for (const line of text.split('\n')) {
    const [, scheme, place] = (line.length <= maxLine && framePattern.exec(line)) || [];
    if (place !== undefined && !/[/\\]node_modules[/\\]/.test(place))
      return scheme === undefined ? place : unescape(place);
  }
  return undefined;
}
