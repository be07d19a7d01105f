import type { Clock } from '@muster/base';

export interface NatsEventsOptions {
  /** Addresses of servers. Default `nats://127.0.0.1:4222`. */
  readonly servers?: readonly string[] | undefined;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly token?: string | undefined;
  /** Named in errors. Default `nats`. */
  readonly name?: string | undefined;
  /** Begins each subject. Default `muster`. */
  readonly prefix?: string | undefined;
  readonly clock?: Clock | undefined;
}
