// Nodes that Muster has started end in one order, whoever has started them:
//
//   1. no further node starts            4. the nodes stop
//   2. the next run is told to wait      5. the state is released
//   3. the nodes give queued jobs back   6. the temporary directory is removed
//
// A handle ends its own jobs between 3 and 4. If no state outlasts the nodes, it does so first, and 2 is skipped.
import { holdProcess, systemClock } from '@muster/base';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeOwner, Seams } from '@muster/coordinator';
import type { InterruptedRuns } from './interrupted-runs.ts';
import type { Warn } from './log.ts';
import { LocalQueues } from './local-queues.ts';
import type { Reloader } from './watcher.ts';
import { reloadOnSave } from './watcher.ts';

/** Nodes that start and end together, in this process or in its children. */
export interface ManagedNodes {
  /** Loads the jobs module again. If that fails, the nodes log why, and keep their jobs. */
  reload(): Promise<unknown>;
  /** No node starts or restarts from now on. */
  stopStarting(): void;
  /** The next run of the program waits for these nodes from now on. */
  announceEnd(): void;
  /** From now on, the nodes start only queued jobs that somebody waits for. */
  windDown(): void;
  /**
   * All nodes give their queued jobs back, while each can still reach the queues. Running jobs first get `ms` to
   * finish.
   */
  leaveQueues(ms: number): Promise<unknown>;
  stop(): Promise<void>;
}

interface LifecycleOptions {
  readonly nodes: ManagedNodes;
  /** Whether actors store last snapshots, for which the next run must wait. */
  readonly savesAtClose: boolean;
  /** Advice on how to make the queues outlast the nodes, as the end of a warning. Undefined: they do. */
  readonly remedy?: string | undefined;
  readonly warn?: Warn;
  /** Gives back what the nodes have used, such as the lock of their state. */
  readonly release?: () => Promise<void> | undefined;
  readonly directory?: { remove(): Promise<void> } | undefined;
}

/** Stops the nodes that Muster has started, and releases their state, in the order above. */
export class Lifecycle {
  readonly #options: LifecycleOptions;
  readonly #warn: Warn;
  readonly #ending: AbortController = new AbortController();
  readonly #queues: LocalQueues;
  #runs: InterruptedRuns | undefined;
  #closed: Promise<void> | undefined;

  constructor(options: LifecycleOptions) {
    const { nodes, remedy, warn = () => undefined } = options;
    this.#options = options;
    this.#warn = warn;
    this.#queues = new LocalQueues({ nodes, remedy, warn, ending: this.ending });
  }

  /** Aborted when the end begins. */
  get ending(): AbortSignal {
    return this.#ending.signal;
  }

  /** Under a watcher, the nodes load the module again whenever it is saved. */
  followSaves(module: string, follow = (reloader: Reloader): void => reloadOnSave(module, reloader)): void {
    const reload = (): void => void this.#options.nodes.reload().catch(() => undefined);
    follow({ end: this.ending, warn: this.#warn, reload });
  }

  /** The hooks for `connect` by which closing the handle also ends the nodes. */
  seams(nodeOwner: NodeOwner = {}): Partial<Seams> {
    const willFinish = (): void => {
      this.#queues.dropGrace();
      // Queues that end with the nodes would lose the other jobs.
      if (this.#options.remedy === undefined) this.#options.nodes.windDown();
      this.#announceEnd();
    };
    return {
      nodeOwner: { ...nodeOwner, willFinish, finishing: (ms) => this.#queues.finish(ms) },
      // That also tells the nodes that the messages which the handle cancels next may finish.
      ...(this.#options.savesAtClose && { willClose: () => this.#beginEnd(), closing: () => this.#queues.leave() }),
      closed: () => this.close(),
    };
  }

  /** From now on, the end lets running background jobs finish, and warns of those that it loses. */
  watchQueues(cluster: Cluster): Promise<void> {
    return this.#queues.watch(cluster);
  }

  /** Warns of the workflows that an earlier run of the service has left unfinished. */
  async watchRuns(cluster: Cluster, hasCopies: boolean): Promise<void> {
    if (!cluster.nodes().some(({ jobs }) => jobs.includes('runs.isInterrupted'))) return;
    const { InterruptedRuns } = await import('./interrupted-runs.ts');
    this.#runs = new InterruptedRuns({ cluster, hasCopies, clock: systemClock, ending: this.ending, warn: this.#warn });
    void this.#runs.watch();
  }

  /** Another copy of the service has ended, perhaps in the middle of a workflow. */
  copyLeft(): void {
    void this.#runs?.watch();
  }

  /** May be called twice, and after a start that has failed. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close().finally(holdProcess()));
  }

  /** Like `close`, but kills running background jobs at once. */
  abort(): Promise<void> {
    this.#queues.dropGrace();
    return this.close();
  }

  #announceEnd(): void {
    if (this.#options.savesAtClose) this.#options.nodes.announceEnd();
  }

  #beginEnd(): void {
    this.#ending.abort();
    this.#options.nodes.stopStarting();
    this.#announceEnd();
  }

  async #close(): Promise<void> {
    const { nodes, release, directory } = this.#options;
    this.#beginEnd();
    try {
      await this.#queues.close();
      await nodes.stop();
    } finally {
      await release?.();
      await directory?.remove();
    }
  }
}
