// The types that derive `cluster.jobs` from a jobs module, so that the compiler checks arguments and results.
//
// The first helpers extract a job's arguments, value and rows. The `…Verb` types give the overloads of one method each.
// `FunctionVerbs` and `GeneratorVerbs` collect the methods of a job, and `ClusterJobs` maps them over a module.
import type { QueuedJob } from '@muster/queue/client';
import type { MapStream, ReservedName } from '@muster/rexi';
import type { GroupKey, GroupPart } from '@muster/rexi/reduction';
import type { ObjectRef } from '@muster/store';
import type {
  AllOptions,
  BroadcastOptions,
  BroadcastResult,
  ByKey,
  CallOptions,
  CoverOptions,
  FirstOf,
  FoldOptions,
  Group,
  GroupsOptions,
  GroupStream,
  GroupStreamOptions,
  HedgedOptions,
  InlineUpTo,
  MapOptions,
  MapOutcome,
  MergeOptions,
  PartialResult,
  PartOutcome,
  PartReply,
  QuorumOptions,
  QuorumResult,
  RowStream,
  ScatterOptions,
  Sendable,
  StreamOptions,
  UnorderedOptions,
  Wire,
} from '@muster/coordinator';

/** A job as its module exports it: a function, or what `job()` returns. */
type JobFunction = (args: never, context: never) => unknown;
type FunctionOf<J> = J extends { readonly run: infer R extends JobFunction } ? R : J extends JobFunction ? J : never;

/** The type that callers pass: the input that `job()` or a schema declares, otherwise the function's parameter. */
type ArgsOf<J> = J extends { readonly run: JobFunction; readonly '~types'?: { readonly input: infer Input } }
  ? Input
  : J extends { readonly args: { readonly '~standard': { readonly types?: infer Types } } }
    ? NonNullable<Types> extends { readonly input: infer Input }
      ? Input
      : unknown
    : FunctionOf<J> extends (...all: infer All) => unknown
      ? FirstOf<All>
      : never;

/** TypeScript's ReturnType is `any` for functions whose arguments are `never`, such as those of `job()`. */
type ReturnOf<J> = FunctionOf<J> extends (args: never, context: never) => infer Result ? Result : never;
type RowsOf<J> = ReturnOf<J> extends AsyncGenerator<infer Row, unknown, unknown> ? Row : never;
type ValueOf<J> = Awaited<ReturnOf<J>>;

/** The arguments of a call, which are optional if the job needs none, and its options. */
type Given<Args, Options> = [undefined] extends [Args]
  ? [args?: Sendable<Args>, options?: Options]
  : [args: Sendable<Args>, options?: Options];

type Call<Args, Options, Result> = (...given: Given<Args, Options>) => Result;

/** A reference to the value, or the one that the job itself has returned. */
type Kept<Value> = Value extends ObjectRef ? Value : ObjectRef<Value>;

/** The types of `ctx.part` and of progress. `unknown`: the job declares neither. */
type OwnOf<J> =
  FunctionOf<J> extends (args: never, context: infer Context) => unknown
    ? Context extends { readonly part: infer Part; progress(value: infer Progress): void }
      ? [unknown, unknown] extends [Part, Progress]
        ? unknown
        : [Part, Progress]
      : unknown
    : unknown;

/** Options whose `parts` and `onProgress` have the types that the job declares. */
type For<Own, Options> = Own extends [infer Part, infer Progress]
  ? { [Name in keyof Options]: Declared<Name, Options[Name], Part, Progress> }
  : Options;

type Declared<Name, Usual, Part, Progress> = Name extends 'parts'
  ? readonly Part[]
  : Name extends 'onProgress'
    ? Usual extends (value: never, ...rest: infer Rest) => void
      ? (value: Wire<Progress>, ...rest: Rest) => void
      : Usual
    : Usual;

/** With `result: 'key'`, the value stays at its node and a reference is returned. */
type CallForKey<Args, Value, Own> = (
  args: Sendable<Args>,
  options: For<Own, CallOptions> & { readonly result: 'key' },
) => Promise<Kept<Value>>;

/** With `result: 'auto'` or `{ inlineUpTo }`, the size of the value decides. */
type CallForEither<Args, Value, Own> = (
  args: Sendable<Args>,
  options: For<Own, CallOptions> & { readonly result: 'auto' | InlineUpTo },
) => Promise<Value | Kept<Value>>;

