// A simulated user of the week-long chaos test, which keeps using one feature and reports errors and lost effects.
import { AssertionError } from 'node:assert';
import { setTimeout as pause } from 'node:timers/promises';
import { now } from '../process/child.ts';
import { LateError, within } from '../process/wait.ts';
import { Ledger } from './ledger.ts';
import type { Use } from './uses.ts';

/** Time in ms for everything to work again. The longest lease, that of a pipeline's rows, has 60 s. */
const patience = 100_000;

export interface Judge {
  /** Whether callers may get errors now. */
  allowsErrors(): boolean;
  /** Whether the current step is a fault, and not planned. */
  isFault(): boolean;
  report(what: string): void;
}

/** A simulated user: repeats one use of a feature at a fixed rate, and checks its effects. */
export class User {
  readonly ledger: Ledger = new Ledger();
  /** The codes of its errors, allowed or not. */
  readonly errors: string[] = [];
  /** Where its actor has last answered. */
  node: string | undefined;
  readonly #use: Use;
  readonly #judge: Judge;
  readonly #stop: AbortController = new AbortController();
  readonly #loops: Promise<void>[] = [];
  #count = 0;
  #lastError = 'none';

  constructor(use: Use, judge: Judge) {
    this.#use = use;
    this.#judge = judge;
    if (use.pace !== undefined) this.#loops.push(this.#repeat(use.pace, () => this.#act()));
    if (use.serve !== undefined) this.#loops.push(this.#repeat(1_000, async () => use.serve?.(this.#stop.signal)));
  }

  get isPlain(): boolean {
    return this.#use.isPlain === true;
  }

  /** Waits until a new operation succeeds, and compares all effects so far with what was acknowledged. */
  async audit(): Promise<void> {
    const [use, count, { acknowledged }] = [this.#use, this.#count, this.ledger];
    await this.#until('an answer', async () => {
      if (use.pace === undefined) await this.#act();
      return [...acknowledged].some((n) => n > count);
    });
    const [due, end] = [[...acknowledged], now() + 0.8 * patience];
    await this.#until('its effects', async () => {
      const effects = (await use.effects?.()) ?? due;
      if (use.isDeferred === true && now() < end && !due.every((n) => effects.includes(n))) return false;
      const mayRepeat = use.mayRepeat === true && this.#judge.isFault();
      for (const what of this.ledger.compare(due, effects, mayRepeat)) this.#judge.report(what);
      return true;
    });
  }

  /**
   * Whether reading its state fails with an error that suggests `muster actors <words>`. Otherwise it must be readable.
   */
  async isRefused(words: string): Promise<boolean> {
    let isRefused = false;
    await this.#until('its state, or a refusal by name', async () => {
      await this.#use.effects?.().catch((error: unknown) => {
        isRefused = describeError(error).includes(`muster actors ${words}`);
        if (!isRefused) throw error;
      });
      return true;
    });
    return isRefused;
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await within(
      'the end of its calls',
      patience,
      Promise.all(this.#loops).then(() => this.#use.close?.()),
    );
  }

  async #act(): Promise<void> {
    const n = (this.#count += 1);
    const mayFail = this.#judge.allowsErrors();
    try {
      const answer = await this.#use.act(n);
      if (typeof answer === 'string') this.node = answer;
      this.ledger.acknowledged.add(n);
    } catch (error) {
      this.#onError(error, mayFail);
    }
  }

  async #repeat(pace: number, work: () => Promise<unknown>): Promise<void> {
    for (; !this.#stop.signal.aborted; await pause(pace)) await work().catch((error: unknown) => this.#onError(error));
  }

  async #until(what: string, look: () => Promise<boolean>): Promise<void> {
    for (const end = now() + patience; now() < end; await pause(500))
      if (
        await within(
          what,
          patience,
          look().catch((error: unknown) => this.#onError(error)),
        )
      )
        return;
    throw new LateError(`waits in vain for ${what}; its last error: ${this.#lastError}`);
  }

  /** `mayFail`: errors were allowed when the call began. */
  #onError(error: unknown, mayFail = false): false {
    if (this.#stop.signal.aborted) return false;
    this.#lastError = describeError(error);
    const { code = 'other' } = error as { readonly code?: string };
    this.errors.push(code);
    // A wrong answer is never allowed.
    if (error instanceof AssertionError || !(mayFail || this.#judge.allowsErrors() || code === this.#use.bears))
      this.#judge.report(`got ${this.#lastError}`);
    return false;
  }
}

/** An error with its code and its causes. */
function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code = error.name, message, cause } = error as Error & { readonly code?: string };
  return `${code}: ${message}${cause === undefined ? '' : ` (${describeError(cause)})`}`;
}
