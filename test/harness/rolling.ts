import type { Proxy } from '@muster/testkit/chaos';
import { readFileSync } from 'node:fs';
import type { Lab } from './lab.ts';
import { lastRelease, type Build } from './released-build.ts';
import { Service, type ServiceOptions, type Tally } from './service.ts';
import type { Worker } from './worker.ts';

type Id = 'a' | 'b';

export interface RollingOptions extends Pick<ServiceOptions, 'rest'> {
  /** What both nodes begin with. */
  readonly first: Build;
  /** The builds of the services, one each. */
  readonly services: readonly Build[];
}

/** Two nodes that are replaced one after the other, while services ask them for everything that users of a release did. */
export class Rolling {
  readonly services: readonly Service[];
  readonly #lab: Lab;
  readonly #doors: Readonly<Record<Id, Proxy>>;
  readonly #nodes: Record<Id, Worker>;

  private constructor(
    lab: Lab,
    doors: Readonly<Record<Id, Proxy>>,
    nodes: Record<Id, Worker>,
    services: readonly Service[],
  ) {
    this.#lab = lab;
    this.#doors = doors;
    this.#nodes = nodes;
    this.services = services;
  }

  static async start(lab: Lab, { first, services: builds, ...common }: RollingOptions): Promise<Rolling> {
    const doors = { a: await lab.proxy(), b: await lab.proxy() };
    const node = (id: Id): Promise<Worker> => startNode(lab, id, doors, first);
    const [a, b] = await Promise.all([node('a'), node('b')]);
    const nodes = [doors.a.address, doors.b.address];
    const services = await Promise.all(builds.map((build) => Service.start(lab, { ...common, build, nodes })));
    return new Rolling(lab, doors, { a, b }, services);
  }

  get nodes(): readonly Worker[] {
    return Object.values(this.#nodes);
  }

  /** Where the nodes are dialled, whatever build they have. */
  get addresses(): readonly string[] {
    return Object.values(this.#doors).map(({ address }) => address);
  }

  /** Drains a node, starts it with another build on the same data, and lets each service ask for everything once more. */
  async replace(id: Id, build: Build): Promise<void> {
    this.#nodes[id].signal('SIGTERM');
    const { code } = await this.#nodes[id].gone(`node ${id}`, 45_000);
    if (code !== 0) throw new Error(`Node ${id} was drained and ended with ${code}: ${this.#nodes[id].errors}`);
    this.#nodes[id] = await startNode(this.#lab, id, this.#doors, build);
    await this.round();
  }

  /** Breaks every link: sessions go on over others. */
  async cut(): Promise<void> {
    for (const door of Object.values(this.#doors)) door.cut();
    await this.round();
  }

  async round(): Promise<void> {
    await Promise.all(this.services.map((service) => service.round()));
  }

  /** Ends the services. What they were answered otherwise than the release did: a line each; empty when all is well. */
  async stop(): Promise<{ readonly wrong: readonly string[]; readonly tallies: readonly Tally[] }> {
    const tallies = await Promise.all(this.services.map((service) => service.stop()));
    return { wrong: tallies.flatMap(wrongOf), tallies };
  }
}

function startNode(lab: Lab, id: Id, doors: Readonly<Record<Id, Proxy>>, build: Build): Promise<Worker> {
  const args = ['--peers', `${doors.a.address},${doors.b.address}`];
  return lab.node(id, { proxy: doors[id], command: build.worker, jobs: build.jobs, args });
}

function wrongOf({ answers }: Tally): string[] {
  const file = new URL(`../released/${lastRelease}/answers.json`, import.meta.url);
  const right = JSON.parse(readFileSync(file, 'utf8')) as Record<string, unknown>;
  return Object.entries(right).flatMap(([name, answer]) => {
    const given = Object.keys(answers[name] ?? {});
    return given.length === 1 && given[0] === JSON.stringify(answer) ? [] : `${name}: ${given.join(' and ')}`;
  });
}
