// The `muster-worker` command. It reads the flags, starts the node and reports that it is ready. Then it drains,
// reloads or closes the node on signals and on commands of a parent (`Cluster.local`), and sets the exit code.
import { messageOf } from '@muster/base';
import { privateDirectory } from '@muster/base/files';
import { ClusterError, constants, ownBuild } from '@muster/rexi';
import { isStoreFile, readStoreFile } from '@muster/store';
import { text } from 'node:stream/consumers';
// oxlint-disable-next-line no-restricted-imports -- signals come in real time
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { WorkerNode } from '../start.ts';
import { describeNode } from '../describe.ts';
import { describeSystem, loadJobObjects, pinoLog, poolSettings } from '@muster/worker';
import { startNodeBeside } from '../start.ts';
import type { Log } from '@muster/worker';
import { processes } from '@muster/base';
import { defaultDataDir } from './data-dir.ts';
import { loadEnvFiles } from './environment.ts';
import { limitExit } from './limit-exit.ts';
import type { WorkerOptions } from './options.ts';
import { readOptions, usage } from './options.ts';
import { Output } from './output.ts';
import { reload } from './reload.ts';
import { readSecret } from './secret.ts';
import type { Signals } from './signals.ts';
import { now } from './wall-clock.ts';
import { readFileSync } from 'node:fs';
import { isatty } from 'node:tty';

/** Runs the `muster-worker` command line. */
export async function run(signals: Signals): Promise<void> {
  // A parent that no longer reads does not end the node.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  try {
    await obey(signals);
  } catch (error) {
    const usage = error instanceof ClusterError && error.code === 'bad_options';
    const message = messageOf(error);
    limitExit();
    console.error(`muster-worker: ${usage ? named(error) : message}`);
    if (error instanceof Error && error.cause !== undefined && !usage) console.error(error.cause);
    process.exit(usage ? 2 : 1);
  }
}

async function obey(signals: Signals): Promise<void> {
  if (process.argv[2] === 'reload') {
    signals.release();
    return console.log(await reload(process.argv.slice(3)));
  }
  const options = readOptions(process.argv.slice(2));
  if (options.only !== undefined) return console.log(await informationFor(options));
  loadEnvFiles(options['env-file']);
  const output = new Output(options);
  const terminal = new Terminal();
  const node = await start(options, output);
  obeySignals(signals, { node, output, terminal, options }); // Set before the ready message, because its reader may end the node at once.
  obeyParent(node, options, output);
  reportEarlyExit(node);
  const { id, address, incarnation, jobs, health, metricsUrl: metrics } = node;
  const places = [
    ...(health === undefined ? [] : [`its health at ${health}`]),
    ...(metrics === undefined || metrics === `${health}/metrics` ? [] : [`its metrics at ${metrics}`]),
  ];
  const { limits, starts } = poolSettings(options.node.pool ?? {});
  const { executors } = limits;
  output.say(
    'ready',
    {
      ...{ id, address, incarnation, jobs },
      ...(node.lacksDataDir && { lacksDataDir: true }),
      ...(health !== undefined && { health }),
      ...(metrics !== undefined && { metrics }),
      ...{ executors, starts, pid: process.pid },
    },
    `${id} is ready at ${address}${places.length === 0 ? '' : `, ${places.join(', ')},`} for up to ${executors} executors, ${starts} starting at a time, with ${namesOf(jobs)}`,
  );
}

async function informationFor(options: WorkerOptions): Promise<string> {
  if (options.only === 'help') return usage(process.stdout.columns);
  if (options.only === 'version') return ownBuild.version;
  if (options.only === 'config') return JSON.stringify(constants(options.node.constants), undefined, 2);
  await loadJobObjects();
  return [describeNode(options.node), ...describeSystem()].join('\n');
}

