// The public interfaces of append-only logs: `LogStore` opens a `Log`, which appends, reads and follows entries.

/** One value of a log. */
export interface LogEntry {
  /** Entries are counted from 1, without gaps. */
  readonly position: number;
  readonly value: Uint8Array;
}

/** Options of `log.append`. */
export interface AppendOptions {
  /**
   * The position at which the writer expects the log to end; 0 stands for an empty log. If the log ends elsewhere,
   * somebody else has written, and the append fails with `conflict`. Default: the values go to the end, wherever that
   * is.
   */
  readonly after?: number | undefined;
}

/** Options of `log.read` and `log.follow`. */
export interface ReadOptions {
  /** Begin behind this position. Default: begin with the oldest entry that is still there. */
  readonly after?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The fence for a writer whose log others may remove. */
export interface LogFence {
  /** The newest entry, with one question to the store. Undefined: the log is empty. @throws LogError */
  newest(): Promise<LogEntry | undefined>;
  /**
   * Removes the log if it ends at this position; otherwise it does nothing. On NATS, entries that are appended meanwhile stay, without those
   * before them. @throws LogError
   */
  removeAt(position: number): Promise<void>;
}

/** An append-only log: one writer at a time, and many readers. */
export interface Log {
  readonly name: string;
  /**
   * Appends all values or none, and resolves with the position of the last one when they are as durable as the store promises.
   * The appends of one tick are written together. The bundled stores copy the values before this returns.
   * @throws LogError `conflict` if the log does not end at `after`; `too_large`; `full`; `unavailable`: the values may be there or not
   */
  append(values: readonly Uint8Array[], options?: AppendOptions): Promise<number>;
  /** The position of the last entry; 0 for an empty log. @throws LogError */
  end(): Promise<number>;
  /**
   * Reads the entries that are there now, in order.
   * @throws LogError `trimmed` if entries behind `after` are gone; `conflict` if the log ends before `after`, or loses entries meanwhile
   */
  read(options?: ReadOptions): AsyncIterable<LogEntry>;
  /**
   * Reads the entries that are there and then those that come. It ends when the loop is left, the signal is aborted
   * (`cancelled`) or the log is closed (`closed`). While the store cannot be reached, it waits.
   * Waiting keeps the process alive, unless `keepAlive` is false or the log is in memory.
   */
  follow(options?: ReadOptions & { readonly keepAlive?: boolean | undefined }): AsyncIterable<LogEntry>;
  /** Lets the store remove entries up to this position. Those appended together go together, and the newest stay. @throws LogError */
  trim(upTo: number): Promise<void>;
  /**
   * Positions restart in a log that was removed, so an old writer's `after` can fit again. This call prevents that: once the writer has
   * appended after it, `append` with `after` and `end` fail with `conflict` if the newest entry is another writer's, and `trim` and `removeAt`
   * do nothing then. Absent or undefined: the store cannot do that.
   */
  fence?(): LogFence | undefined;
  /** Finishes the appends in flight and ends followers. The entries stay. May be called twice. */
  close(): Promise<void>;
}

/** Many logs in one place. Every bundled store, and those of users, pass one suite (`muster/log/testing`). */
export interface LogStore {
  /** Named in errors. */
  readonly name: string;
  /** Which processes see the same logs: this one, those of this machine, or those of the network. */
  readonly reach: 'process' | 'machine' | 'network';
  /** Bytes of the largest append: its values, and 4 for each of them. */
  readonly maxBytes: number;
  /** Opens a log by its name; one that nobody has written to is empty. Names have 1 to 700 bytes. */
  open(name: string): Log;
  /** Removes a log with all of its entries: its positions restart. @throws LogError */
  remove(name: string): Promise<void>;
  /**
   * The names of the logs that begin with `prefix`, in no order, each once. It has all that exist from its start to its end, or fails.
   * Absent: the store cannot list its logs. @throws LogError
   */
  list?(prefix: string): Promise<string[]>;
  /** Why the settings of its server make it refuse all appends, as far as it has found. @internal */
  readonly refusal?: string | undefined;
  /** Closes all logs that were opened, and the connection. Removals finish; a list fails with `closed`. May be called twice. */
  close(): Promise<void>;
}
