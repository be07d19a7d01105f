/** A real engine with a directory as its resource, a jobs module as source text, and processes that can die at any message. */
import { seededEntropy } from '@muster/rexi/testing';
import { onAbort, type Clock, type Entropy } from '@muster/base';
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import type { CheckpointContext } from '../../src/run/attempt.ts';
import { checkpoint } from '../../src/run/checkpoint.ts';
import { Engine } from '../../src/run/engine.ts';
import type { EngineCluster } from '../../src/run/job-calls.ts';
import type { Taken } from '../../src/run/live-run.ts';
import { OwnerClient } from '../../src/run/owner-client.ts';
import type { ClusterHere } from '../cluster-here.ts';
import { clusterHere } from '../cluster-here.ts';
import type { Step } from './model.ts';

/** What the jobs of the module do. */
export interface Jobs {
  work(name: string, ctx: CheckpointContext): Promise<void>;
  makeUp(name: string, ctx: CheckpointContext): void;
  snapshot(ctx: CheckpointContext): string;
  restore(token: string, ctx: CheckpointContext): void;
}

export class World {
  readonly history: string[] = [];
  readonly cluster: ClusterHere;
  readonly #dir: string;
  readonly #entropy: Entropy;
  #count = 0;
  #now = 0;
  /** Time passes at once. */
  readonly #clock: Clock = {
    now: () => this.#now,
    after: (ms, fire) => {
      const due = this.#now + ms;
      const timer = setImmediate(() => ((this.#now = Math.max(this.#now, due)), fire()));
      return { cancel: () => clearImmediate(timer) };
    },
    soon: (run) => void setImmediate(run),
  };

  constructor(seed: number, dir: string) {
    this.#entropy = seededEntropy(seed);
    this.#dir = dir;
    mkdirSync(this.#folder, { recursive: true });
    this.cluster = clusterHere({}, dir);
  }

  below(limit: number): number {
    return Buffer.from(this.#entropy.bytes(4)).readUInt32LE() % limit;
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.below(Math.max(1, items.length))];
  }

  newName(kind: string): string {
    this.#count += 1;
    return `${kind}${this.#count}`;
  }

  get #folder(): string {
    return join(this.#dir, 'rows');
  }

  get rows(): string[] {
    return readdirSync(this.#folder).toSorted();
  }

  /** Whether the run has recorded that its document is still to go back. */
  async isGoingBack(): Promise<boolean> {
    return ((await new OwnerClient(this.cluster, 'model').value('facts')) as Taken).leftovers.isAhead;
  }

  write(row: string): void {
    writeFileSync(join(this.#folder, row), '');
  }

  copy(): string {
    const token = this.newName('copy');
    cpSync(this.#folder, join(this.#dir, token), { recursive: true });
    return token;
  }

  empty(): void {
    for (const row of this.rows) rmSync(join(this.#folder, row));
  }

  fill(token: string): void {
    cpSync(join(this.#dir, token), this.#folder, { recursive: true });
  }

  /** Writes the module anew, with other layout and comments, and lets the node load it. */
  load(steps: readonly Step[], jobs: Jobs): void {
    const lines = steps.flatMap(({ name, own, helper }) => [
      `function ${name}Helper() { return ${helper}${this.pick(['', ';', ' // yes\n'])} }`,
      `exports.${name} = checkpoint((args, ctx) => jobs.work(${this.pick([`'${name}'`, `"${name}"`])}, ctx, ${own}, ${name}Helper()));`,
    ]);
    const text = [
      ...lines,
      'exports.makeUp = checkpoint(({ name }, ctx) => jobs.makeUp(name, ctx));',
      'exports.keep = checkpoint((args, ctx) => jobs.snapshot(ctx));',
      'exports.restore = checkpoint(({ token }, ctx) => jobs.restore(token, ctx));',
    ].join('\n');
    const exports = {};
    compileFunction(text, ['exports', 'checkpoint', 'jobs']).call(undefined, exports, checkpoint, jobs);
    this.cluster.load(exports, { entry: '/jobs.cjs', read: () => text, resolve: () => undefined });
  }

  engine(steps: readonly Step[], cluster: EngineCluster = this.cluster): Engine {
    const engine = new Engine(cluster, { run: 'model', clock: this.#clock });
    engine.resource('rows', { snapshot: 'keep', restore: 'restore' });
    for (const { name, args, version, retry, hasResource, hasCompensation } of steps)
      engine.register(name, {
        ...{ args: { name, args }, version, retry, retryDelay: 100 * retry },
        ...(hasResource && { resources: ['rows'] }),
        ...(hasCompensation && { compensate: 'makeUp' }),
      });
    return engine;
  }
}

/** The way of one process to the cluster. `tick` is called before each of its messages, and with the message after it. */
export function mortal(cluster: EngineCluster, life: AbortSignal, tick: (sent?: unknown) => void): EngineCluster {
  const never = new Promise<never>(() => undefined);
  const both = (signal?: AbortSignal): AbortSignal => {
    const end = new AbortController();
    for (const each of [life, signal ?? life]) onAbort(each, () => end.abort());
    return end.signal;
  };
  const sent = async <T>(args: unknown, send: () => Promise<T>): Promise<T> => {
    tick();
    const answer = life.aborted ? never : send();
    await answer.catch(() => undefined);
    tick(args);
    return life.aborted ? never : answer;
  };
  return {
    call: (job, args, options) =>
      sent(args, () => cluster.call(job, args, { ...options, signal: both(options?.signal) })),
    actor: (kind, key) => ({
      call: (handler, args, options) => sent(args, () => cluster.actor(kind, key).call(handler, args, options)),
      async *stream(handler, args, options) {
        if (!life.aborted) yield* cluster.actor(kind, key).stream(handler, args, { signal: both(options?.signal) });
        if (life.aborted) await never;
      },
    }),
  };
}
