import type { NatsOptions } from '@muster/backends';
import type { Clock } from '@muster/base';

/** The options that both NATS event systems take. */
export interface NatsEventsOptions extends NatsOptions {
  /** Named in errors. Default `nats`. */
  readonly name?: string | undefined;
  /** Begins each subject. Default `muster`. */
  readonly prefix?: string | undefined;
  /** Gets warnings, such as of an outage. Default: `process.emitWarning`. */
  readonly report?: ((text: string) => void) | undefined;
  readonly clock?: Clock | undefined;
}
