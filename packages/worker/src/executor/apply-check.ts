import type { Clock } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import { isNextState } from './next-state.ts';
import { StatePicture } from './state-picture.ts';

/** Maximum number of values in a picture of the state. */
const maxValues = 50_000;
/** A picture costs as much as the state is large. Each call of `record` pays for so many values, so larger states get fewer pictures. */
const valuesPerRecord = 64;
/** How long an async `apply` that has changed nothing may go on, in ms. */
const maxAwaitMs = 2_000;

export interface ApplyCheckOptions {
  readonly apply: (state: unknown, event: never) => unknown;
  readonly clock: Clock;
  /** An async `apply` goes on after it has changed the state. Called once. */
  readonly warn: (text: string) => void;
}

/** The mistake was found before anything had changed. */
export class NextStateError extends ClusterError {
  constructor() {
    const text =
      'apply has returned a new state, which Muster does not use, so the event was not recorded. Let init return an object, and change it in place: state.count += 1.';
    super('bad_options', text, { detail: 'apply' });
  }
}

/**
 * Calls `apply` for new events, and finds the mistakes that would lose them without a word. It objects only if the call has not changed the
 * state. Events of the log are never checked: what was acknowledged must not keep an actor from starting.
 */
export class ApplyCheck {
  readonly #options: ApplyCheckOptions;
  readonly #source: string;
  readonly #mayReturn: boolean;
  /** Values that pictures may still cost. */
  #credit = maxValues;
  /** Number of calls that may have changed the state at once. */
  #changes = 0;
  #hasWarned = false;

  constructor(options: ApplyCheckOptions) {
    this.#options = options;
    this.#source = String(options.apply);
    this.#mayReturn = /\b(return|async)\b|=>|\[native code]/.test(this.#source);
  }

  /** Called once per list of events. */
  pay(): void {
    this.#credit = Math.min(maxValues, this.#credit + valuesPerRecord);
  }

  /**
   * For an async `apply`, returns a promise that rejects if the event must not be saved.
   * @throws NextStateError; errors of `apply`
   */
  apply(state: unknown, event: unknown): Promise<void> | undefined {
    const { apply } = this.#options;
    if (!this.#mayReturn) return void apply(state, event as never);
    const picture = this.#picture(state);
    // It runs after the handler's code, and before the rest of an async `apply`.
    let isAsync = false;
    const isLeftAlone = picture && Promise.resolve().then(() => isAsync && picture.isCurrent);
    const result = apply(state, event as never);
    isAsync = result instanceof Promise;
    const before = picture?.isCurrent === true ? picture : undefined;
    if (before === undefined) this.#changes += 1;
    if (!(result instanceof Promise)) {
      if (before !== undefined) this.#refuseNextState(before, event, result);
      return undefined;
    }
    if (before === undefined || before.has(result)) return this.#briefly(result);
    return this.#toItsEnd(result, before, event, isLeftAlone);
  }

  #picture(state: unknown): StatePicture | undefined {
    if (this.#credit <= 0) return undefined;
    try {
      const picture = new StatePicture(state, maxValues);
      this.#credit -= picture.isWhole ? picture.size : Infinity;
      return picture;
    } catch {
      this.#credit = -Infinity; // A proxy does not want to be read.
      return undefined;
    }
  }

  #refuseNextState(before: StatePicture, event: unknown, result: unknown): void {
    if (isNextState({ before, event, result, source: this.#source })) throw new NextStateError();
  }

  /** It has done its work, so only an error of this turn counts. A later one is uncaught. */
  #briefly(result: Promise<unknown>): Promise<void> {
    return new Promise((resolve, reject) => {
      let state: 'pending' | 'settled' | 'passed' = 'pending';
      void result.then(
        () => ((state = 'settled'), resolve()),
        (error: Error) => {
          if (state === 'passed') throw error;
          state = 'settled';
          reject(error);
        },
      );
      this.#options.clock.soon(() => {
        if (state === 'settled') return;
        state = 'passed';
        if (!this.#hasWarned) this.#options.warn(`apply goes on after it has returned. ${awaitNothing}`);
        this.#hasWarned = true;
        resolve();
      });
    });
  }

  async #toItsEnd(
    result: Promise<unknown>,
    before: StatePicture,
    event: unknown,
    isLeftAlone?: Promise<boolean>,
  ): Promise<void> {
    const changes = this.#changes;
    const value = await new Promise((resolve, reject) => {
      const timer = this.#options.clock.after(maxAwaitMs, () => reject(tooLate()));
      void result.then(resolve, reject).then(() => timer.cancel());
    });
    if (before.isCurrent) return this.#refuseNextState(before, event, value);
    if (before.isWhole && changes === this.#changes && (await isLeftAlone) === true) throw tooLate();
  }
}

const awaitNothing = 'It must await nothing: await in the handler, and record what you found.';

function tooLate(): ClusterError {
  const text = `apply has returned before it changed the state, so the event was not recorded. ${awaitNothing}`;
  return new ClusterError('bad_options', text, { detail: 'apply' });
}
