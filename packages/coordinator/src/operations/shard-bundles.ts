// The first phase of a `groups` request: runs the jobs that store partial groups (bundles) at their nodes, and tracks
// those until they are dropped.
import { ClusterError, isObject, pause } from '@muster/base';
import type { Bundle, BundleRow } from '@muster/rexi';
import { parseObjectKey } from '@muster/store';
import type { Coordinator } from '../hub/coordinator.ts';
import type { PartSpec } from '../placement/placement.ts';
import type { Part } from '../request/part.ts';
import { isRepeatable } from '../request/repeats.ts';
import type { PartBuffer, RequestSpec } from '../request/request-spec.ts';
import type { Request } from '../request/request.ts';

/** The bundles that the job of one part has stored at its node. */
export interface Output {
  readonly part: PartSpec;
  readonly bundles: readonly [Bundle, ...Bundle[]];
}

/** The nodes that are known to be able to combine these outputs: those that hold bundles of the newest form among them. */
export function reducingNodes(outputs: readonly Output[]): string[] {
  const all = outputs.map(({ bundles: [first] }) => first);
  const newer = all.filter(({ blocks }) => blocks === true);
  return (newer.length > 0 ? newer : all).map(({ key }) => parseObjectKey(key).node);
}

/** How often a drop is tried, a second apart. A silent node keeps its objects for as long as its session may return. */
const drops = 10;

/**
 * Manages the partial groups (bundles) that the parts of a `groups` request store at their nodes: it runs the jobs
 * that make them, reruns one whose node is lost, and drops them.
 */
export class ShardBundles implements PartBuffer<Output> {
  readonly #coordinator: Coordinator;
  readonly #spec: RequestSpec<unknown>;
  readonly #ask: (parts: readonly PartSpec[], buffer: PartBuffer<Output>) => Request<Output>;
  readonly #unfinished: Map<object, Bundle[]> = new Map();
  /** The keys of the bundles of all attempts. */
  readonly #keys: Set<string> = new Set();
  #outputs: Promise<readonly Output[]>;

  constructor(
    coordinator: Coordinator,
    spec: RequestSpec<unknown>,
    ask: (parts: readonly PartSpec[], buffer: PartBuffer<Output>) => Request<Output>,
  ) {
    this.#coordinator = coordinator;
    this.#spec = spec;
    this.#ask = ask;
    this.#outputs = this.#run(spec.parts);
  }

  /** One for each part that has groups. */
  get outputs(): Promise<readonly Output[]> {
    return this.#outputs;
  }

  /** A reducer has failed with these outputs. The parts whose bundles are gone run again, once for all reducers. */
  doubt(outputs: Promise<readonly Output[]>): void {
    if (outputs !== this.#outputs) return;
    this.#outputs = this.#replaceLost(outputs);
    this.#outputs.catch(() => undefined); // A reducer gets the error, unless the request ends first.
  }

  async #replaceLost(doubted: Promise<readonly Output[]>): Promise<readonly Output[]> {
    const outputs = await doubted;
    const { resolver, incarnation } = this.#coordinator;
    // The bundles of a part belong to one session, and go together.
    const keys = outputs.map(({ bundles: [{ key }] }) => key);
    // Reducers run where bundles are. If none of those nodes takes a job any more, the bundles are of no use.
    const allDrain = reducingNodes(outputs).every((name) => incarnation?.node(name)?.state === 'draining');
    const exist = await Promise.all(keys.map(async (key) => !allDrain && resolver.exists(key, {}).catch(() => false)));
    if (!exist.includes(false)) return outputs;
    // Which of several overlapping parts answer is decided for all of them together.
    const kept = this.#spec.parts[0]?.range === undefined ? outputs.filter((_, at) => exist[at]) : [];
    const lost = outputs.filter((output) => !kept.includes(output));
    for (const output of lost) this.#expectRepeatable(output);
    for (const { bundles } of lost) for (const { key } of bundles) void this.#drop(key);
    return [...kept, ...(await this.#run(kept.length === 0 ? this.#spec.parts : lost.map(({ part }) => part)))];
  }

  #expectRepeatable({ part, bundles: [{ key }] }: Output): void {
    const { job, retry } = this.#spec;
    if ((retry?.down ?? 0) > 0 || isRepeatable(this.#spec, part, this.#coordinator.current().members.jobs)) return;
    const text =
      'The groups of a part were lost with their node. Declare the job idempotent, so that it may run again.';
    throw new ClusterError('down', text, { job, node: parseObjectKey(key).node, shard: part.shard });
  }

  async #run(parts: readonly PartSpec[]): Promise<Output[]> {
    const request = this.#ask(parts, this);
    const outputs: Output[] = [];
    for (let some = await request.pull(); some !== undefined; some = await request.pull()) outputs.push(...some);
    return outputs;
  }

  hold(part: object, rows: readonly unknown[]): readonly Output[] {
    const bundles = this.#unfinished.get(part) ?? [];
    this.#unfinished.set(part, bundles);
    for (const row of rows as BundleRow[]) {
      if (isObject(row) && 'refused' in row) throw new ClusterError(row.code, row.refused, { job: this.#spec.job });
      if (!isObject(row) || !('bundle' in row)) throw this.#tooOld(part as Part);
      bundles.push(row.bundle);
      this.#keys.add(row.bundle.key);
    }
    return [];
  }

  complete(part: object): readonly Output[] {
    const [first, ...others] = this.#unfinished.get(part) ?? [];
    this.forget(part);
    return first === undefined ? [] : [{ part: (part as Part).spec, bundles: [first, ...others] }];
  }

  forget(part: object): void {
    this.#unfinished.delete(part);
  }

  /** Call it when no request reads rows any more. */
  dropAll(): void {
    for (const key of this.#keys) void this.#drop(key);
  }

  async #drop(key: string): Promise<void> {
    const { resolver, incarnation } = this.#coordinator;
    if (!this.#keys.delete(key) || incarnation === undefined) return;
    for (let tries = 0; tries < drops; tries += 1) {
      try {
        return await resolver.drop(key, {});
      } catch (error) {
        if ((error as { readonly code?: unknown }).code === 'closed') return;
        await pause(1_000, { clock: incarnation.clock });
      }
    }
  }

  #tooOld({ attempt }: Part): ClusterError {
    const text = 'The node runs a version of Muster that cannot combine groups; upgrade it, or use reduce.';
    return new ClusterError('version_mismatch', text, { job: this.#spec.job, node: attempt?.node.name });
  }
}