/** A call for one value, which is returned directly, by reference, or either way depending on its size. */
type One<Args, Value, Own> = CallForKey<Args, Value, Own> &
  CallForEither<Args, Value, Own> &
  Call<Args, For<Own, CallOptions>, Promise<Value>>;

type ResultOption = CallOptions['result'];

/** The type of a value after the option `result` is applied. */
type As<Result, Value> = Result extends 'key'
  ? Kept<Value>
  : Result extends 'value' | undefined
    ? Value
    : Value | Kept<Value>;

interface ScatterVerb<Args, Value, Own> {
  /** With `result`, values stay at their nodes. */
  <Result extends ResultOption>(
    args: Sendable<Args>,
    options: For<Own, UnorderedOptions> & ByKey<Result>,
  ): RowStream<As<Result, Value>>;
  /** One value from every shard, node or value of `parts`, as they arrive. */
  (...given: Given<Args, For<Own, ScatterOptions<Value>>>): RowStream<Value>;
}

interface AllVerb<Args, Value, Own> {
  /** With `result`, values stay at their nodes. Failed parts come with their `error`. */
  <Result extends ResultOption>(
    args: Sendable<Args>,
    options: For<Own, AllOptions> & ByKey<Result> & { readonly partial: true },
  ): Promise<PartOutcome<As<Result, Value>>[]>;
  /** With `result`, values stay at their nodes. */
  <Result extends ResultOption>(
    args: Sendable<Args>,
    options: For<Own, AllOptions> & ByKey<Result>,
  ): Promise<PartReply<As<Result, Value>>[]>;
  /**
   * One answer from every shard, node or value of `parts`. Failed parts come with their `error`.
   * @example
   * const sizes = await cluster.jobs.size.all({ unit: 'kB' }, { parts: ['a.log', 'b.log'], partial: true });
   */
  (args: Sendable<Args>, options: For<Own, AllOptions> & { readonly partial: true }): Promise<PartOutcome<Value>[]>;
  /**
   * One answer from every shard, node or value of `parts`.
   * @example
   * for (const { node, value } of await cluster.jobs.freeSpace.all(undefined, { over: 'nodes' })) console.log(node, value);
   */
  (...given: Given<Args, For<Own, AllOptions>>): Promise<PartReply<Value>[]>;
}

type Items<Item> = Iterable<Item | Promise<Item>> | AsyncIterable<Item>;

interface MapVerb<Args, Value, Own> {
  /** With `result`, values stay at their nodes. Each item comes with its `value` or its `error`. */
  <Item extends Sendable<Args>, Result extends ResultOption>(
    items: Items<Item>,
    options: For<Own, MapOptions<Item>> & ByKey<Result> & { readonly partial: true },
  ): MapStream<MapOutcome<Item, As<Result, Value>>>;
  /** With `result`, values stay at their nodes. */
  <Result extends ResultOption>(
    items: Items<Sendable<Args>>,
    options: For<Own, MapOptions<Args>> & ByKey<Result> & { readonly partial?: false },
  ): MapStream<As<Result, Value>>;
  /**
   * Runs the job for each item, and returns each item with its `value` or its `error`.
   * @example
   * for await (const { item, error } of cluster.jobs.thumbnail.map(files, { partial: true })) if (error) console.log(item);
   */
  <Item extends Sendable<Args>>(
    items: Items<Item>,
    options: For<Own, MapOptions<Item>> & { readonly partial: true },
  ): MapStream<MapOutcome<Item, Value>>;
  /**
   * Runs the job for each item of a list, a stream or any other iterable, and returns the values.
   * @example
   * for await (const thumbnail of cluster.jobs.thumbnail.map(files, { concurrency: 8 })) console.log(thumbnail);
   */
  (items: Items<Sendable<Args>>, options?: For<Own, MapOptions<Args>> & { readonly partial?: false }): MapStream<Value>;
  /** Values or outcomes, as `partial` says. */
  (
    items: Items<Sendable<Args>>,
    options: For<Own, MapOptions<Args>>,
  ): MapStream<Value | MapOutcome<Sendable<Args>, Value>>;
}

