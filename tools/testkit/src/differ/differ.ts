// The differential tester behind `muster-differ`: runs random programs on a cluster and in plain JavaScript, and
// shrinks those whose results differ.
import { refuseUnknown } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import { until } from '../chaos/process/wait.ts';
import { Random } from '../simulation/random.ts';
import type { Difference } from './comparison.ts';
import { compareWorlds } from './comparison.ts';
import { drawProgram } from './draw.ts';
import * as jobs from './jobs.ts';
import { ModelStores } from './stores.ts';
import { MeasuringWorld } from './measuring-world.ts';
import { MemoryStage } from './memory-stage.ts';
import { StuckDetector } from './outcome.ts';
import { ProcessStage } from './process-stage.ts';
import type { Program, Script } from './program.ts';
import { reduceProgram } from './reduce-program.ts';
import type { Scene } from './scene.ts';
import type { Stage } from './stage.ts';
import { jobActions, nodes, shards } from './stage.ts';
import type { World } from './world.ts';

const layout = { nodes, shards: shards.shards.map(({ id }) => id) };

/** A job that takes a few milliseconds on an idle machine. */
const small: Script = { steps: [{ do: 'give', value: ['records', 2_000] }] };

/** A failed program, reduced as far as possible. */
export interface Failure {
  readonly seed: number;
  readonly program: Program;
  readonly difference: Difference;
  /** Whether it failed again and could be reduced. */
  readonly isReduced: boolean;
  /** Whether it ran on a cluster in memory. */
  readonly memory: boolean;
}

export interface DifferOptions {
  /**
   * Whether the nodes run in this process instead of their own. That is several times as fast, but only supports programs that
   * just run jobs. Default: false.
   */
  readonly memory?: boolean;
  /** Time in ms without any result after which a program counts as stuck. Default: 10,000. */
  readonly patience?: number;
  /** Wraps the cluster's handle, for example to test whether a mistake is noticed. */
  readonly around?: (cluster: World) => World;
}

/** The same program with timeouts that are 50 times as long. */
function withMoreTime(program: Program): Program {
  const longer = (name: string, value: unknown): unknown => (name === 'timeout' ? Number(value) * 50 : value);
  return JSON.parse(JSON.stringify(program), longer) as Program;
}

/** Runs random programs on a cluster and in plain JavaScript, and compares the results. */
export class Differ implements AsyncDisposable {
  readonly #memory: boolean;
  readonly #patience: number;
  readonly #around: (cluster: World) => World;
  #stage: Stage | undefined;
  #runs = 0;

  constructor(options: DifferOptions = {}) {
    refuseUnknown(options, ['memory', 'patience', 'around'], 'Differ');
    const { memory = false, patience = 10_000, around = (cluster) => cluster } = options;
    this.#memory = memory;
    this.#patience = patience;
    this.#around = around;
  }

  /** The program of a seed. */
  programOf(seed: number): Program {
    return drawProgram(new Random(seed), this.#memory ? jobActions : undefined);
  }

  /** Runs the program of a seed. If it fails, it is reduced. */
  async trySeed(seed: number): Promise<Failure | undefined> {
    const program = this.programOf(seed);
    let difference = await this.compare(program);
    if (difference === undefined) return undefined;
    const isSteady = ((await this.compare(program)) ?? (await this.compare(program))) !== undefined;
    // Smaller programs that fail as rarely would take hours to find.
    if (!isSteady) return { seed, program, difference, isReduced: false, memory: this.#memory };
    const smallest = await reduceProgram(program, async (candidate) => {
      const found = await this.compare(candidate, Math.min(3_000, this.#patience));
      difference = found ?? difference;
      return found !== undefined;
    });
    return { seed, program: smallest, difference, isReduced: smallest !== program, memory: this.#memory };
  }

  /** Runs a program in both worlds, and returns the first difference. */
  async compare(program: Program, patience: number = this.#patience): Promise<Difference | undefined> {
    const difference = await this.#compareOnce(program, patience);
    if (difference?.cluster.endsWith('threw deadline') !== true) return difference;
    // On a busy machine, the cluster may do less than plain JavaScript before the timeout.
    return this.#compareOnce(withMoreTime(program), patience);
  }

  async #compareOnce(program: Program, patience: number): Promise<Difference | undefined> {
    this.#stage ??= await (this.#memory ? MemoryStage.open() : ProcessStage.open());
    const { stores } = this.#stage;
    const world = this.#around(this.#stage.world);
    const control = (): Promise<unknown> => world.call('sharedList', { script: small }, {});
    const name = `program-${(this.#runs += 1)}`;
    const scene = (): Pick<Scene, 'stuckDetector' | 'name'> => ({
      stuckDetector: new StuckDetector(patience, control),
      name,
    });
    const plain = { ...scene(), world: new MeasuringWorld(jobs, layout), stores: new ModelStores() };
    return (await compareWorlds(program, plain, { ...scene(), world, stores })) ?? this.#leftOver(this.#stage);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stage = this.#stage;
    this.#stage = undefined;
    await stage?.[Symbol.asyncDispose]();
  }

  /** Reports what is still there some time after the end of a program. Then the cluster is replaced. */
  async #leftOver(stage: Stage): Promise<Difference | undefined> {
    const isClean = async (): Promise<boolean> => (await leftAt(stage)) === '';
    const clean = await until('nothing is left', isClean, 10_000).catch(() => false);
    if (clean) return undefined;
    const left = await until('the nodes say what is left', async () => asText(await leftAt(stage)), 120_000);
    if (left === nothing) return undefined;
    await this[Symbol.asyncDispose]();
    return { action: undefined, plain: nothing, cluster: left };
  }
}

const nothing = 'nothing is left';

function asText(left: string | undefined): string | undefined {
  return left === '' ? nothing : left;
}

/** Describes what is left on the cluster. Undefined: a node does not answer at present, as on a busy machine. */
async function leftAt(stage: Stage): Promise<string | undefined> {
  try {
    return await stage.leftOver();
  } catch (error) {
    if (error instanceof ClusterError && error.retryable) return undefined;
    throw error;
  }
}
