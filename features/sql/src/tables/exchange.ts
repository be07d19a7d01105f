// Shuffles rows between nodes, so that several share the work of the last stage. It begins when the shards have written their rows and the
// sizes are known.
//
//   split     each node divides its parts into buckets, by the hash of the columns that the next step needs
//   combine   each node fetches some buckets of all the others, and runs the fragments of a new plan on each
//
// That repeats while it helps. All parts stay until the statement ends, so after any failure an earlier plan can still run.
import { copyFile } from 'node:fs/promises';
import { ClusterError } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Declaration } from './declaration.ts';
import type { Engine } from './engine.ts';
import { spelledOut } from './exchange-keys.ts';
import { type Replanning, splitOf, type Step, stepsFor } from './exchange-plan.ts';
import type { Gathered, ShardGatherer } from './gather.ts';
import type { Exchanged, Explanation, Kept, LastRequest, Made, Part, Task } from './messages.ts';
import { bytesOf, entryOf, inputName, keep } from './parts.ts';
import { spreadOver } from './placement.ts';
import type { Plan } from './plan.ts';
import { largeBytes, manyTables } from './small-tables.ts';
import { isSelect, quoted, select } from './tree.ts';

/** Fewer bytes are not worth two more rounds of jobs. */
const paysFrom = 2 ** 24;
const bucketBytes = 2 ** 23;
/** DuckDB writes to no more files at once. */
const maxBuckets = 100;
/** A node with at most this many bytes does not count as overloaded, however few the others have. */
const smallShare = 2 ** 20;
const maxRounds = 3;

/** A plan whose fetches have been written. */
export interface Stage {
  readonly plan: Plan;
  readonly fetched: readonly Gathered[];
  /** The queries that have led to it. */
  readonly queries: Explanation['queries'];
  readonly exchanges: readonly Exchanged[];
}

interface Situation extends Replanning {
  readonly declaration: Declaration;
  readonly request: LastRequest;
  readonly ctx: JobContext;
  readonly shards: ShardGatherer;
  /** It does not change when a node is lost, so that another run gives the rows in the same order. */
  readonly nodeCount: number;
}

/** A step whose inputs are divided into buckets. */
interface Split {
  readonly step: Step;
  readonly columns: readonly string[];
  readonly inputs: readonly Kept[][][];
  /** The bytes for the busiest node. */
  readonly peakBytes: number;
}

interface Outcome {
  /** The latest one that the last stage may receive, if there is any. */
  readonly stage: Stage;
  /** Why no further exchange has followed. */
  readonly failure?: unknown;
}

export const sizesOf = ({ fetched }: Stage): number[] => fetched.map(({ parts }) => bytesOf(parts));

const sizeOf = ({ fetched }: Stage): number => bytesOf(fetched.flatMap(({ parts }) => parts));

export function stageOf(plan: Plan, fetched: readonly Gathered[], earlier?: Stage, exchanged?: Exchanged): Stage {
  const round = earlier ? ` of exchange ${earlier.exchanges.length + 1}` : '';
  const queries = plan.fetches.map(({ view, sql }, at) => ({
    name: view + round,
    sql,
    shards: fetched[at]?.shards ?? [],
  }));
  const exchanges = [...(earlier?.exchanges ?? []), ...(exchanged ? [exchanged] : [])];
  return { plan, fetched, queries: [...(earlier?.queries ?? []), ...queries], exchanges };
}

export async function exchange(first: Stage, situation: Omit<Situation, 'session'>, engine: Engine): Promise<Outcome> {
  if (first.fetched.every(({ parts }) => parts.every((part) => 'path' in part))) return { stage: first };
  using session = await engine.connect(situation.ctx.signal);
  return await new Exchange(first, { ...situation, session }).run();
}

