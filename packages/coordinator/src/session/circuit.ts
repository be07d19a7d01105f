// The circuit breaker of one node: after repeated failures of the node, requests prefer other nodes for a while.
import { backoffDelay } from '@muster/base';
import type { ErrorCode } from '@muster/base';
import { ValueCodec } from '@muster/rexi';

/** `open`: other nodes are asked first. `half-open`: one request at a time tests the node. */
export type CircuitState = 'closed' | 'open' | 'half-open';

/** Consecutive failures that open the circuit. */
const maxFailures = 5;
/** How long it stays open, in ms: at first, and at most after repeated failures. */
const backoff = { first: 1_000, max: 30_000 };

/** Errors that are caused by the node, not by the job, its arguments or its caller. */
const nodeErrors: ReadonlySet<ErrorCode> = new Set(['overloaded', 'unavailable', 'executor_lost', 'timeout']);

const codec = new ValueCodec();

/** The circuit breaker of a node. */
export class Circuit {
  #failures = 0;
  #openings = 0;
  #until: number | undefined;
  readonly #changed: () => void;

  /** `changed` is called when the circuit opens or closes. */
  constructor(changed: () => void = () => undefined) {
    this.#changed = changed;
  }

  /** True for `open` and `half-open`. */
  get isOpen(): boolean {
    return this.#until !== undefined;
  }

  /** Its state for the node's operators, packed. */
  get report(): Uint8Array {
    return codec.pack({ open: this.isOpen });
  }

  state(now: number): CircuitState {
    if (this.#until === undefined) return 'closed';
    return now < this.#until ? 'open' : 'half-open';
  }

  /** An attempt at the node is ready or has answered. */
  worked(): void {
    this.#failures = 0;
    this.#openings = 0;
    if (this.#until === undefined) return;
    this.#until = undefined;
    this.#changed();
  }

  failed(code: ErrorCode, now: number): void {
    if (!nodeErrors.has(code)) return;
    this.#failures += 1;
    const state = this.state(now);
    if (state === 'open' || (state === 'closed' && this.#failures < maxFailures)) return;
    this.#until = now + backoffDelay(backoff, this.#openings);
    this.#openings += 1;
    if (state === 'closed') this.#changed();
  }
}
