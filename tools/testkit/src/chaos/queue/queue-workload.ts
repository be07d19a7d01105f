// The load of the queue scenarios: services that keep adding jobs, and an audit of these jobs at the end.
import { connect } from 'muster';
import { fork, type ChildProcess } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../simulation/random.ts';
import { ChaosError } from '../chaos-error.ts';
import type { ChaosLab } from '../lab/chaos-lab.ts';
import { markerName } from '../lab/node-process.ts';
import { Child, eachLine, now } from '../process/child.ts';
import { processesWith, variableOf } from '../process/machine.ts';
import { LateError } from '../process/wait.ts';
import { Ledger } from './ledger.ts';
import { notesBeside, type Note, type Where } from './notes.ts';
import type { Portion, ServiceCommand } from './service-main.ts';

/** A wait times out if no job begins for this many ms. */
export const patience = 120_000;
const tickMs = 20;

/** Runs services that keep adding jobs to the queue of a lab, with the ledger that tracks each job's outcome. */
export class QueueWorkload {
  readonly ledger: Ledger = new Ledger((where) => this.#lives(where));
  /** Until this many jobs are accepted, services add jobs as fast as the queue takes them. Then they slow down. */
  goal = 0;
  /** When a long job on each node has last given a sign of life. */
  readonly heard: Map<string, number> = new Map();
  readonly #lab: ChaosLab;
  readonly #random: Random;
  readonly #order: Pick<ServiceCommand, 'queue' | 'own'>;
  readonly #services: Map<Child, ChildProcess> = new Map();
  readonly #file: number;
  readonly #timer: NodeJS.Timeout;
  #ticks = 0;
  readonly #take: (chunk: string) => void = eachLine((line) => {
    const note = JSON.parse(line) as Note;
    this.ledger.take(note);
    if (note.do === 'alive' && note.key?.startsWith('long-') === true)
      this.heard.set(String(note.where).split('/')[0] ?? '', now());
  });

  constructor(lab: ChaosLab, random: Random, order: Pick<ServiceCommand, 'queue' | 'own'>) {
    this.#lab = lab;
    this.#random = random;
    this.#order = order;
    this.#file = openSync(notesBeside(lab.temporary), 'a+');
    this.#timer = setInterval(() => this.#tick(), tickMs);
  }

  get services(): Child[] {
    return [...this.#services.keys()];
  }

  startService(nodes: readonly string[] = this.#lab.addresses): Child {
    const { secret, env, timeline } = this.#lab;
    const main = new URL('./service-main.js', import.meta.url);
    const child = fork(main, { env, execArgv: [], stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
    const service = new Child(child.on('error', () => undefined));
    const seed = String(this.#random.next());
    child.send({ ...this.#order, cluster: { nodes, secret, minNodes: 0 }, seed } satisfies ServiceCommand, () => {});
    this.#services.set(service, child);
    timeline.note('services', 'start', `process ${service.pid}`);
    void service.ended.then(({ signal }) => {
      this.#services.delete(service);
      if (signal !== 'SIGKILL') this.ledger.broken.add(`A service has failed: ${service.errors}`);
    });
    return service;
  }

  /** Waits for a condition, as long as jobs keep beginning. @throws ChaosError as soon as a guarantee is violated */
  async until(what: string, look: () => boolean | Promise<boolean>): Promise<void> {
    const { ledger } = this;
    for (let [attempts, since] = [ledger.attempts, now()]; !(await look()); await pause(100)) {
      if (ledger.broken.size > 0) throw new ChaosError('The run was cut short.');
      if (ledger.attempts > attempts) [attempts, since] = [ledger.attempts, now()];
      if (now() - since > patience) throw new LateError(`No job has begun for ${patience} ms, before ${what}.`);
    }
  }

  /** Lets the queue finish, and compares its jobs with the notes. Resolves with their states. */
  async audit(): Promise<string[]> {
    await this.#endServices();
    const { addresses: nodes, secret } = this.#lab;
    const cluster = await connect({ nodes, secret, minNodes: 0 });
    try {
      const queue = cluster.queue(this.#order.queue, { timeout: patience });
      await this.until('all jobs have finished', async () => {
        const { waiting, delayed, running } = await queue.stats();
        return waiting + delayed + running === 0;
      });
      const states = new Map<string, string>();
      for await (const { id, state } of queue.list()) states.set(id, state);
      this.#read();
      this.ledger.close(states);
      return Array.from(this.ledger.accepted, (id) => states.get(id) ?? 'lost');
    } finally {
      await cluster.close();
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    closeSync(this.#file);
    await this.#endServices();
  }

  async #endServices(): Promise<void> {
    await Promise.all(this.services.map((service) => (service.signal('SIGKILL'), service.ended)));
  }

  /** Passes the notes that were written since the last read to the ledger. */
  #read(): void {
    this.#take(readFileSync(this.#file, 'latin1'));
  }

  #tick(): void {
    this.#read();
    this.#ticks += 1;
    if (this.#ticks % 5 !== 0 || this.#services.size === 0) return;
    const { accepted, waiting } = this.ledger;
    const max = this.#order.own === undefined ? 2_000 : 20;
    // Portions would gather while the services connect.
    const lacking = accepted.size === 0 ? 0 : this.goal - accepted.size;
    const count = waiting.size > max ? 0 : Math.max(1, Math.min(max / 5, lacking));
    const portion: Portion = { count, isHard: this.#ticks % 25 === 0 };
    this.#random.pick([...this.#services.values()]).send(portion, () => undefined);
  }

  #lives(where: Where): boolean {
    const { mark, temporary } = this.#lab;
    if (typeof where === 'number') return variableOf(where, 'TMPDIR') === temporary;
    return processesWith(`${markerName}=${where}\0`, mark).length > 0;
  }
}
