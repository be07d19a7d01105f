// The nodes of `muster dev`, which run inside the command's process.

import { printable } from '@muster/base/text';
import { ClusterError, systemClock, within } from '@muster/base';
import type { Log } from '@muster/worker';
import type { NodeOptions, WorkerNode } from 'muster';
import { inheritedFlags } from '@muster/worker';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { ClusterDirectory, InProcessNodes, Lifecycle, nodeLog, settingsOf, sharedSnapshots } from 'muster/internal';
import type { NodeSettings, Settings } from 'muster/internal';
import type { Failure } from './messages.ts';
import { jobError, warning } from './messages.ts';

interface DevOptions extends Pick<Settings, 'jobs' | 'leftovers'> {
  readonly secret: string;
  /** The working directory of jobs. */
  readonly directory: string | undefined;
  readonly count: number;
  /** The port of the first node. */
  readonly port: number;
  /** Where the nodes keep their data. Default: a directory that is removed with them. */
  readonly data: string | undefined;
  /** Where jobs keep their files if there is no such directory. */
  readonly files: string | undefined;
  /** A store that all nodes share for durable actors. Default: each has its own. */
  readonly logs: NodeOptions['logs'];
  readonly constants: NodeOptions['constants'];
  /** The option of Node that lets a debugger reach an executor. */
  readonly debugging: string | undefined;
  /** Receives what jobs log, why they fail, and warnings. */
  readonly tell: (text: string) => void;
}

/** How long the end waits for nodes that start, in ms. */
const lastStartMs = 2_000;

const day = 86_400_000;

/** Runs the local nodes of `muster dev`, and reloads their jobs module. */
export class DevNodes {
  readonly #options: DevOptions;
  readonly #nodes: InProcessNodes = new InProcessNodes();
  readonly #lifecycle: Lifecycle;
  #temporary: ClusterDirectory | undefined;
  #loading: Promise<void> | undefined;
  #hasStopped = false;
  #ended = false;

  constructor(options: DevOptions) {
    this.#options = options;
    this.#lifecycle = new Lifecycle({
      nodes: this.#nodes,
      savesAtClose: (options.data ?? options.files) !== undefined,
      release: () => this.#stopLateNodes(),
      directory: { remove: async () => this.#temporary?.remove() },
    });
  }

  get addresses(): string[] {
    return this.#nodes.all.map(({ address }) => address);
  }

  get jobs(): readonly string[] {
    return this.#nodes.all[0]?.jobs ?? [];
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
    this.#loading = this.#nodes.all.length === 0 ? this.#start() : this.#nodes.reload();
    return this.#loading;
  }

  close(): Promise<void> {
    const { data, tell } = this.#options;
    systemClock.after(300, () => {
      if (data !== undefined && !this.#hasStopped)
        tell('Waiting for actors to end. Another Ctrl-C would lose what they have not saved.');
    });
    return this.#lifecycle.close();
  }

  /**
   * Waits briefly for a load in progress, and stops the nodes. A node that is still starting then ends with this
   * process.
   */
  async #stopLateNodes(): Promise<void> {
    this.#hasStopped = true;
    if (this.#loading) await within(this.#loading, { ms: lastStartMs, clock: systemClock }).catch(() => undefined);
    await this.#nodes.stop();
  }

  async #start(): Promise<void> {
    const { data, port } = this.#options;
    const dir = data ?? (this.#temporary ??= await ClusterDirectory.make(undefined, 'muster-dev-')).path;
    const places = placesOf(this.#options, dir, await sharedSnapshots(dir));
    await this.#nodes.start(devSettings(this.#options), ...places).catch((error: unknown) => {
      if (!(error instanceof ClusterError) || error.detail !== 'listen') throw error;
      throw new ClusterError('bad_options', `--port ${port}: ${error.text}`, { cause: error });
    });
    for (const node of this.#nodes.all) void this.#watch(node);
  }

  async #watch({ id, closed }: WorkerNode): Promise<void> {
    const { tell } = this.#options;
    const failure = await closed;
    if (failure !== undefined) tell(`${id} has ended: ${failure.text}`);
    else if (!this.#lifecycle.ending.aborted) tell(`${id} was drained, so muster dev ends.`);
    this.#ended = true;
  }
}

function devSettings({ jobs, debugging, directory, leftovers, logs, constants }: DevOptions): Settings {
  const options = { jobs, directory, leftovers, logs };
  const execArgv = [...inheritedFlags(), '--enable-source-maps'];
  if (debugging === undefined) return settingsOf(options, { execArgv, constants });
  // A developer may stay at a breakpoint for long: in the jobs module, or in a job that reads the rows of another job.
  return settingsOf(options, {
    execArgv: [...execArgv, debugging],
    loadTimeout: day,
    constants: { startWait: day, ackWait: day, ...constants },
  });
}

function placesOf(
  { secret, count, port, data, files, logs, tell }: DevOptions,
  dir: string,
  snapshots: string,
): NodeSettings[] {
  const addresses = Array.from({ length: count }, (_, at) => `ws://127.0.0.1:${port + at}`);
  const isTemporary = data === undefined && logs?.kind !== 'memory';
  const refusal = 'State would not last, since the folder .muster cannot be written. Name another with --data.';
  return addresses.map((listen, at) => {
    const id = `n${at + 1}`;
    return {
      id,
      listen,
      secret,
      // Promised peers are those of a local cluster, which is one of several copies on a shared log store.
      peers: Promise.resolve(addresses),
      dataDir: join(dir, id),
      snapshots,
      savesAtClose: (data ?? files) !== undefined,
      ...(isTemporary && { temporary: { refusal, filesDir: files && join(files, id) } }),
      showJobData: true,
      log: logOf(id, tell),
      note(event: string, facts: object) {
        // Such a request is sent again, or its caller is told.
        if (event === 'exit' && (facts as Failure).code !== 'maintenance') tell(jobError(id, facts as Failure));
      },
    };
  });
}

/**
 * Prints what jobs log, and the node's warnings. The node's errors are printed by the code whose request has failed.
 */
function logOf(id: string, tell: (text: string) => void): Log {
  return nodeLog('info', (level, message, facts) => {
    const { job, fields } = facts;
    // Only lines of jobs have fields.
    if (level === 'info' && job !== undefined && fields !== undefined)
      tell(printable(`${String(job)}: ${message} ${inspect(fields, { breakLength: Infinity })}`));
    if (level === 'warn') tell(warning(id, message, facts));
  });
}