/** With `partial`, the result also says what is missing. */
interface FoldVerb<Args, Row, Own> {
  /**
   * Combines the rows or values of all parts with your function. The result also says what is `missing`.
   * @example
   * const { value, missing } = await cluster.jobs.countFiles.reduce(
   *   { folder },
   *   { initial: 0, reduce: (sum, n) => sum + n, partial: true },
   * );
   */
  <Result>(
    args: Sendable<Args>,
    options: For<Own, FoldOptions<Row, Result>> & { readonly partial: true },
  ): Promise<PartialResult<Result>>;
  /**
   * Combines the rows or values of all parts with your function.
   * @example
   * const files = await cluster.jobs.countFiles.reduce({ folder }, { initial: 0, reduce: (sum, n) => sum + n });
   */
  <Result>(args: Sendable<Args>, options: For<Own, FoldOptions<Row, Result>>): Promise<Result>;
}

/** With a `groupLevel`, only the first elements of a group's key are there. */
type GroupsVerb<Args, Key extends GroupKey, Results, Own> = ((
  args: Sendable<Args>,
  options: For<Own, GroupsOptions<Results>> & { readonly partial: true },
) => Promise<PartialResult<Group<Partial<Key>, Results>[]>>) &
  ((
    args: Sendable<Args>,
    options: For<Own, GroupsOptions<Results>> & { readonly groupLevel: number },
  ) => Promise<Group<Partial<Key>, Results>[]>) &
  Call<Args, For<Own, GroupsOptions<Results>>, Promise<Group<Key, Results>[]>>;

type ReduceVerb<Args, Row, Own> = [Row] extends [GroupPart<infer Key, infer Results>]
  ? GroupsVerb<Args, Key, Results, Own> & FoldVerb<Args, Row, Own>
  : FoldVerb<Args, Row, Own>;

type GroupStreamVerb<Args, Row, Own> = [Row] extends [GroupPart<infer Key, infer Results>]
  ? ((
      args: Sendable<Args>,
      options: For<Own, GroupStreamOptions<Results>> & { readonly groupLevel: number },
    ) => GroupStream<Group<Partial<Key>, Results>>) &
      Call<Args, For<Own, GroupStreamOptions<Results>>, GroupStream<Group<Key, Results>>>
  : never;

/** The ways to run a job that returns one value. */
export interface FunctionVerbs<Args, Value, Own = unknown> {
  /**
   * The same as calling the job directly. If an attempt fails, another node or replica is tried.
   * @example
   * const sum = await cluster.jobs.add.one({ a: 1, b: 2 }); // or cluster.jobs.add({ a: 1, b: 2 })
   */
  readonly one: One<Args, Value, Own>;
  /**
   * Asks a second replica if the first is slow, and returns whichever answers first.
   * @example
   * const user = await cluster.jobs.findUser.hedged({ id: 7 }, { shard: 3 });
   */
  readonly hedged: Call<Args, For<Own, HedgedOptions> & { readonly result?: 'value' }, Promise<Value>>;
  /**
   * Asks all replicas, and returns the answer on which enough of them agree.
   * @example
   * const { value } = await cluster.jobs.balance.quorum({ account: 7 }, { shard: 3, read: 2 });
   */
  readonly quorum: Call<Args, For<Own, QuorumOptions<Value>>, Promise<QuorumResult<Value>>>;
  /**
   * One answer from every shard, node or value of `parts`.
   * @example
   * for (const { node, value } of await cluster.jobs.freeSpace.all(undefined, { over: 'nodes' })) console.log(node, value);
   */
  readonly all: AllVerb<Args, Value, Own>;
  /**
   * Runs the job for each item of a list, a stream or any other iterable, also an endless one. Leaving the loop stops everything.
   * @example
   * for await (const thumbnail of cluster.jobs.thumbnail.map(files, { concurrency: 8 })) console.log(thumbnail);
   */
  readonly map: MapVerb<Args, Value, Own>;
  /**
   * Runs the job on every node, and counts the answers.
   * @example
   * const { nodes, replied } = await cluster.jobs.clearCache.broadcast(undefined, { partial: true });
   */
  readonly broadcast: Call<Args, For<Own, BroadcastOptions>, Promise<BroadcastResult<Value>>>;
  /**
   * One value from every shard, node or value of `parts`, as they arrive.
   * @example
   * for await (const count of cluster.jobs.countFiles.scatter({ folder }, { over: 'nodes' })) console.log(count);
   */
  readonly scatter: ScatterVerb<Args, Value, Own>;
  /**
   * Combines the values of all parts into one.
   * @example
   * const files = await cluster.jobs.countFiles.reduce({ folder }, { initial: 0, reduce: (sum, n) => sum + n });
   */
  readonly reduce: FoldVerb<Args, Value, Own>;
}

