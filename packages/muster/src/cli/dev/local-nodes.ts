import { printable } from '@muster/base/text';
import { ClusterError, isDoneWithin, systemClock, within } from '@muster/base';
import { logLevels } from '@muster/rexi';
import type { Log, NodeOptions, WorkerNode } from '@muster/worker';
import { removeTree } from '@muster/worker';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { sharedSnapshots } from '../../managed/kept-directory.ts';
import { markEndIn } from '../../managed/marks.ts';
import { startNode } from '../../start-node.ts';
import type { Failure } from './messages.ts';
import { jobError, warning } from './messages.ts';

export interface LocalNodesOptions {
  /** The path of the jobs module. */
  readonly jobs: string;
  readonly secret: string;
  /** The working directory of jobs. */
  readonly directory?: string | undefined;
  readonly leftovers?: 'keep' | 'kill' | undefined;
  readonly count: number;
  /** The port of the first node. */
  readonly port: number;
  /** Where the nodes keep their data. Default: a directory that is removed with them. */
  readonly data: string | undefined;
  /** A store that all nodes share for durable actors. Default: each has its own. */
  readonly logs?: NodeOptions['logs'];
  readonly constants?: NodeOptions['constants'];
  /** The option of Node that lets a debugger reach an executor. */
  readonly debugging?: string | undefined;
  /** Receives what jobs log, why they fail, and warnings. */
  readonly tell: (text: string) => void;
}

/** Nodes for somebody who writes jobs. They run in this process, and their jobs in others. */
export class LocalNodes {
  readonly #options: LocalNodesOptions;
  #nodes: readonly WorkerNode[] = [];
  #temporary: string | undefined;
  #loading: Promise<void> | undefined;
  /** The start of the nodes after the first. */
  #joining: Promise<void> | undefined;
  #ended = false;
  #isClosing = false;

  constructor(options: LocalNodesOptions) {
    this.#options = options;
  }

  get addresses(): string[] {
    return this.#nodes.map(({ address }) => address);
  }

  get jobs(): readonly string[] {
    return this.#nodes[0]?.jobs ?? [];
  }

  /** Somebody else has ended a node, or it could not go on. */
  get ended(): boolean {
    return this.#ended;
  }

  /**
   * Starts the nodes, or lets them load the module again.
   * @throws ClusterError `unavailable` if the module cannot be loaded. Nodes that run keep their jobs.
   */
  load(): Promise<void> {
    return (this.#loading = this.#load());
  }

  async #load(): Promise<void> {
    const [first, ...others] = this.#nodes;
    if (first === undefined) return this.#start();
    // The first one tries it, so that an error is told once.
    await first.reload();
    await Promise.all(others.map((node) => node.reload()));
  }

