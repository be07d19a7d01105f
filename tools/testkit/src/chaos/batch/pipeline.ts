// Drives the pipeline workload of the chaos tests: starts producers and consumers, and kills them, actors and nodes.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../simulation/random.ts';
import { ChaosError } from '../chaos-error.ts';
import type { ChaosLab } from '../lab/chaos-lab.ts';
import type { NodeProcess } from '../lab/node-process.ts';
import { until } from '../process/wait.ts';
import type { Strike } from '../runs/scenario.ts';
import { readNotes, type Note } from './notes.ts';
import { brokenPromises } from './promises.ts';
import { Service, type ServiceCommand } from './service.ts';

type Role = ServiceCommand['role'];

/** The lease of claims, in ms: the rows of a killed consumer come back in the course of a run. */
export const lease = 3_000;
/** The timeout of each wait for a service or node, in ms. It is long, since dead services may hold claims. */
const patience = 300_000;
const idsOfEach = 1_000_000;
const workers: readonly Role[] = ['produce', 'produce', 'double', 'double', 'check'];

/** The pipeline workload of a chaos test: services whose cells are on the nodes of a lab, and the faults that hit them. */
export class Pipeline {
  readonly services: Service[] = [];
  /** Strikes that hit something. */
  readonly fired: Set<Strike> = new Set();
  readonly #lab: ChaosLab;
  readonly #random: Random;
  readonly #isPlanted: boolean;
  readonly #nodes: readonly string[];
  /** Resolves when the node that was killed last has restarted. */
  #restarted: Promise<void> = Promise.resolve();

  /** `isPlanted`: the catalog has a bug. Services may then never end, so nobody waits for them once a promise is broken. */
  constructor(lab: ChaosLab, random: Random, isPlanted: boolean) {
    this.#isPlanted = isPlanted;
    this.#lab = lab;
    this.#random = random;
    this.#nodes = [...lab.nodes.keys()];
  }

  /** Starts all services. Resolves when they have acknowledged some rows. */
  async begin(): Promise<void> {
    for (const role of workers) this.#start(role);
    // So that a catalog that is killed has something to forget.
    const count = (): number => this.notes.filter((note: Note) => note.do === 'done').length;
    await until('the first rows have gone through the stages', () => count() >= 20, patience);
  }

  async strike(what: Strike): Promise<void> {
    if (what === 'producer' || what === 'consumer') return this.#killService(what);
    if (what === 'catalog' || what === 'unit') return this.#killActor(what);
    await this.#restarted;
    this.#restarted = this.#killNode(this.#random.pick(this.#nodes), what === 'disk');
    // Its failure is reported when somebody waits for it.
    this.#restarted.catch(() => undefined);
    this.fired.add(what);
  }

  /** Stops the producers, lets the stages finish, and reads all rows. */
  async end(): Promise<void> {
    await this.#restarted;
    for (const service of this.#living('produce')) {
      service.stop();
      await service.gone('a producer', patience);
    }
    await this.#runToEnd('read');
    for (const service of this.services) service.signal('SIGKILL');
    await Promise.all(this.services.map((service) => service.gone('a service')));
  }

  get notes(): Note[] {
    return this.services.flatMap(({ order }) => readNotes(order.notes));
  }

  /** Whether the planted bug has caused a violation. */
  get isCaught(): boolean {
    return this.#isPlanted && brokenPromises(this.notes, lease).length > 0;
  }

  #start(role: Role): Service {
    const { dir, addresses, secret, env, timeline } = this.#lab;
    const number = this.services.length;
    const order: ServiceCommand = {
      role,
      notes: join(dir, `notes-${number}`),
      cluster: { nodes: addresses, secret, minNodes: 0 },
      nodes: this.#nodes,
      from: number * idsOfEach,
      seed: this.#random.fork(number).next().toString(),
      lease,
    };
    const service = new Service(order, env);
    this.services.push(service);
    timeline.note('services', 'start', `process ${service.pid}: ${role}`);
    return service;
  }

  #living(...roles: readonly Role[]): Service[] {
    return this.services.filter(({ order, ending }) => ending === undefined && roles.includes(order.role));
  }

  /** Runs a service to its end. */
  async #runToEnd(role: Role): Promise<void> {
    const service = this.#start(role);
    const isOver = (): boolean => service.ending !== undefined || this.isCaught;
    await until(`the service "${role}" has ended`, isOver, patience).catch((error: Error) => {
      error.message += ` The last that it said: ${service.errors.trimEnd().split('\n').at(-1)}`;
      throw error;
    });
    if (this.isCaught) return;
    const { code } = await service.gone(`the service "${role}"`);
    if (code !== 0) throw new ChaosError(`The service "${role}" has failed: ${service.errors}`);
  }

  async #killService(what: 'producer' | 'consumer'): Promise<void> {
    const service = this.#random.pick(
      this.#living(...(what === 'producer' ? (['produce'] as const) : (['double', 'check'] as const))),
    );
    this.#lab.timeline.note('services', 'kill', `SIGKILL to process ${service.pid}: ${service.order.role}`);
    service.signal('SIGKILL');
    await service.gone(`a ${what}`);
    this.fired.add(what);
    this.#start(service.order.role);
  }

  /** Kills the executor of the catalog or of a unit, including everything else that runs in it. */
  async #killActor(kind: 'catalog' | 'unit'): Promise<void> {
    const { node, pid } = await until(
      `a ${kind} runs`,
      () => this.#random.shuffled(this.#processesOf(kind))[0],
      patience,
    );
    this.#lab.timeline.note(node.id, 'kill', `SIGKILL to process ${pid} with ${kind}`);
    process.kill(pid, 'SIGKILL');
    this.fired.add(kind);
  }

  #processesOf(kind: 'catalog' | 'unit'): { readonly node: NodeProcess; readonly pid: number }[] {
    return [...this.#lab.nodes.values()].flatMap((node) => {
      const line = node.lines('actor-up').findLast(({ actor }) => String(actor).startsWith(`${kind}/`));
      const pid = Number(line?.['pid']);
      return node.executors.includes(pid) ? [{ node, pid }] : [];
    });
  }

  /**
   * Kills a node and restarts it after a while. With `isLost`, its cells are deleted, and restored from other nodes.
   */
  async #killNode(id: string, isLost: boolean): Promise<void> {
    await this.#lab.killAgent(id);
    if (isLost) {
      rmSync(join(this.#lab.dataDir(id), `batch-cells-${id}`), { recursive: true, force: true });
      this.#lab.timeline.note(id, 'fault', 'its cells are lost');
    }
    await pause(this.#random.between(0, 2_000));
    await this.#lab.restartAgent(id);
    if (isLost) await this.#runToEnd('settle');
  }
}
