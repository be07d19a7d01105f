import { messageOf } from '@muster/base';
import type { Cluster } from 'muster';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { ChaosError } from '../chaos-error.ts';
import { LateError } from '../process/wait.ts';
import { User, type Judge } from './user.ts';
import { uses, type Opener } from './uses.ts';

/** Runs all simulated users of the week-long test, spread over the connections of several services that stay up throughout. */
export class Service {
  readonly users: Map<string, User> = new Map();
  readonly clusters: readonly Cluster[];
  readonly #dir: string;
  readonly #judgeOf: (name: string) => Judge;

  constructor(clusters: readonly Cluster[], dir: string, judgeOf: (name: string) => Judge) {
    this.clusters = clusters;
    this.#dir = dir;
    this.#judgeOf = judgeOf;
  }

  async open(names: readonly string[]): Promise<void> {
    for (const name of names) {
      const cluster = this.clusters[this.users.size % this.clusters.length] as Cluster;
      const use = await (uses[name] as Opener)(cluster, mkdtempSync(join(this.#dir, 'user-')), this.clusters);
      this.users.set(name, new User(use, this.#judgeOf(name)));
    }
  }

  /** Does something for all users at once. @throws with the names of those for which it has failed */
  async each(work: (user: User, name: string) => Promise<unknown>): Promise<void> {
    const failures = new Map<string, unknown>();
    await Promise.all(
      Array.from(this.users, ([name, user]) => work(user, name).catch((error: unknown) => failures.set(name, error))),
    );
    if (failures.size === 0) return;
    const text = Array.from(failures, ([name, error]) => `${name}: ${messageOf(error)}`).join('\n    ');
    throw [...failures.values()].every((error) => error instanceof LateError)
      ? new LateError(text)
      : new ChaosError(text);
  }
}