/** Returns the bytes that each node would receive. Each job fetches an undivided table only once. */
function receivedBy(shares: ReadonlyMap<string, number[][]>, inputs: readonly Kept[][][]): Exchanged['received'] {
  const partsOf = (buckets: readonly number[]): Kept[] => [
    ...new Set(buckets.flatMap((bucket) => inputs[bucket]?.flat() ?? [])),
  ];
  return Array.from(shares, ([node, jobs]) => ({ node, bytes: bytesOf(jobs.flatMap(partsOf)) }));
}

class Exchange {
  readonly #situation: Situation;
  readonly #maxBytes: number;
  /** Nodes that have kept parts are known to be up, and new enough. They step in if one of the others fails. */
  readonly #holders: readonly string[];
  readonly #nodes: readonly string[];
  readonly #first: Stage;
  /** The user's names for the columns that plans have renamed. */
  readonly #labels = new Map<string, string>();

  constructor(first: Stage, situation: Situation) {
    const parts = first.fetched.flatMap((each) => each.parts);
    this.#first = first;
    this.#situation = situation;
    this.#maxBytes = situation.shards.maxBytes;
    this.#holders = [...new Set(parts.flatMap((part) => ('key' in part ? part.node : [])))].sort();
    const up = situation.request.placement?.loads?.map(([node]) => node) ?? [];
    this.#nodes = [...new Set([...this.#holders, ...up])];
  }

