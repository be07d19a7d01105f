import type { Cluster } from 'muster';
import { existsSync } from 'node:fs';
import type { TestContext } from 'vitest';
import { jobsFile } from './executor-rig.ts';
import type { Lab } from './lab.ts';
import { until } from './wait.ts';
import type { Worker } from './worker.ts';

interface Loan {
  readonly node: Worker;
  readonly cluster: Cluster;
}

/**
 * Nodes with one executor, so that every job comes to the same process for as long as that is used. A test has its node for itself,
 * and finds an executor that has run no job, and an empty log.
 */
export class OneExecutorNodes {
  readonly #lab: Lab;
  /** Each with the cluster of its last test. That stays open until the next one is, so that they share a guardian. */
  readonly #free: Loan[] = [];

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** If the test passes, the next one gets the node. */
  async borrow(test: TestContext): Promise<Loan> {
    const loan = await this.#take();
    test.onTestFinished(({ task }) => (task.result?.state === 'pass' ? void this.#free.push(loan) : end(loan)));
    return loan;
  }

  /** For tests of actors, which outlive their callers: the node ends with the test. */
  async useUp(test: TestContext): Promise<Loan> {
    const loan = await this.#take();
    test.onTestFinished(() => end(loan));
    return loan;
  }

  /** For tests of a warning that a node gives once in its life: no other test has had this one. */
  fresh(test: TestContext): Promise<Loan> {
    return new OneExecutorNodes(this.#lab).useUp(test);
  }

  async #take(): Promise<Loan> {
    const last = this.#free.pop();
    const node = last?.node ?? (await this.#start());
    const cluster = await this.#lab.cluster([node.address], { constants: { connect: 30_000 } });
    if (last !== undefined) await clear(last);
    return { node, cluster };
  }

  #start(): Promise<Worker> {
    // Without a spare, an idle executor would end by itself after a while, and tests would take that for what they wait for.
    const args = ['--spares', '1', '--executors', '1'];
    return this.#lab.node(`n${this.#lab.workers.length + 1}`, { args, jobs: jobsFile('leftovers.mjs') });
  }
}

async function clear({ node, cluster }: Loan): Promise<void> {
  const { incarnation } = cluster;
  await cluster.close();
  await until('the last session is over', () =>
    node.lines('session-gone').some((line) => line['incarnation'] === incarnation),
  );
  const starts = node.lines('start').filter(({ ref }) => String(ref).startsWith(incarnation));
  const used = [...new Set(starts.map(({ pid }) => pid))];
  if (!used.every(hasEnded)) {
    const reloads = node.lines('jobs-reloaded').length;
    node.signal('SIGHUP');
    await until('the node has reloaded', () => node.lines('jobs-reloaded').length > reloads);
    await until('its used executors have ended', () => used.every(hasEnded));
  }
  node.errors = '';
}

function end({ node, cluster }: Loan): Promise<void> {
  return cluster.close().finally(() => void node.signal('SIGTERM'));
}

export const hasEnded = (pid: unknown): boolean => !existsSync(`/proc/${String(pid)}`);
