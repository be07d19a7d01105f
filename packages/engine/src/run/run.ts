import { systemClock, type Clock } from '@muster/base';
import { Document } from '../document/document.ts';
import { aName, bad } from '../plan/registration.ts';
import type { Level, LineFilter, RunLine } from './lines.ts';
import type { Order, Overview } from './live-run.ts';
import type { WithActors } from './owner-client.ts';
import { readPage } from '../pages.ts';
import { defaultLines } from './lines.ts';
import { OwnerClient } from './owner-client.ts';
import { valueOf } from './reply.ts';
import type { ListedRun } from './run-state.ts';

export interface RunOptions {
  /** The name of the run. Another process continues a run by its name. */
  readonly run: string;
  readonly clock?: Clock | undefined;
}

/** The key of the owner that lists all runs. No run can have this name. */
export const listKey = '*';

/** All runs of a cluster, the latest last. @throws EngineError, ClusterError */
export async function listRuns(cluster: WithActors): Promise<ListedRun[]> {
  return (await new OwnerClient(cluster, listKey).value('runs')) as ListedRun[];
}

/**
 * A run, whichever process executes it: look at it, pause and cancel it.
 * @example
 * const run = new Run(cluster, { run: 'release-42' });
 * for (const { checkpoint, node, message, todo } of await run.errors()) console.log(checkpoint, node, message, todo);
 */
export class Run {
  readonly run: string;
  /** The document that all checkpoints share. */
  readonly document: Document;
  protected readonly client: OwnerClient;

  constructor(cluster: WithActors, { run, clock = systemClock }: RunOptions) {
    if (!aName.holds(run)) throw bad(`the name of a run must be ${aName.is}`);
    this.run = run;
    this.client = new OwnerClient(cluster, run, clock);
    this.document = new Document(this.client);
  }

  /** The state of the run now. */
  async overview(): Promise<Overview> {
    return (await this.client.value('overview')) as Overview;
  }

  /** The same, each time when it has changed. */
  async *follow(signal: AbortSignal = new AbortController().signal): AsyncGenerator<Overview> {
    for await (const row of this.client.stream('follow', undefined, signal)) {
      const answer = valueOf(row);
      if ('value' in answer) yield answer.value as Overview;
    }
  }

  /** Lines of all checkpoints, from all nodes. @throws EngineError */
  async log(filter: LineFilter = {}): Promise<RunLine[]> {
    const { count: wanted = defaultLines } = filter;
    let lines: RunLine[] = [];
    for (let most = wanted; ;) {
      const after = lines.at(-1)?.position ?? filter.after;
      const read = (count: number): Promise<RunLine[]> =>
        this.client.value('lines', { ...filter, after, count }) as Promise<RunLine[]>;
      const page = await readPage(Math.min(most, wanted - lines.length), read);
      lines = [...lines, ...page.items];
      most = page.count;
      if (!(page.items.length >= most && lines.length < wanted)) return lines;
    }
  }

  /** The errors of the run: who, where, and what to do. */
  errors(filter: LineFilter = {}): Promise<RunLine[]> {
    return this.log({ ...filter, level: 'error' });
  }

  /** Asks the process that executes the run to cancel it. @throws EngineError `bad_options` if there is none */
  cancel(): Promise<void> {
    return this.#order({ is: 'cancel' });
  }

  /** Asks it to start nothing more. @throws EngineError `bad_options` */
  pause(): Promise<void> {
    return this.#order({ is: 'pause' });
  }

  /** Sets the level of the lines that are kept, of one checkpoint or of all. @throws EngineError `bad_options` */
  level(level: Level, checkpoint?: string): Promise<void> {
    return this.#order({ is: 'level', checkpoint, level });
  }

  async #order(order: Order): Promise<void> {
    await this.client.value('order', order);
  }
}
