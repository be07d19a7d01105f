import type { ItemExit } from '@muster/rexi';
import { checkValue } from '../../job/rows.ts';
import { emptyReport, maxShownArgs } from '../../wire/report.ts';
import type { Failure } from '../../contract/executor.ts';
import type { Thrown } from './failure.ts';
import { notSerializable, thrown } from './failure.ts';
import type { RunOptions } from '../host.ts';
import { RunningTask } from './running-task.ts';

/** The arguments of one item, or why the job does not take them. */
type Checked = Failure | { readonly value: unknown };

/**
 * After this many ms or bytes of results, no further item begins. So the limits of a job are nearly those of each item.
 */
const maxMs = 250;
const maxBytes = 2 ** 20;

/** Runs a function for each item of a batch, one after the other. The caller resends the items that were not begun. */
export class BatchTask extends RunningTask {
  readonly #argsOf: (packed: Uint8Array) => Checked | Promise<Checked>;

  constructor(order: RunOptions, argsOf: (packed: Uint8Array) => Checked | Promise<Checked>) {
    super(order);
    this.#argsOf = argsOf;
  }

  begin(): void {
    this.host.inside(this, () => {
      this.#runItems().catch((error: unknown) => this.fail(thrown(error, this.host.codec)));
    });
  }

  /** The running item only gets the signal. */
  protected unwind(): void {}

  async #runItems(): Promise<void> {
    const { clock, tick } = this.host;
    const began = clock.now();
    const until = began + Math.min(maxMs, ((this.context.deadline ?? Infinity) - began) / 4);
    const outcomes: (Uint8Array | ItemExit)[] = [];
    let bytes = 0;
    let succeeded = 0;
    for (const packed of this.args as readonly Uint8Array[]) {
      const outcome = await this.#runItem(packed);
      outcomes.push(outcome);
      const lines = this.recentLines();
      if (outcome instanceof Uint8Array) succeeded += 1;
      else {
        const { code, detail, message, error } = outcome;
        const given = packed.length > maxShownArgs ? emptyReport.given : packed;
        this.report({ is: 'item', code, detail, message, error, lines, given });
      }
      bytes += outcome instanceof Uint8Array ? outcome.length : outcome.error.length + outcome.message.length;
      this.host.step(this);
      // Otherwise items that never wait would keep aborts and other jobs waiting.
      if (tick.isOverAfterStep()) await new Promise<void>((resolve) => tick.next(resolve));
      if (this.state !== 'open' || bytes >= maxBytes || clock.now() >= until) break;
    }
    this.report({ is: 'items', number: succeeded });
    this.conclude('reply', outcomes);
  }

  /** A value is packed at once, since the next item may change it. */
  async #runItem(item: Uint8Array): Promise<Uint8Array | ItemExit> {
    const given = this.#argsOf(item);
    const args = given instanceof Promise ? await given : given;
    if ('code' in args) return this.#exit(args);
    if (this.state !== 'open') return item;
    let value: unknown;
    try {
      value = await this.job.run(args.value, this.context);
      checkValue(this.job, value);
    } catch (error) {
      return this.#exit(thrown(error, this.host.codec));
    }
    // Nobody would get the value. Packing it would give its owned objects away.
    if (this.state !== 'open') return item;
    try {
      const { keys, value: packed, attachments } = this.pack(value, 'blobs');
      this.keepObjects(keys);
      return attachments?.isUnread === true ? await attachments.fill(packed) : packed;
    } catch (error) {
      return this.#exit(notSerializable(error));
    }
  }

  #exit(failure: Failure | Thrown): ItemExit {
    if ('keys' in failure) this.keepObjects(failure.keys);
    const { code, detail, message, error } = failure;
    return { code, detail, message, error, node: this.host.node, ref: this.context.ref };
  }
}
