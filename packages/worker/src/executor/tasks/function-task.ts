import { valueExpected } from '@muster/rexi';
import { checkValue } from '../../job/rows.ts';
import { HandlerTimers } from '../leftovers/handler-timers.ts';
import { thrown } from './failure.ts';
import { RunningTask } from './running-task.ts';

/** Runs a job that returns one value, and sends that value. */
export class FunctionTask extends RunningTask {
  #run: Promise<void> | undefined;
  #timers: HandlerTimers | undefined;

  begin(): void {
    const { host, job } = this;
    host.inside(this, () => {
      try {
        this.#run = Promise.resolve(job.run(this.args, this.context)).then(this.#done, this.#threw);
      } catch (error) {
        this.#threw(error);
      }
    });
  }

  /** Drops the timers of its code, and returns the promise of that code, which nothing here keeps alive any more. */
  cutOff(): WeakRef<Promise<void>> | undefined {
    const run = this.#run && new WeakRef(this.#run);
    this.#run = undefined;
    this.timers?.drop();
    return run;
  }

  get timers(): HandlerTimers | undefined {
    const { actor, name } = this.job;
    if (this.resident === undefined || actor?.concurrent !== false || actor.rules.isOwn === true) return undefined;
    return (this.#timers ??= new HandlerTimers(name.slice(actor.kind.length + 1)));
  }

  /** Does nothing: a function cannot be interrupted. It gets the abort signal, and ends when its promise settles. */
  protected unwind(): void {}

  /** Checks the returned value and replies. A callback, since an async wrapper would cost two more promises. */
  readonly #done = (value: unknown): void => {
    try {
      if (this.resident === undefined) checkValue(this.job, value);
    } catch (error) {
      this.isAskedAgain = this.state === 'open' && (error as { readonly code?: unknown }).code === valueExpected;
      return this.#threw(error);
    }
    this.conclude('reply', value);
  };

  readonly #threw = (error: unknown): void => {
    if (this.state !== 'open' && !this.context.isAbortError(error)) this.resident?.unheard(this, error);
    this.fail(thrown(error, this.host.codec));
  };
}
