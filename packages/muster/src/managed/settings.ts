// Turns the options of an entry (`Cluster.start`, `Cluster.local` or a command that starts nodes) into `Settings`, and
// those into node options, `muster-worker` flags and options of `connect`. The nodes, the handle and `muster chaos`
// read nothing else.
//
// To add an option, declare it in the entry's options and rules, and here in `Settings`. All entries have the same
// default, from `startDefaults` of rexi. Then pass it on:
//
// - An option of the node gets a row in `forms`, and a sample in settings.test.ts.
// - Any other gets a row in `otherReaders`. One of the handle also goes into `toConnectOptions`.
import { defined } from '@muster/base';
import type { ConnectOptions } from '@muster/coordinator';
import type { NodeOptions } from '../node/extensions.ts';
import type { WorkerFlag } from '../node/bin/options.ts';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { checkLimits } from '@muster/worker';
import type { SharedOptions } from './options.ts';

/** The resolved options of an entry. An absent value leaves the choice to the node. */
export interface Settings extends SharedOptions, Pick<NodeOptions, 'jobs' | 'inline' | 'logs' | 'snapshots'> {
  readonly nodes?: number;
  readonly directory?: string;
  readonly execArgv?: readonly string[];
  /** The environment of the processes that are started. */
  readonly variables?: NodeJS.ProcessEnv;
  readonly executors?: number;
  readonly spares?: number;
  readonly loadTimeout?: number;
  readonly maxWaitingPerProcessor?: number;
  readonly httpErrors?: boolean;
  readonly output?: boolean;
  readonly keepsStdout?: boolean;
  readonly dataDir?: string;
  readonly database?: string | { readonly url: string };
  readonly temporary?: boolean;
  /** The names of the options that the user has set. */
  readonly chosen: readonly string[];
}

type Given = { readonly [Name in keyof Settings]?: Settings[Name] | URL | undefined };

type Known<Options> = Options &
  Record<Exclude<keyof Options, keyof Settings>, 'Add this option to Settings, in managed/settings.ts'>;

/** Merges options and defaults into `Settings`. One of the two must have `jobs`, the path of the module. */
export function settingsOf<Options extends Given>(options: Known<Options>, defaults: Given): Settings {
  const given = defined<Given>(options);
  const all = { ...defined(defaults), ...given, chosen: Object.keys(given) } as Settings;
  const paths = { directory: all.directory && absolute(all.directory), dataDir: all.dataDir && inScratch(all.dataDir) };
  return { ...all, ...defined(paths) };
}

export function absolute(path: string | URL): string {
  return String(path).startsWith('file://') ? fileURLToPath(path) : resolve(String(path));
}

/** The absolute path of a folder with state. Under `muster chaos`, it is mapped into the scratch folder. */
export function inScratch(folder: string | URL): string {
  // oxlint-disable-next-line no-restricted-globals -- only the environment tells of a sweep
  const scratch = process.env['MUSTER_CHAOS_DATA'];
  return scratch ? join(scratch, absolute(folder)) : absolute(folder);
}

/**
 * The settings that are no option of a node, each with its reader. The `owner` is each of embed.ts, children.ts and
 * under-chaos.ts. The nodes that a sweep starts cannot honour those of `log`, `state` and `copies`, and it says so.
 */
export const otherReaders = {
  shards: 'handle',
  timeout: 'handle',
  httpErrors: 'handle',
  jobs: 'owner',
  nodes: 'owner',
  variables: 'owner',
  temporary: 'owner',
  chosen: 'owner',
  logger: 'log',
  output: 'log',
  dataDir: 'state',
  database: 'state',
  work: 'copies',
  plainActors: 'copies',
} as const;

type OfNode = Exclude<keyof Settings, keyof typeof otherReaders>;

/** How a setting reaches a node in this process, and one in a process of its own. */
interface Form<Name extends OfNode> {
  /** Where `startNode` has an option of this name: at the top, in `pool`, or in `pool.limits`. If it has none, see `otherReaders`. */
  readonly in: Name extends keyof NodeOptions
    ? 'node'
    : Name extends keyof NonNullable<NodeOptions['pool']>
      ? 'pool'
      : Name extends 'executors'
        ? 'limits'
        : never;
  /** The arguments of `muster-worker`. `dir` has the `storeFiles`. */
  readonly flags: (value: NonNullable<Settings[Name]>, dir: string) => string[] | Promise<string[]>;
}

