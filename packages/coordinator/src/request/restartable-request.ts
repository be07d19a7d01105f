import type { RowSource } from '@muster/rexi';
import { valueExpected } from '@muster/rexi';
import type { Request } from './request.ts';

/** More causes than any error of ours has. */
const mostCauses = 4;

/**
 * A scattered request for a job whose function shows neither that it gives rows nor that it does not. It is called for its value, and
 * if it turns out to give rows, asked again for those. Nothing was computed by then.
 */
export class RestartableRequest<Row> implements RowSource<Row> {
  request: Request<Row>;
  #again: (() => Request<Row>) | undefined;

  constructor(request: Request<Row>, again?: () => Request<Row>) {
    this.request = request;
    this.#again = again;
  }

  get job(): string {
    return this.request.job;
  }

  async pull(): Promise<readonly Row[] | undefined> {
    try {
      return await this.request.pull();
    } catch (error) {
      const again = this.#again;
      this.#again = undefined;
      if (again === undefined || !givesRows(error)) throw error;
      this.request = again();
      return this.request.pull();
    }
  }

  end(unread?: readonly Row[]): void {
    this.#again = undefined;
    this.request.end(unread);
  }
}

function givesRows(error: unknown): boolean {
  let cause = error as { readonly code?: unknown; readonly cause?: unknown } | undefined;
  for (let step = 0; typeof cause === 'object' && cause !== null && step < mostCauses; step += 1) {
    if (cause.code === valueExpected) return true;
    cause = cause.cause as typeof cause;
  }
  return false;
}