/** The ways to run a job that yields rows. */
export interface GeneratorVerbs<Args, Row, Own = unknown> {
  /**
   * The rows of one job, from one node or shard. Leaving the loop stops the job.
   * @example
   * for await (const line of cluster.jobs.lines.stream({ file: 'a.log' }, { limit: 100 })) console.log(line);
   */
  readonly stream: Call<Args, For<Own, StreamOptions>, RowStream<Row>>;
  /**
   * Asks all replicas of a ring, and returns the rows of the first ones that are ready and together cover all keys.
   * @example
   * const names = await cluster.jobs.names.cover().toArray();
   */
  readonly cover: Call<Args, For<Own, CoverOptions<Row>>, RowStream<Row>>;
  /**
   * The rows of all shards or nodes in one order, in which each job must yield them.
   * @example
   * for await (const { name } of cluster.jobs.nearest.merge({ to: 'Bern' }, { by: 'km', limit: 10 })) console.log(name);
   */
  readonly merge: Call<Args, For<Own, MergeOptions<Row>>, RowStream<Row>>;
  /**
   * The rows of all shards or nodes as they arrive, in turn from each.
   * @example
   * for await (const hit of cluster.jobs.search.unordered({ text: 'error' })) console.log(hit);
   */
  readonly unordered: Call<Args, For<Own, UnorderedOptions>, RowStream<Row>>;
  /**
   * Runs the job on every shard or node at the same time, and returns their rows: in one order with `merge`, otherwise as they arrive.
   * @example
   * const hits = cluster.jobs.search.scatter({ text: 'error' }, { merge: { by: 'time' }, limit: 100 });
   * for await (const { time, line } of hits) console.log(time, line);
   */
  readonly scatter: Call<Args, For<Own, ScatterOptions<Row>>, RowStream<Row>>;
  /**
   * Combines the rows of all shards or nodes: groups if the job yields `partials`, otherwise with your function.
   * @example
   * for (const { key, value } of await cluster.jobs.byCountry.reduce()) console.log(key, value.cities);
   * const bytes = await cluster.jobs.files.reduce({ folder }, { initial: 0, reduce: (sum, { size }) => sum + size });
   */
  readonly reduce: ReduceVerb<Args, Row, Own>;
  /**
   * The groups of a job that yields `partials`, as a stream. The nodes combine, filter and sort them, so there may be millions.
   * @example
   * for await (const { key, value } of cluster.jobs.byCountry.groups()) console.log(key, value.cities);
   */
  readonly groups: GroupStreamVerb<Args, Row, Own>;
}

/** The ways to run one job. */
export type JobVerbs<J> = [FunctionOf<J>] extends [never]
  ? never
  : [RowsOf<J>] extends [never]
    ? One<ArgsOf<J>, Wire<ValueOf<J>>, OwnOf<J>> & FunctionVerbs<ArgsOf<J>, Wire<ValueOf<J>>, OwnOf<J>>
    : GeneratorVerbs<ArgsOf<J>, Wire<RowsOf<J>>, OwnOf<J>>;

/** All jobs of a module by name, except names that every value has: no node loads those as jobs. */
export type ClusterJobs<Jobs> = {
  readonly [Name in Exclude<keyof Jobs, ReservedName> as JobVerbs<Jobs[Name]> extends never ? never : Name]: JobVerbs<
    Jobs[Name]
  >;
};

/** All jobs of a module as a queue offers them. The result of a generator is the list of its rows. */
export type QueuedJobs<Jobs> = {
  readonly [Name in keyof ClusterJobs<Jobs> & keyof Jobs]: QueuedJob<
    Sendable<ArgsOf<Jobs[Name]>>,
    [RowsOf<Jobs[Name]>] extends [never] ? Wire<ValueOf<Jobs[Name]>> : Wire<RowsOf<Jobs[Name]>>[]
  >;
};