const forms: { readonly [Name in OfNode]: Form<Name> } = {
  lanes: { in: 'node', flags: laneFlags },
  inline: { in: 'node', flags: (isOn) => (isOn ? ['--inline'] : []) },
  objectBudget: { in: 'node', flags: flag('objects') },
  constants: { in: 'node', flags: (changes) => Object.entries(changes).map((pair) => `--set=${pair.join('=')}`) },
  logs: { in: 'node', flags: (_, dir) => ['--logs', join(dir, 'logs.json')] },
  snapshots: { in: 'node', flags: (_, dir) => ['--snapshots', join(dir, 'snapshots.json')] },
  directory: { in: 'pool', flags: flag('directory') },
  env: { in: 'pool', flags: (names) => ['--env', names.join() || 'none'] },
  // The command splits them at spaces.
  execArgv: { in: 'pool', flags: (list) => list.map((one) => `--node-options=${one.replaceAll(/[\s"\\]/g, '\\$&')}`) },
  spares: { in: 'pool', flags: flag('spares') },
  leftovers: { in: 'pool', flags: flag('leftovers') },
  recycle: {
    in: 'pool',
    flags: ({ jobs, memory }) => [...flag('recycle-jobs')(jobs), ...flag('recycle-memory')(memory)],
  },
  loadTimeout: { in: 'pool', flags: flag('load-timeout') },
  maxWaitingPerProcessor: { in: 'pool', flags: flag('max-waiting') },
  keepsStdout: { in: 'pool', flags: () => [] }, // Only a node in the process of a command shares its output.
  executors: { in: 'limits', flags: flag('executors') },
};

function namesIn(settings: Settings): OfNode[] {
  return (Object.keys(forms) as OfNode[]).filter((name) => settings[name] !== undefined);
}

export function toNodeOptions(settings: Settings): Pick<NodeOptions, 'jobs' | 'pool'> {
  const at = (place: string): object =>
    Object.fromEntries(namesIn(settings).flatMap((name) => (forms[name].in === place ? [[name, settings[name]]] : [])));
  return { jobs: settings.jobs, ...at('node'), pool: { ...at('pool'), limits: at('limits') } };
}

/** The `muster-worker` flags for these settings. The caller must write the `storeFiles` into `dir`. */
export async function toFlags(settings: Settings, dir: string): Promise<string[]> {
  const flags = ['--log-level', settings.logger ? 'info' : 'warn', '--peers', 'parent'];
  for (const name of namesIn(settings)) flags.push(...(await forms[name].flags(settings[name] as never, dir)));
  return flags;
}

/**
 * The files with the options of stores, as name and content. They are not flags, because all users see a command line.
 */
export function storeFiles({ logs, snapshots }: Settings): [string, string][] {
  // Other programs read them too.
  const replacer = (name: string, value: unknown): unknown =>
    name === 'directory' && typeof value === 'string' && value !== '' ? absolute(value) : value;
  return Object.entries(defined({ logs, snapshots })).map(([name, store]) => [
    `${name}.json`,
    JSON.stringify(store, replacer),
  ]);
}

export function toConnectOptions({ shards, timeout, httpErrors, constants }: Settings): Partial<ConnectOptions> {
  return { ...defined({ timeout, httpErrors, constants }), ...(shards && { shards }) };
}

function flag(name: WorkerFlag): (value: unknown) => string[] {
  return (value) => (value === undefined ? [] : [`--${name}`, String(value)]);
}

async function laneFlags(lanes: NonNullable<Settings['lanes']>): Promise<string[]> {
  const flags: string[] = [];
  for (const [name, { concurrency = 64, queue, limits }] of Object.entries(lanes)) {
    flags.push('--lane', `${name}=${concurrency}${queue === undefined ? '' : `,${queue}`}`);
    if (limits) flags.push(...(await limitFlags(name, limits)));
  }
  return flags;
}

/** @throws ClusterError `bad_options` */
async function limitFlags(lane: string, limits: object): Promise<string[]> {
  return Object.entries<number | undefined>({ ...limits }).flatMap(([name, most]) => {
    if (most !== undefined && most > Number.MAX_SAFE_INTEGER) return []; // Infinity means no limit.
    checkLimits({ [name]: most }, `The lane "${lane}"`);
    return most === undefined ? [] : `--limit=${lane}:${name}=${name === 'cpu' ? most : Math.floor(most)}`;
  });
}
