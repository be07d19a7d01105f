import { ClusterError } from '@muster/base';
import type { CallOptions } from '@muster/coordinator';
import type { JobContext } from '@muster/worker/jobs';
import type { LoadedFiles } from '../src/code/code-hash.ts';
import type { EngineCluster } from '../src/run/job-calls.ts';
import type { KeptRun } from '../src/run/kept-run.ts';
import type { LiveRun } from '../src/run/live-run.ts';
import type { ActorLike } from '../src/run/owner-client.ts';
import type { RunEvent } from '../src/run/records.ts';
import { apply, handlers, restore } from './owner.ts';

type Run = (args: never, ctx: JobContext) => unknown;
type Jobs = Readonly<Record<string, { readonly run: Run }>>;
type Placing = (place: object) => { readonly run: Run; readonly about: { readonly name: string; readonly run: Run } };

export interface ClusterHere extends EngineCluster {
  /** Replaces the jobs module. */
  load(jobs: Jobs, files?: LoadedFiles): void;
  /** Starts the owners of runs again: from their events, or from a new snapshot. Nobody may hold a run. */
  restart(takesSnapshot: boolean): void;
}

interface Owner {
  readonly run: LiveRun;
  readonly kept: KeptRun | undefined;
  readonly events: RunEvent[];
}

/** A cluster in this process for tests: jobs run here, and so do the owners of runs. Values are copied, as between processes. */
export function clusterHere(first: Jobs, dataDir: string): ClusterHere {
  const owners = new Map<string, Owner>();
  let jobs = tableOf(first);
  const saved = async (): Promise<void> => undefined;
  let count = 0;
  const ownerOf = (key: string): Owner => {
    const owner = owners.get(key) ?? { run: restore(key, undefined, { saved }), kept: undefined, events: [] };
    owners.set(key, owner);
    return owner;
  };
  const cluster: ClusterHere = {
    load: (next, files) => void (jobs = tableOf(next, files)),
    restart(takesSnapshot) {
      for (const [key, owner] of owners) {
        const { kept, events } = takesSnapshot ? { kept: owner.run.state.keep(), events: [] } : owner;
        const run = restore(key, structuredClone(kept), { saved });
        for (const event of structuredClone(events)) run.apply(event);
        owners.set(key, { run, kept, events });
      }
    },
    actor(_kind: string, key: string): ActorLike {
      const ask = (handler: string, args: unknown, signal: AbortSignal): unknown => {
        const record = (...events: RunEvent[]): void => {
          ownerOf(key).events.push(...structuredClone(events));
          for (const event of structuredClone(events)) apply(ownerOf(key).run, event);
        };
        const ctx = { signal, record, saved, node: 'here', delete: () => owners.delete(key) };
        return handlers[handler]?.(ownerOf(key).run, structuredClone(args), ctx);
      };
      return {
        call: async (handler, args, { signal = new AbortController().signal } = {}) =>
          structuredClone(await ask(handler, args, signal)),
        async *stream(handler, args, { signal = new AbortController().signal } = {}) {
          for await (const row of ask(handler, args, signal) as AsyncIterable<unknown>) yield structuredClone(row);
        },
      };
    },
    async call(name: string, args?: unknown, { signal = new AbortController().signal, onProgress }: CallOptions = {}) {
      const run = jobs.get(name);
      if (run === undefined) throw new ClusterError('unknown_job', `There is no job "${name}".`);
      count += 1;
      const ref = `job-${count}`;
      const progress = (value: unknown): void =>
        onProgress?.(value, undefined, { ref, node: 'here', trace: undefined });
      const ctx = { signal, ref, node: 'here', dataDir, cluster, progress, ping: () => undefined };
      const result = await run(structuredClone(args) as never, ctx as unknown as JobContext);
      signal.throwIfAborted();
      return structuredClone(result);
    },
  };
  return cluster;
}

/** As a node loads them. */
function tableOf(jobs: Jobs, loaded?: LoadedFiles): ReadonlyMap<string, Run> {
  const table = new Map<string, Run>();
  const files = loaded && (() => Promise.resolve(loaded));
  for (const [name, job] of Object.entries(jobs)) {
    const placed = (Reflect.get(job, Symbol.for('muster.job.place')) as Placing | undefined)?.({ name, files });
    table.set(name, placed?.run ?? job.run);
    if (placed !== undefined) table.set(placed.about.name, placed.about.run);
  }
  return table;
}
