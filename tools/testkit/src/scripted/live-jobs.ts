// Lets a `MemoryNode` run the real code of a jobs module inside the test's process, instead of scripts.
import type { Clock } from '@muster/rexi';
import type { Executor, ExecutorRequest, Executors } from '@muster/worker';
import { InlineExecutor, WithInline } from '@muster/worker';
import { loadJobs } from 'muster/internal';
import type { Script } from './script.ts';

/** The jobs of a module for the table of a node that runs all of them in this process. */
export function scriptsOf(module: object): Record<string, Script> {
  const entries = [...loadJobs(module).values()];
  return Object.fromEntries(
    entries.map(({ name, ...entry }) => [name, { ...entry, isolation: 'inline', steps: [] } as Script]),
  );
}

/** Also runs actors inline, whatever they request. */
class AllInline extends WithInline {
  override acquire({ incarnation }: ExecutorRequest, getSignal?: () => AbortSignal): Executor | Promise<Executor> {
    return super.acquire({ kind: 'shared', incarnation, prefersInline: true }, getSignal);
  }
}

/** Runs the real code of a module's jobs in this process, on any clock. */
export function liveJobs(module: object, others: Executors, node: string, clock: Clock): Executors {
  const nothing = (): void => undefined;
  const jobs = loadJobs(module);
  const inline = new InlineExecutor({
    node,
    dataDir: '/nowhere',
    pid: 1,
    clock,
    jobs,
    held: nothing,
    ignored: nothing,
  });
  return new AllInline(others, inline, nothing);
}
