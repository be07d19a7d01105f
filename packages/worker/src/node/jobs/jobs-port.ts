import type { Message } from '@muster/rexi';
import type { Job } from './job.ts';
import type { Session } from '../sessions.ts';

/** The members of the agent that its jobs use. */
export interface JobsPort {
  /**
   * Sends a message in the session. Without a link, the message is lost, and the session will end. `left`: called when
   * the message was handed to the link.
   */
  send(session: Session, message: Message, left?: () => void): void;
  /** Nothing more will be sent in the session for now, so its messages need not wait for others. */
  hurry(session: Session): void;
  /** Drops the unsent messages about this job, which the coordinator no longer wants. */
  forget(session: Session, counter: number): void;
  /** Body bytes that wait for the session's link. */
  waiting(session: Session): number;
  /** All sessions that may run jobs, now or soon. */
  sessions(): readonly Session[];
  /** The last job of an ended session has ended. */
  gone(session: Session, killed: number): void;
  /** Objects in a value or in rows now belong to the coordinator's session. */
  adopt(session: Session, keys: readonly string[]): void;
  /** Releases the objects that never left the job. */
  release(task: number): void;
  /** Fails the job's open requests. Default: its end does. */
  cancelRequests?(task: number): void;
  /** Handles a store operation of a job. */
  operate(job: Job, operation: string, payload: Uint8Array): Promise<Uint8Array>;
  /** Whether anybody wants the events of each job's start and end. */
  followsJobs(): boolean;
  /** Records an event of the node. */
  note(event: string, facts: Record<string, unknown>): void;
}
