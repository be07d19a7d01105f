import { Child } from '@muster/testkit/chaos';
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Lab } from './lab.ts';
import { lastRelease, type Build } from './released-build.ts';

const main = fileURLToPath(new URL('../released/service.mjs', import.meta.url));

/** What a service has been told by the programs that it ran: by program, how often it had which answer. */
export interface Tally {
  readonly answers: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** How often something was asked again, by the code of the error. */
  readonly retried: Readonly<Record<string, number>>;
  /** Milliseconds of the longest request, tries included. */
  readonly longest: number;
}

export interface ServiceOptions {
  readonly build: Build;
  readonly nodes: readonly string[];
  /** Milliseconds between two programs of a service. Default: 0, which takes all of a small machine. */
  readonly rest?: number;
}

/** A user's service in a process of its own. It runs all programs of the last release, over and over. */
export class Service extends Child {
  readonly #process: ChildProcess;

  private constructor(child: ChildProcess) {
    super(child);
    this.#process = child;
  }

  static async start(lab: Lab, { build, nodes, rest = 0 }: ServiceOptions): Promise<Service> {
    const words = [build.muster, lastRelease, String(rest), lab.secretFile, ...nodes];
    const child = fork(main, words, { env: lab.env, silent: true });
    const service = new Service(child);
    const up = once(child, 'message');
    const why = (): Error => new Error(`A service of ${build.name} has ended: ${service.errors}`);
    await Promise.race([up, service.ended.then(() => Promise.reject(why()))]);
    return service;
  }

  /** Resolves when every program has given one more answer. */
  async round(): Promise<void> {
    await this.#ask('round');
  }

  /** Ends it, once what runs has its answer. */
  async stop(): Promise<Tally> {
    const tally = (await this.#ask('stop')) as Tally;
    this.#process.disconnect();
    await this.gone('the service');
    return tally;
  }

  async #ask(verb: string): Promise<unknown> {
    const answer = once(this.#process, 'message');
    this.#process.send(verb);
    const died = this.ended.then(() => Promise.reject(new Error(`The service has ended: ${this.errors}`)));
    const [value] = (await Promise.race([answer, died])) as [{ readonly value: unknown }];
    return value.value;
  }
}
