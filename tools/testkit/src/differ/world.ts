// The interfaces through which `muster-differ` programs use a "world": a real cluster, or its model in plain
// JavaScript.

/** The functions of a cluster that programs use. The handle of a real cluster and `PlainWorld` have them. */
export interface World {
  call(job: string, args: unknown, options: object): Promise<unknown>;
  hedged(job: string, args: unknown, options: object): Promise<unknown>;
  quorum(job: string, args: unknown, options: object): Promise<{ readonly value: unknown }>;
  all(job: string, args: unknown, options: object): Promise<readonly Outcome[]>;
  broadcast(
    job: string,
    args: unknown,
    options: object,
  ): Promise<{ readonly replies: readonly Outcome[]; readonly missing: readonly Outcome[] }>;
  stream(job: string, args: unknown, options: object): Rows;
  unordered(job: string, args: unknown, options: object): Rows;
  merge(job: string, args: unknown, options: object): Rows;
  cover(job: string, args: unknown, options: object): Rows;
  reduce(job: string, args: unknown, options: object): Promise<unknown>;
  groups(job: string, args: unknown, options: object): Pick<Rows, 'toArray'>;
  map(job: string, items: Iterable<unknown> | AsyncIterable<unknown>, options: object): AsyncIterable<unknown>;
  actor(kind: string, key: string): Talker;
}

/** The result of one part. */
export interface Outcome {
  readonly shard?: number | string | undefined;
  readonly value?: unknown;
  readonly error?: unknown;
}

/** A row stream, which can be read once, in one of these ways. */
export interface Rows extends AsyncIterable<unknown> {
  next(): Promise<IteratorResult<unknown>>;
  return(): Promise<unknown>;
  batches(): AsyncIterable<readonly unknown[]>;
  toArray(): Promise<unknown[]>;
  readonly missing: readonly Outcome[];
  readonly bookmark?: unknown;
  pageToken?(): string | undefined;
}

export interface Talker {
  call(message: string, args?: unknown): Promise<unknown>;
  stream(message: string, args?: unknown): Rows;
}

/** A store: each value exists under its key until it is dropped. */
export interface Shelf {
  put(value: unknown): Promise<string>;
  /** Returns a certain text if the object is missing. */
  get(key: string): Promise<unknown>;
  exists(key: string): Promise<boolean>;
  drop(key: string): Promise<void>;
}

/** A sequence of values for any number of followers. */
export interface Channel {
  send(value: unknown): Promise<void>;
  close(): Promise<void>;
  follow(): AsyncIterable<unknown>;
}

/** The stores of programs. */
export interface ProgramStores {
  shelf(kind: 'memory' | 'file' | 'server'): Promise<Shelf>;
  channel(batch: number): Promise<Channel>;
}
