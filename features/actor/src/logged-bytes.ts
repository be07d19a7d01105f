// What a built-in actor uses to keep large binaries in its log, and not in its memory. The executor implements it.

/** A binary of an event or a snapshot that is read from the log when it is needed. It lasts while each snapshot has it. */
export interface LoggedBytes {
  readonly length: number;
  slice(start: number, end: number): LoggedBytes;
  /** @throws if the store of the log fails */
  read(): Promise<Buffer>;
}

/** `ctx.logged` of an activation. */
export interface LoggedValues {
  /** In `apply`: the place of one of the event's binaries. Undefined: it must stay in memory. */
  locate(bytes: Uint8Array): LoggedBytes | undefined;
  /** In `snapshot`: a binary that stands for these parts, one after the other. A string has one character for each byte. */
  join(parts: readonly (LoggedBytes | string)[]): Uint8Array;
}

/** How a kind keeps binaries in its log. Such a kind has no reminders, messages or idempotency keys, since an outline lacks them. */
export interface Logging<State = never> {
  /** The fields in which `restore` gets `LoggedBytes` for binaries above `minLoggedBytes`. From an outline, it may get a list of the joined parts. */
  readonly fields: readonly string[];
  /** Like `snapshot`, but it changes nothing and is never skipped. Its binaries stay where they are in the log. */
  outline(state: State, join: LoggedValues['join']): unknown;
}

/** The option of a kind that has its `Logging`. */
export const logging: unique symbol = Symbol.for('muster.actor.logged');
/** A smaller binary takes about as much memory as its place in the log. */
export const minLoggedBytes = 256;