  async run(): Promise<Outcome> {
    const stages = [this.#first];
    const fits = (stage: Stage): boolean => sizeOf(stage) <= this.#maxBytes;
    let failure: unknown;
    try {
      for (let stage = this.#first; stages.length <= maxRounds && this.#pays(stage, stages.at(-2)); stages.push(stage))
        stage = await this.#next(stage, stages.length);
    } catch (error) {
      this.#situation.ctx.signal.throwIfAborted();
      failure = error;
    }
    return { stage: stages.findLast(fits) ?? this.#first, failure };
  }

  #pays(stage: Stage, earlier: Stage | undefined): boolean {
    const size = sizeOf(stage);
    if (this.#situation.request.alwaysExchanges) return true;
    if (size > this.#maxBytes) return this.#nodes.length > 1;
    return this.#holders.length > 1 && size >= paysFrom && (earlier === undefined || size < sizeOf(earlier) / 2);
  }

  async #next(stage: Stage, round: number): Promise<Stage> {
    const { nodeCount } = this.#situation;
    const each = Math.max(2, Math.ceil(sizeOf(stage) / bucketBytes / nodeCount));
    const buckets = Math.min(nodeCount * each, nodeCount * Math.floor(maxBuckets / nodeCount) || maxBuckets);
    let best: Split | undefined;
    for await (const step of stepsFor(stage.plan, sizesOf(stage), round, this.#situation)) {
      const columns = await this.#columnsOf(step, stage.plan.last.values);
      // The buckets would only group their groups again.
      if (step.keys.filter(Boolean).length === 1 && String(columns) === String(stage.exchanges.at(-1)?.columns))
        continue;
      const inputs = await this.#split(stage, step, buckets);
      const shares = receivedBy(this.#share(inputs, this.#nodes), inputs).map(({ bytes }) => bytes);
      const peakBytes = Math.max(...shares);
      if (best === undefined || peakBytes < best.peakBytes) best = { step, columns, inputs, peakBytes };
      // Another column may have more values, as in a join on tenant and id.
      const isEven =
        peakBytes <= Math.max(smallShare, (1.5 * shares.reduce((sum, share) => sum + share)) / shares.length);
      if (isEven && peakBytes <= this.#maxBytes) break;
    }
    if (best === undefined) throw new Error('no step that is left can be done in buckets');
    if (best.peakBytes > this.#maxBytes) throw this.#refusal(best.columns, best.inputs);
    const split = best;
    return this.#runOn(this.#nodes, split, stage).catch((error: unknown) => {
      const shares = receivedBy(this.#share(split.inputs, this.#holders), split.inputs);
      if (this.#holders.length === this.#nodes.length || shares.some(({ bytes }) => bytes > this.#maxBytes))
        throw error;
      return this.#runOn(this.#holders, split, stage);
    });
  }

  async #runOn(nodes: readonly string[], { step, columns, inputs }: Split, stage: Stage): Promise<Stage> {
    const shares = this.#share(inputs, nodes);
    const exchanged = { columns, buckets: inputs.length, received: receivedBy(shares, inputs) };
    return stageOf(step.plan, await this.#combine(step, inputs, shares), stage, exchanged);
  }

  /** Returns the parts of each bucket, for each input. */
  async #split({ fetched, plan }: Stage, { inputs, keys }: Step, buckets: number): Promise<Kept[][][]> {
    const sources: Kept[][] = [];
    for (const { parts } of fetched) sources.push(await Promise.all(parts.map((part) => this.#withKey(part))));
    const tasks = new Map<Kept, Task>();
    for (const [at, input] of inputs.entries()) {
      const key = keys[at];
      if (key === undefined) continue;
      const query = await splitOf(input, key, buckets, { session: this.#situation.session, values: plan.last.values });
      for (const part of sources[at] ?? []) tasks.set(part, { ...query, inputs: [[part.key]], isSplit: true });
    }
    const nodes = new Set(Array.from(tasks.keys(), ({ node }) => node));
    const jobs = [...nodes].flatMap((node) => {
      const own = [...tasks.keys()].filter((part) => part.node === node);
      return this.#jobsOf(node, own, ({ bytes }) => bytes).map((job) => ({
        node,
        tasks: job.map((part) => tasks.get(part) as Task),
      }));
    });
    const made = await this.#run(jobs, Infinity);
    const partsOf = (part: Kept): Made['parts'] => made.get(tasks.get(part) as Task)?.parts ?? [];
    return Array.from({ length: buckets }, (_, bucket) =>
      sources.map((parts, at) => (keys[at] ? parts.flatMap(partsOf).filter((part) => part.bucket === bucket) : parts)),
    );
  }

  /** The buckets of each job, by node. */
  #share(inputs: readonly Kept[][][], nodes: readonly string[]): Map<string, number[][]> {
    const sizeOfBucket = (bucket: number): number => bytesOf(inputs[bucket]?.flat() ?? []);
    const shares = spreadOver(nodes.length, [...inputs.keys()], sizeOfBucket);
    return new Map(nodes.map((node, at) => [node, this.#jobsOf(node, shares[at] ?? [], sizeOfBucket)]));
  }

  async #combine(
    { inputs: views, plan }: Step,
    inputs: readonly Kept[][][],
    shares: ReadonlyMap<string, number[][]>,
  ): Promise<Gathered[]> {
    const tasks = inputs.map((parts) => {
      const tables = views.map((view, at) => {
        const own = parts[at] ?? [];
        const isReadFirst = views.length >= manyTables && bytesOf(own) < largeBytes;
        return entryOf(view, own.length > 0 ? inputName(at) : undefined, isReadFirst);
      });
      const keys = parts.map((some) => some.map(({ key }) => key));
      return plan.fetches.map(({ fragment: { text, values } }): Task => ({
        inputs: keys,
        text: `WITH ${tables.join(', ')} FROM (${text}\n)`,
        values,
      }));
    });
    const tasksOf = (bucket: number): Task[] =>
      tasks[bucket]?.filter((_, at) => plan.fetches[at]?.fragment.shards?.includes(bucket) ?? true) ?? [];
    const jobs = [...shares].flatMap(([node, own]) => own.map((job) => ({ node, tasks: job.flatMap(tasksOf) })));
    const made = await this.#run(jobs, this.#maxBytes);
    return plan.fetches.map((_, at) => {
      const results = tasks.flatMap((own, shard) => {
        const result = made.get(own[at] as Task);
        return result ? [{ shard, ...result }] : [];
      });
      return {
        parts: results.flatMap(({ parts }) => parts),
        shards: results.map(({ shard, node, rows, parts, ms }) => ({ shard, node, rows, bytes: bytesOf(parts), ms })),
      };
    });
  }

  /** Divides a node's items among jobs. Few bytes get few jobs, since a process costs more than a small share saves. */
  #jobsOf<Item>(node: string, items: readonly Item[], weigh: (item: Item) => number): Item[][] {
    const bytes = items.reduce((sum, item) => sum + weigh(item), 0);
    const count = Math.min(this.#situation.shards.processorsOf(node), Math.ceil(bytes / paysFrom) || 1);
    return spreadOver(count, items, weigh).filter((job) => job.length > 0);
  }

  async #run(
    jobs: readonly { node: string; tasks: Task[] }[],
    maxBytes: number,
  ): Promise<Map<Task, Made & { node: string }>> {
    const { shards, session, settings } = this.#situation;
    const made = new Map<Task, Made & { node: string }>();
    const failed = new AbortController();
    const run = async ({ node, tasks }: (typeof jobs)[number]): Promise<void> => {
      const request = { stage: 'parts', version: session.api.version(), settings, tasks, maxBytes } as const;
      for await (const reply of shards.runTasks(request, node, failed.signal))
        made.set(tasks[reply.task] as Task, { ...reply, node });
      if (!tasks.every((task) => made.has(task))) throw new Error(`${node} has left out a bucket`);
    };
    await Promise.all(jobs.map(run)).finally(() => failed.abort());
    return made;
  }

  /**
   * Returns the part with a key by which other nodes can fetch it. A local file is copied first, since the last stage
   * may still need it.
   */
  async #withKey(part: Part): Promise<Kept> {
    const { ctx, declaration } = this.#situation;
    if ('key' in part) return part;
    await copyFile(part.path, `${part.path}.copy`);
    return keep(ctx, `${part.path}.copy`, declaration.maxDiskBytes);
  }

  /** The names that the user knows. */
  async #columnsOf({ inputs, keys }: Step, values: readonly unknown[]): Promise<string[]> {
    const names = new Set<string>();
    for (const [at, { sql, sent, columns }] of inputs.entries()) {
      const query = await this.#situation.session.parse(sql);
      const list = isSelect(query) && query.select_list.length === sent.length ? query.select_list : [];
      for (const [place, name] of sent.entries()) {
        const own = list[place]?.alias || (list[place]?.column_names?.at(-1) ?? `column ${place + 1} of ${sql}`);
        const label = this.#labels.get(own) ?? own;
        if (name !== own) this.#labels.set(name, label);
        if (keys[at]?.columns.some((column) => column.name === name)) names.add(label);
      }
      const labelled = columns.map((column) => ({ ...column, name: this.#labels.get(column.name) ?? column.name }));
      for (const formula of keys[at]?.columns.flatMap((each) => each.formula ?? []) ?? []) {
        const { text } = await this.#situation.session.print(
          select([spelledOut(formula, labelled)], { type: 'EMPTY' }),
          values,
        );
        names.add(text.replace('SELECT ', ''));
      }
    }
    return [...names];
  }

  #refusal(columns: readonly string[], inputs: readonly Kept[][][]): ClusterError {
    const sizes = inputs.map((parts) => bytesOf(parts.flat())).sort((a, b) => b - a);
    const isSkewed = (sizes[0] ?? 0) > 2 * (sizes[sizes.length >> 1] ?? 0);
    const by = columns.map(quoted).join(', ');
    const why = isSkewed
      ? `too many rows have the same value of ${by}. Filter that value out`
      : `even its share of the rows by ${by} is larger. Select fewer columns or rows, add nodes`;
    return new ClusterError(
      'limit',
      `The statement would send more than ${this.#maxBytes} bytes to one node, since ${why}, or raise maxBytes.`,
      { detail: 'maxBytes' },
    );
  }
}
