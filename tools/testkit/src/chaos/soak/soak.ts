// The soak test (`muster-chaos --soak`): looks for leaks in a cluster that runs under steady load and faults.
import { availableParallelism } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '../../simulation/random.ts';
import type { LoadState } from '../coordinator/messages.ts';
import type { ChaosLab } from '../lab/chaos-lab.ts';
import { chaosLab } from '../lab/chaos-lab.ts';
import { now } from '../process/child.ts';
import { descriptorsOf, isAlive, residentOf } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import type { Course, Sample } from './flat.ts';
import { courseOf } from './flat.ts';

export interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  /** Receives progress, one sentence each. */
  readonly say: (sentence: string) => void;
}

export interface SoakReport {
  readonly courses: readonly Course[];
  readonly load: LoadState;
  readonly faults: Readonly<Record<string, number>>;
  /** One sentence for each violated guarantee. */
  readonly violations: readonly string[];
}

/** The processor time of a call in ms, and the share of all processors that all calls use together. */
const callMs = 20;
const share = 0.6;
/** Maximum number of open calls. */
const maxOpen = 200;
const betweenFaults = 60_000;
const jobsFile = new URL('../runs/jobs.js', import.meta.url);

/** Faults that the coordinator survives, because its memory is observed. Each resolves when it is over. */
const faults: Readonly<Record<string, (lab: ChaosLab, node: string) => Promise<unknown>>> = {
  'guardian killed': (lab) => lab.killGuardian(),
  'executors killed': (lab, node) => lab.killAll(`executors of ${node}`),
  'agent killed and started again': async (lab, node) => {
    await lab.killAgent(node);
    await lab.restartAgent(node);
  },
  'jobs loaded anew': (lab, node) => lab.reload(node),
  'link reset': async (lab, node) => void lab.fault('coordinator', node, { kind: 'reset' }),
  'link held for a second': (lab, node) => held(lab, node, 1_000),
  'link held beyond the lease': (lab, node) => held(lab, node, 8_000),
  'coordinator stopped for a second': async (lab) => {
    lab.stop('coordinator');
    await pause(1_000);
    lab.continue('coordinator');
  },
};

async function held(lab: ChaosLab, node: string, ms: number): Promise<void> {
  const heals = ['coordinator', 'guardian'].map((party) => lab.partition(party, node));
  await pause(ms);
  for (const heal of heals) heal();
}

/** Runs a cluster under steady load with a fault each minute, and records the usage of its processes. */
export async function soak({ minutes, seed, say }: SoakOptions): Promise<SoakReport> {
  const lab = await chaosLab({ nodes: 2, jobs: jobsFile, seed });
  const samples = new Samples(lab);
  const violations: string[] = [];
  const met: Record<string, number> = {};
  let load: LoadState = { answered: 0, open: 0, held: 0, failed: {}, refusedWithin: 0 };
  try {
    await lab.coordinator.load(callMs / (share * availableParallelism()), maxOpen, 'work', {
      ms: callMs,
      bytes: 2_000,
    });
    samples.begin();
    for (const { name, node, at } of planOf(seed, minutes, [...lab.nodes.keys()])) {
      await pause(at - samples.age);
      say(`${clock(samples.age)} ${name} (${node})`);
      await faults[name]?.(lab, node);
      met[name] = (met[name] ?? 0) + 1;
      violations.push(...(await served(lab)));
    }
    await pause(minutes * 60_000 - samples.age);
    await lab.coordinator.tell('stopLoad');
    await until('all calls have ended', async () => (await lab.coordinator.loaded()).open === 0, 30_000);
    await lab.expectNoOrphans({ within: 2_000 });
  } catch (error) {
    violations.push((error as Error).message);
  }
  samples.end();
  load = await lab.coordinator.loaded().catch(() => load);
  await lab.close().catch((error: unknown) => violations.push((error as Error).message));
  return { courses: samples.courses(), load, faults: met, violations };
}

interface Planned {
  readonly name: string;
  readonly node: string;
  readonly at: number;
}

/** Causes a fault in the middle of each minute. Each kind comes once before any is repeated. */
function planOf(seed: number, minutes: number, nodes: readonly string[]): Planned[] {
  const random = new Random(`soak/${seed}`);
  const names: string[] = [];
  while (names.length < minutes) names.push(...random.shuffled(Object.keys(faults)));
  return Array.from({ length: Math.floor(minutes) }, (_, i) => {
    return { name: names[i] ?? '', node: random.pick(nodes), at: (i + 0.5) * betweenFaults };
  });
}

/** Calls must be answered again within two leases after a fault. */
async function served(lab: ChaosLab): Promise<string[]> {
  const { answered } = await lab.coordinator.loaded();
  const more = async (): Promise<boolean> => (await lab.coordinator.loaded()).answered > answered + 20;
  return until('calls are answered again', more, 10_000).then(
    () => [],
    (error: Error) => [error.message],
  );
}

/** Samples coordinator, guardians, agents and reapers every two seconds. */
class Samples {
  readonly #lab: ChaosLab;
  readonly #by: Map<number, { readonly name: string; readonly samples: Sample[] }> = new Map();
  #began = 0;
  #over = false;

  constructor(lab: ChaosLab) {
    this.#lab = lab;
  }

  /** ms since the start. */
  get age(): number {
    return now() - this.#began;
  }

  begin(): void {
    this.#began = now();
    void this.#poll();
  }

  end(): void {
    this.#over = true;
  }

  courses(): Course[] {
    return Array.from(this.#by.values(), ({ name, samples }) => courseOf(name, samples));
  }

  async #poll(): Promise<void> {
    while (!this.#over) {
      const { coordinator, nodes } = this.#lab;
      this.#take(coordinator.pid, 'coordinator');
      for (const pid of coordinator.guardians) this.#take(pid, 'guardian');
      for (const node of nodes.values()) {
        this.#take(node.pid, `agent of ${node.id}`, node.descriptors);
        this.#take(node.reaper ?? 0, `reaper of ${node.id}`);
      }
      await pause(2_000);
    }
  }

  #take(pid: number, name: string, descriptors = descriptorsOf(pid) ?? 0): void {
    if (pid === 0 || !isAlive(pid)) return;
    const known = this.#by.get(pid) ?? { name: `${name}, process ${pid}`, samples: [] };
    this.#by.set(pid, known);
    known.samples.push({ at: this.age, memory: residentOf(pid), descriptors });
  }
}

function clock(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`;
}
