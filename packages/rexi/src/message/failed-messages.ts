// The types with which operators list, repeat or discard the failed reminders and messages of durable actors.

/** A reminder, or a message of `ctx.send`, whose handler has failed after it had saved changes. It waits for an operator. */
export interface FailedMessage {
  /** The actor that has set the reminder, or has sent the message. */
  readonly kind: string;
  readonly key: string;
  /** Identifies it within that actor. */
  readonly number: number;
  /** The name of a reminder. */
  readonly reminder?: string;
  /** The receiver of a message, as `kind/key`, and its handler. */
  readonly to?: string;
  readonly handler?: string;
  /** When the reminder was due, or the message has failed, in ms since the epoch. */
  readonly at: number;
  readonly why: string;
}

/** An operator's decision about failed messages of one actor. */
export interface FailedMessageCommand {
  readonly do: 'repeat' | 'discard';
  /** Default: all. */
  readonly number?: number | undefined;
}
