// Runs a durable actor's `apply` for new events, and detects two mistakes that would lose them: returning a new state
// instead of changing it, and changing it after an `await`.

import { within } from '@muster/base';
import type { Clock } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { ApplyText } from './apply-text.ts';
import { readApply } from './apply-text.ts';
import { isNextState, mayBeNextState, replacesState } from './next-state.ts';
import { isObject, StateFingerprint } from './state-fingerprint.ts';

/** Maximum number of values in a fingerprint of the state. */
const maxValues = 50_000;
/**
 * The cost of a fingerprint grows with the state. Each call of `record` pays for this many values, so larger states get
 * fewer fingerprints.
 */
const valuesPerRecord = 64;
/** How long an async `apply` that has changed nothing may go on, in ms. */
const maxAwaitMs = 2_000;

export interface ApplyCheckOptions {
  readonly apply: (state: unknown, event: never) => unknown;
  readonly clock: Clock;
  /** Reports what may be a mistake. Called once for each text. */
  readonly warn: (text: string) => void;
}

interface Outcome {
  readonly state: unknown;
  readonly event: unknown;
  readonly result: unknown;
  /** A fingerprint of the state, in which the call has changed nothing. */
  readonly before?: StateFingerprint | undefined;
  readonly hasChanged?: boolean;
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
 * Calls `apply` for new events, and detects the mistakes that would silently lose them, such as returning a new state.
 * It objects only if the call has not changed the state. Replayed events are never checked: acknowledged events must
 * not keep an actor from starting.
 */
export class ApplyCheck {
  readonly #options: ApplyCheckOptions;
  readonly #text: ApplyText;
  readonly #warnings: Set<string> = new Set();
  /** Results that were checked already. A large part of the state may be returned for each event. */
  readonly #harmless: WeakSet<object> = new WeakSet();
  /** Values that fingerprints may still cost. */
  #credit = maxValues;
  /** Number of calls that may have changed the state at once. */
  #changes = 0;

  constructor(options: ApplyCheckOptions) {
    this.#options = options;
    this.#text = readApply(String(options.apply));
  }

  /** Adds to the budget for fingerprints. Called once per list of events. */
  pay(): void {
    this.#credit = Math.min(maxValues, this.#credit + valuesPerRecord);
  }

  /**
   * For an async `apply`, returns a promise that rejects if the event must not be saved.
   * @throws NextStateError; errors of `apply`
   */
  apply(state: unknown, event: unknown): Promise<void> | undefined {
    const { apply } = this.#options;
    if (!this.#text.returns) return void apply(state, event as never);
    const fingerprint = this.#fingerprint(state);
    // It runs after the handler's code, and before the rest of an async `apply`.
    let isAsync = false;
    const isLeftAlone = fingerprint && Promise.resolve().then(() => isAsync && fingerprint.isCurrent);
    const result = apply(state, event as never);
    isAsync = result instanceof Promise;
    const before = fingerprint?.isCurrent === true ? fingerprint : undefined;
    const hasChanged = fingerprint !== before;
    if (before === undefined) this.#changes += 1;
    if (!(result instanceof Promise)) {
      this.#judge({ state, event, result, before, hasChanged });
      return undefined;
    }
    if (before === undefined || before.has(result))
      return this.#awaitOneTick(result.then((value) => this.#judge({ state, event, result: value, hasChanged })));
    return this.#awaitCompletion(result, before, event, isLeftAlone);
  }

  #fingerprint(state: unknown): StateFingerprint | undefined {
    if (this.#credit <= 0) return undefined;
    try {
      const fingerprint = new StateFingerprint(state, maxValues);
      this.#credit -= fingerprint.isWhole ? fingerprint.size : Infinity;
      return fingerprint;
    } catch {
      this.#credit = -Infinity; // A proxy in the state has thrown.
      return undefined;
    }
  }

  /** Throws if the result is certainly a next state, and warns if it may be one. */
  #judge({ state, event, result, before, hasChanged = false }: Outcome): void {
    if (result === undefined || Object.is(result, state)) return;
    const text = this.#text;
    const isPure = text.isPure && !hasChanged;
    if (isPure ? replacesState(state, result, text) : before && isNextState({ before, event, result, text }))
      throw new NextStateError();
    if (this.#warnings.has(unusedResult) || (result === event && before === undefined)) return;
    if (isObject(result)) {
      if (this.#harmless.has(result) || before?.has(result) === true) return;
      this.#harmless.add(result);
    }
    if (mayBeNextState(state, result, text, before?.isWhole === true)) this.#warn(unusedResult);
  }

  #warn(text: string): void {
    if (!this.#warnings.has(text)) this.#options.warn(text);
    this.#warnings.add(text);
  }

  /** Waits one tick for an async `apply` that has changed the state already. A later error is uncaught. */
  #awaitOneTick(result: Promise<unknown>): Promise<void> {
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
        this.#warn(`apply goes on after it has returned. ${awaitNothing}`);
        resolve();
      });
    });
  }

  async #awaitCompletion(
    result: Promise<unknown>,
    before: StateFingerprint,
    event: unknown,
    isLeftAlone?: Promise<boolean>,
  ): Promise<void> {
    const changes = this.#changes;
    const value = await within(result, { ms: maxAwaitMs, clock: this.#options.clock }, () => {
      throw tooLate();
    });
    if (before.isCurrent) return this.#judge({ state: before.state, event, result: value, before });
    if (before.isWhole && changes === this.#changes && (await isLeftAlone) === true) throw tooLate();
    this.#judge({ state: before.state, event, result: value, hasChanged: true });
  }
}

const unusedResult =
  'apply has returned what may be a new state. Muster does not use it, so changes that only it has are lost. Make each change in place, and return nothing.';
const awaitNothing = 'It must await nothing: await in the handler, and record what you found.';

function tooLate(): ClusterError {
  const text = `apply has returned before it changed the state, so the event was not recorded. ${awaitNothing}`;
  return new ClusterError('bad_options', text, { detail: 'apply' });
}
