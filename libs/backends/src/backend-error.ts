/** `BackendError`, the one error type of the connections to Redis, NATS, PostgreSQL and LMDB. */
import { MusterError } from '@muster/base';

/**
 * How a request to a server can fail: a closed list.
 * - `unreachable`: there is no connection, or the server cannot serve now, as in a failover
 * - `timeout`: no answer came in time, so a write may or may not have happened
 * - `unconfirmed`: fewer replicas than asked have confirmed a write
 * - `full`: the server, account or disk has no space
 * - `denied`: the login or a permission was refused
 * - `refused`: anything else that trying again does not change, such as a limit or a topology that the feature cannot use
 */
export type BackendErrorCode = 'unreachable' | 'timeout' | 'unconfirmed' | 'full' | 'denied' | 'refused';

/** The failure of a connection. Stores, logs and streams turn it into errors of their own. */
export class BackendError extends MusterError<BackendErrorCode> {
  override readonly name: string = 'BackendError';
  /** The cause in a few words, and what to do if the code does not say it. Never holds a secret. */
  readonly detail: string;

  constructor(code: BackendErrorCode, detail: string, context: { readonly cause?: unknown } = {}) {
    super(code, detail, context);
    this.detail = detail;
  }

  override get retryable(): boolean {
    return this.code !== 'denied' && this.code !== 'refused';
  }
}
