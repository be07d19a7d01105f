// Sets up inline jobs, which run in the agent's own process, and routes their uncaught errors to them.

import { resolve } from 'node:path';
import type { Clock } from '@muster/rexi';
import type { Executors, Task } from '../contract/executor.ts';
import { urlOf } from '../pool/launcher.ts';
import { importModule } from '../imprint/typescript.ts';
import { loadJobs, type LoadModule } from '../job/load.ts';
import { InlineExecutor } from './inline-executor.ts';
import type { LoopBlock } from './loop-watch.ts';
import { WithInline } from './with-inline.ts';

export interface OpenInlineOptions {
  /** The jobs module: a path or a `file:` URL. */
  readonly jobs: string;
  /** Default: without extensions. */
  readonly loadModule?: LoadModule | undefined;
  readonly node: string;
  readonly dataDir: string;
  readonly clock: Clock;
  readonly held: (hold: LoopBlock) => void;
  readonly ignored: (task: Task) => void;
  /** Receives warnings. */
  readonly warn: (line: string) => void;
}

/**
 * Lets the agent run inline jobs, if there are any. It loads the jobs module, which an executor has already loaded
 * successfully. If that fails here, executors run the inline jobs, with a warning.
 */
export async function openInline(executors: Executors, options: OpenInlineOptions): Promise<Executors> {
  const { jobs, clock, node, dataDir, held, ignored, warn, loadModule = loadJobs } = options;
  if (![...executors.jobs.values()].some(({ isolation }) => isolation === 'inline')) return executors;
  try {
    const table = await loadModule(await importModule(urlOf(jobs)));
    const inline = new InlineExecutor({
      node,
      dataDir: resolve(dataDir),
      pid: process.pid,
      clock,
      jobs: table,
      held,
      ignored,
      warn,
    });
    const outdated = (): void =>
      warn('The jobs module was reloaded: inline jobs run in executors until the node is restarted.');
    return new WithInline(executors, inline, outdated, blameUncaught(inline, warn));
  } catch (error) {
    warn(`Inline jobs run in executors: the agent cannot load the jobs module (${String(error)}).`);
    return executors;
  }
}

/** The inline executors of all nodes in this process, with their loggers. */
const inlineExecutors: Map<InlineExecutor, (line: string) => void> = new Map();

/**
 * Assigns uncaught errors to the inline jobs that caused them, until the returned function is called. Other errors end
 * the process as usual, unless there is another listener. All nodes in this process share one listener.
 */
function blameUncaught(inline: InlineExecutor, warn: (line: string) => void): () => void {
  if (inlineExecutors.size === 0) process.on('uncaughtException', uncaught);
  inlineExecutors.set(inline, warn);
  return () => {
    inlineExecutors.delete(inline);
    if (inlineExecutors.size === 0) process.off('uncaughtException', uncaught);
  };
}

function uncaught(error: unknown): void {
  for (const [inline, warn] of inlineExecutors)
    if (inline.blame(error)) return warn(`An inline job caused an uncaught error: ${String(error)}`);
  if (process.listenerCount('uncaughtException') > 1) return;
  process.off('uncaughtException', uncaught);
  throw error;
}