async function start(options: WorkerOptions, output: Output): Promise<WorkerNode> {
  const { id = '', secret: file = '', json, 'log-level': level } = options;
  // Reading asynchronously, so that Ctrl-C works while somebody types.
  const secret = file === '-' ? await text(process.stdin) : readSecret(file);
  const log = pinoLog({ node: id, level, json, now, secrets: [secret], write: output.log });
  logWarnings(log);
  if (process.pid === 1)
    log.write(
      'warn',
      'ended processes stay in the process table: start the container with an init program, such as tini',
    );
  const logs = options.logs !== undefined && isStoreFile(options.logs) && readStoreFile('logs', options.logs);
  const place = options['data-dir'] === undefined ? defaultDataDir(id) : undefined;
  if (place?.temporary !== undefined) await privateDirectory(place.dataDir);
  return startNodeBeside(log.load, {
    ...options.node,
    ...place,
    ...(options.snapshots !== undefined &&
      isStoreFile(options.snapshots) && { snapshots: readStoreFile('snapshots', options.snapshots) }),
    ...(logs && { logs }),
    ...(hasParent(options) && {
      hasService: true,
      peers: new Promise((resolve) => fromParent('peers', ({ peers = [] }) => resolve(peers))),
    }),
    savesAtClose: hasParent(options) && (options.snapshots !== undefined || (logs && logs.kind !== 'memory')),
    secret,
    secretFile: file,
    log,
    ...(json && { note: (event, facts) => output.say(event, facts, '') }),
  });
}

/** `Cluster.local` knows the addresses of its nodes only when all have started. */
function hasParent({ peers }: WorkerOptions): boolean {
  return peers === 'parent' && process.send !== undefined;
}

interface ParentCommand {
  readonly do?: 'peers' | 'wind-down' | 'leave-queues' | 'reload';
  readonly peers?: readonly string[];
  readonly ms?: number;
}

function fromParent(order: ParentCommand['do'], obey: (message: ParentCommand) => void): void {
  process.on('message', (message: ParentCommand) => {
    if (message.do === order) obey(message);
  });
}

function obeyParent(node: WorkerNode, options: WorkerOptions, output: Output): void {
  const answer = (): void => void process.send?.('left-queues', () => undefined);
  const leave = (then: () => void, ms?: number): void => void node.leaveQueues(ms).then(then);
  if (!hasParent(options)) return;
  fromParent('wind-down', () => node.windDown());
  fromParent('leave-queues', ({ ms }) => leave(answer, ms));
  fromParent('reload', () => reloadAll(node, options, output));
  // The parent has died.
  process.on('muster:leave-queues', leave);
}

/** Logs warnings of the process. Otherwise Node would print them between the lines of the log. */
function logWarnings(log: Log): void {
  for (const listener of process.listeners('warning'))
    if (listener.name === 'onWarning') process.off('warning', listener);
  process.on('warning', ({ name, message, ...facts }) => log.write('warn', message, { warning: name, ...facts }));
}

function namesOf(jobs: readonly string[]): string {
  return `${jobs.length} ${jobs.length === 1 ? 'job' : 'jobs'}: ${jobs.join(', ')}`;
}

/** The exit code of a node that has stopped because of a failure. */
const unfit = 3;

interface Running {
  readonly options: WorkerOptions;
  readonly output: Output;
  readonly node: WorkerNode;
  readonly terminal: Terminal;
}

/** A signal within this many ms of the first is a duplicate: npm forwards what the terminal or systemd sent to both. */
const copyMs = 500;

/**
 * The first SIGTERM or SIGINT drains the node, and the second ends it at once. SIGHUP reloads it, unless its terminal
 * was closed. A closed terminal and SIGUSR2 only drain it, however often they come.
 */