  /** Does not wait for a module that is being tried. A node that still starts then must end with this process. */
  async close(): Promise<void> {
    this.#isClosing = true;
    const closing = this.#closeTogether();
    const isSlow = !(await isDoneWithin(closing, { ms: 300, clock: systemClock }));
    if (isSlow && this.#options.data !== undefined)
      this.#options.tell('Waiting for actors to end. Another Ctrl-C would lose what they have not saved.');
    await closing;
    if (this.#loading) await within(this.#loading, { ms: lastStartMs, clock: systemClock }).catch(() => undefined);
    await this.#closeNodes();
    if (this.#temporary !== undefined) await removeTree(this.#temporary);
  }

  /** A node that came up later would start actors from their old snapshots, and overwrite the last ones. */
  async #closeTogether(): Promise<void> {
    const { data, count } = this.#options;
    if (data !== undefined) {
      markEndIn(...Array.from({ length: count }, (_, at) => join(data, `n${at + 1}`)));
      await this.#joining;
    }
    await Promise.all(this.#nodes.map((node) => node.leaveQueues()));
    await this.#closeNodes();
  }

  async #closeNodes(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.close()));
  }

  /** All nodes start, or none. The first one tries the module, so that an error is told once. */
  async #start(): Promise<void> {
    const { count, data } = this.#options;
    const dir = data ?? (this.#temporary ??= await mkdtemp(join(tmpdir(), 'muster-dev-')));
    const snapshots = await sharedSnapshots(dir);
    const first = await this.#startOne(0, dir, snapshots);
    this.#nodes = [first];
    if (this.#isClosing) return;
    const others = Array.from({ length: count - 1 }, (_, at) => this.#startOne(at + 1, dir, snapshots));
    await (this.#joining = this.#join(others));
    if (this.#nodes.length < count) {
      await this.#closeNodes();
      this.#nodes = [];
    }
    await Promise.all(others);
    for (const node of this.#nodes) void this.#watch(node);
  }

  async #join(others: readonly Promise<WorkerNode>[]): Promise<void> {
    const settled = await Promise.allSettled(others);
    this.#nodes = [...this.#nodes, ...settled.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))];
  }

  async #watch({ id, closed }: WorkerNode): Promise<void> {
    const { tell } = this.#options;
    const failure = await closed;
    if (failure !== undefined) tell(`${id} has ended: ${failure.text}`);
    else if (!this.#isClosing) tell(`${id} was drained, so muster dev ends.`);
    this.#ended = true;
  }

  async #startOne(at: number, dir: string, snapshots: string): Promise<WorkerNode> {
    const { jobs, secret, count, port, data, logs, tell } = this.#options;
    const id = `n${at + 1}`;
    const addressOf = (index: number): string => `ws://127.0.0.1:${port + index}`;
    const listen = addressOf(at);
    // Promised peers are those of a local cluster, which is one of several copies on a shared log store.
    const peers = Promise.resolve(Array.from({ length: count }, (_, index) => addressOf(index)));
    const note = (event: string, facts: object): void => {
      // Such a request is sent again, or its caller is told.
      if (event === 'exit' && (facts as Failure).code !== 'maintenance') tell(jobError(id, facts as Failure));
    };
    try {
      const own = { id, listen, peers, dataDir: join(dir, id), log: logOf(id, tell), note, showJobData: true };
      const stores = {
        snapshots,
        savesAtClose: data !== undefined,
        isTemporary: data === undefined,
        ...(logs && { logs }),
      };
      return await startNode({ ...own, ...settingsOf(this.#options), ...stores, jobs, secret });
    } catch (error) {
      if (!(error instanceof ClusterError) || error.detail !== 'listen') throw error;
      throw new ClusterError('bad_options', `--port ${port}: ${error.text}`, { cause: error });
    }
  }
}

/** How long the end waits for nodes that start, in ms. */
const lastStartMs = 2_000;

const day = 86_400_000;

/** Somebody at a breakpoint takes their time: in the jobs module, or in a job that reads the rows of another one. */
function settingsOf({
  debugging,
  directory,
  leftovers,
  constants = {},
}: LocalNodesOptions): Pick<NodeOptions, 'pool' | 'constants'> {
  const execArgv = ['--enable-source-maps'];
  const pool = { execArgv, leftovers, ...(directory !== undefined && { directory }) };
  if (debugging === undefined) return { pool, constants };
  return {
    pool: { ...pool, execArgv: [...execArgv, debugging], spares: 1, loadTimeout: day },
    constants: { startWait: day, ackWait: day, ...constants },
  };
}

/** Passes on what jobs log, and warnings of the node. Its errors are told by those who asked for what has failed. */
function logOf(id: string, tell: (text: string) => void): Log {
  return {
    level: 'info',
    has(level) {
      return logLevels.indexOf(level) >= logLevels.indexOf(this.level);
    },
    write(level, message, facts = {}) {
      const { job, fields } = facts;
      // Only lines of jobs have fields.
      if (level === 'info' && job !== undefined && fields !== undefined)
        tell(printable(`${String(job)}: ${message} ${inspect(fields, { breakLength: Infinity })}`));
      if (level === 'warn') tell(warning(id, message, facts));
    },
  };
}