function obeySignals(signals: Signals, { node, output, terminal, options }: Running): void {
  let ends = 0;
  let mayBeCopy = false;
  let wasForced = false;
  const end = (isReal: boolean): void => {
    if (isReal && mayBeCopy) return;
    ends += 1;
    mayBeCopy = ends === 1;
    wasForced ||= isReal && ends > 1;
    // In two steps: if this process was blocked, it handles pending signals between them.
    void sleep(copyMs, undefined, { ref: false })
      .then(() => setImmediate())
      .then(() => (mayBeCopy = false));
    void (ends === 1 ? node.drain() : node.close());
  };
  const hangUp = async (): Promise<void> =>
    (await terminal.isClosed()) ? node.drain() : reloadAll(node, options, output);
  signals.handle((signal, isReal) => {
    if (signals.isForProfiler(signal)) return;
    if (signal === processes.signals.reload) void hangUp();
    else if (signal === 'SIGUSR2') void node.drain();
    else end(isReal);
  });
  // An operator may have drained it.
  void node.closed
    .then((failure) => {
      if (failure !== undefined) output.complain(`${node.id} cannot serve any more: ${failure.text}`);
      process.exitCode = failure === undefined ? Number(wasForced) : unfit;
      return output.close();
    })
    .then((left) => {
      // A write that nobody reads blocks a thread, and an exit would wait for it forever. Listeners of the exit are informed.
      if (!left) {
        process.emit('exit', Number(process.exitCode));
        process.kill(process.pid, 'SIGKILL');
      }
      process.exit();
    });
}

/** An inline job or a tracer may call `process.exit(0)`, which must not look like the end of a drain. */
function reportEarlyExit(node: WorkerNode): void {
  const report = (code: number): void => {
    if (code !== 0) return;
    process.exitCode = unfit;
    console.error(
      `muster-worker: ${node.id} ends without a drain, because code in its process has called process.exit.`,
    );
  };
  process.on('exit', report);
  void node.closed.then(() => process.off('exit', report));
}

/** Reloads certificates and jobs. If that fails, the reason is reported and the old ones stay in use. */
function reloadAll(node: WorkerNode, { node: { tls } }: WorkerOptions, output: Output): void {
  if (tls !== undefined) {
    node.reloadTls().then(
      () => output.say('tls-reloaded', { id: node.id }, `${node.id} has reloaded its certificates`),
      (error: unknown) => {
        const text = error instanceof ClusterError ? named(error) : String(error);
        output.complain(`${text.replace(/\.?$/, '.')} The previous certificates stay in use.`);
      },
    );
  }
  node.reload().then(
    () => output.say('jobs-reloaded', { id: node.id, jobs: node.jobs }, `${node.id} has ${namesOf(node.jobs)}`),
    () => undefined, // The node's log contains the reason, and that the old jobs stay in use.
  );
}

/** The message of an error, after the option that it concerns. */
function named(error: ClusterError): string {
  const option = optionIn(error);
  return `${option === undefined ? '' : `${option}: `}${error.message}`;
}

/** The flag that an error concerns. Errors name options as `startNode` spells them. */
function optionIn({ detail }: ClusterError): string | undefined {
  if (detail !== undefined && Object.hasOwn(spellings, detail)) return spellings[detail];
  // The message names the environment variable.
  return detail === undefined || /^[A-Z_]+$/.test(detail)
    ? undefined
    : `--${detail.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

const spellings: Readonly<Record<string, string>> = {
  health: '--health-port',
  metrics: '--metrics-port',
  labels: '--label',
  pool: '--directory',
  runnerTls: '--runner-cert',
};

/** When a terminal is closed, the system first signals the process, and removes the terminal some microseconds later. */
const delay = 20;

/** Detects whether the terminal in which the node was started has been closed. */
class Terminal {
  readonly #streams: readonly number[] = [0, 1, 2].filter((stream) => isatty(stream));
  readonly #hadControl: boolean = hasControl();

  /**
   * Whether a SIGHUP means that the terminal was closed. Otherwise, such as in a service or after `nohup`, it asks the node to reload.
   */
  async isClosed(): Promise<boolean> {
    if (this.#streams.length === 0) return false;
    await new Promise((resolve) => void setTimeout(resolve, delay));
    return !this.#streams.some((stream) => isatty(stream)) || (this.#hadControl && !hasControl());
  }
}

/** Whether the process has a controlling terminal, according to /proc. */
function hasControl(): boolean {
  try {
    const stat = readFileSync('/proc/self/stat', 'latin1');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[4] !== '0';
  } catch {
    return false;
  }
}
