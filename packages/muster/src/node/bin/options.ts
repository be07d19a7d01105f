// The flags of `muster-worker`: their table with the help texts, their conversion into `NodeOptions`, and the parsers
// of their values.
import { constants, defaults, logLevels } from '@muster/rexi';
import {
  badUsage,
  badValue,
  byteSize,
  certificatesOf,
  choice,
  commaList,
  defined,
  group,
  helpText,
  logsPlace,
  logStoreAt,
  needed,
  option,
  portAddress,
  readFlags,
  repeated,
  storePath,
  tlsFlags,
  toggle,
  whole,
  type Given,
} from '@muster/base/cli';
import { isReadOnly, notPassed, wasPassed } from '@muster/base/os';
import { splitOptions } from './environment.ts';
import type { JobLimits } from '@muster/worker/jobs';
import type { LaneOptions, LimitName, LocalNodes } from '@muster/worker';
import { checkLimits, limitKinds } from '@muster/worker';
import type { NodeOptions } from '../extensions.ts';

/** A new flag needs a row here, and a line in `nodeOptions`. command.ts reads the files that flags name, such as a `.json` of `--logs`. */
const flags = {
  ...group('The node', {
    id: option('NAME', "the node's name, unique in the cluster"),
    jobs: option('FILE', 'the module that exports the jobs (.ts needs tsx or Node 22.18). SIGHUP loads it again'),
    secret: option(
      'FILE',
      'file with the cluster secret, with mode 0600 or as containers mount secrets; - reads standard input',
    ),
    defaults: option('start', 'changes nothing: a node has the defaults of Cluster.start', choice(['start'] as const)),
    label: repeated('NAME=VALUE', 'describes the node to coordinators, for example zone=a', label),
    set: repeated('NAME=VALUE', 'changes a constant of the protocol (see --config)', setting),
  }),
  ...group('Network', {
    listen: option('ADDRESS', 'where to listen (default ws://127.0.0.1:0, a free port; wss:// with TLS)'),
    advertise: option('A,B', 'other host:port that reach the node, through proxies or port mappings', commaList),
    dial: repeated(
      'HOST:PORT',
      'connects to a service that cannot reach this node, where it accepts nodes (accept of connect). A name with several addresses stands for as many services',
      String,
    ),
    peers: option(
      'NODES',
      'the nodes of the cluster, needed for a queue, and for reminders and messages of actors without a service: addresses separated by commas, file:PATH, dns:NAME or dns:NAME:PORT, as services have them; none for a single node',
    ),
    plaintext: toggle('allows connections from other machines without encryption'),
  }),
  ...group('TLS', {
    ...tlsFlags(
      "the node's certificate, whose subject has CN=NAME and OU=worker. Renewed files are found by themselves",
    ),
    'tls-pin': repeated('PIN', 'accepts only this key from the other side (sha256/…) (default: any key)', String),
    'runner-cert': option(
      'FILE',
      'with TLS and a queue: the certificate with which the node reaches the queue; it has OU=coordinator (default: --tls-cert, if that has both roles)',
    ),
    'runner-key': option('FILE', 'the key of that certificate (protected as --secret)'),
  }),
  ...group('Storage', {
    'data-dir': option(
      'DIR',
      "the node's own directory (default ./.muster/NAME, which is not created with NODE_ENV=production)",
    ),
    snapshots: option(
      'WHERE',
      'keeps snapshots of actors in a directory, or in a store that a .json file (mode 0600) describes: {"kind": "redis", "url": "redis://…"}. Nodes may share it (default: in the server of --logs, or else snapshots in the data directory)',
      storePath,
    ),
    logs: option(
      'WHERE',
      'keeps the state of durable actors in a directory (LMDB), at a postgres:// URL (all users see a command line; PGPASSWORD hides the password), or in a log store that a .json file (mode 0600) describes: {"kind": "nats", "servers": ["nats://…"]}. Nodes may share a server (default: logs in the data directory)',
      logsPlace,
    ),
    'snapshots-in-logs': toggle('changes nothing: snapshots are in the server of --logs, unless --snapshots is given'),
    objects: option('SIZE', 'most bytes of stored objects; units: KiB, MiB, GiB, kB, MB, GB (default 1GiB)', byteSize),
  }),
  ...group('Limits', {
    lane: repeated(
      'NAME=N[,Q]',
      'runs at most N jobs of a lane at a time (default 64), and lets Q of each client wait (65536)',
      lane,
    ),
    limit: repeated(
      'NAME=VALUE',
      'limits one run of any job. NAME is memory, heap, bytes (a size), cpu (seconds), wall (milliseconds), files, processes, rows or lines; LANE:NAME=VALUE limits the jobs of a lane',
      limit,
    ),
  }),
  ...group('Executors', {
    executors: option(
      'N',
      'maximum number of executors, the processes that run jobs (default: as many as the processors, memory and processes allow that the node may use, at most 64)',
      whole(1),
    ),
    spares: option('N', 'idle executors that are kept ready (default 1)', whole(0)),
    leftovers: option(
      'keep|kill',
      'whether the timers, connections and programs that a successful job leaves behind may stay until its service ends (default keep)',
      choice(['keep', 'kill'] as const),
    ),
    'recycle-jobs': option('N', 'replaces an executor after so many jobs (default: never)', whole(1)),
    'recycle-memory': option(
      'SIZE',
      'replaces an executor that has more resident memory after a job (default: never)',
      byteSize,
    ),
    niceness: option(
      'N',
      'how much lower the priority of executors is, 0 to 19; one for each processor keeps the normal one (default 10)',
      whole(0, 19),
    ),
    inline: toggle("runs inline jobs in the node's own process, where nothing can end them (default: in executors)"),
    'no-polling': toggle('always sleeps between messages (default: polls for up to 0.3 ms between short jobs)'),
    directory: option('DIR', 'the working directory of jobs (default: the current one)'),
    env: option('NAME,…|none', "environment variables that jobs see (default: all but Muster's secrets)", variables),
    'env-file': repeated('FILE', "adds the variables of a file to the node's environment, as Node does", String),
    'node-options': repeated(
      'OPTS',
      'options of Node for executors: "--enable-source-maps --import ./tracer.mjs" (default: those of the node that load code or raise a limit)',
      splitOptions,
    ),
    'load-timeout': option('MS', 'time for loading the jobs module, in milliseconds (default 30000)', whole(1)),
  }),
  ...group('Monitoring', {
    'health-port': option(
      'PORT',
      'answers GET /healthz, /readyz and /metrics on loopback; HOST:PORT answers the first two for other machines; 0 takes a free port',
      portAddress,
    ),
    'metrics-port': option(
      'PORT',
      'answers GET /metrics on loopback; HOST:PORT for other machines, which then see the names of jobs. It may be the port of --health-port',
      portAddress,
    ),
    'show-job-data': toggle('observers see the arguments and last log lines of failed jobs (default: only errors)'),
    temporary: option('JSON', '', (text) => JSON.parse(text) as NonNullable<NodeOptions['temporary']>), // For Cluster.local.
    'local-nodes': option('JSON', '', (text) => JSON.parse(text) as LocalNodes), // The same.
    'max-waiting': option('N', '', whole(1)), // For the node that a sweep starts in place of that of Cluster.start.
    copies: option('JSON', '', (text) => JSON.parse(text) as NonNullable<NodeOptions['copies']>), // For Cluster.local.
    json: toggle(
      "prints JSON lines: the node's history on standard output, and the log on standard error with what jobs print",
    ),
    'json-fd': option('N', 'writes both to this open file descriptor instead, apart from what jobs print', descriptor),
    'log-level': option('LEVEL', 'silent, error, warn, info or debug', choice(logLevels), 'info'),
  }),
  describe: toggle("prints the node's processes and parts, and exits"),
  config: toggle('prints the constants, and exits'),
  version: toggle('prints the version'),
};

type Values = Given<typeof flags>;
export type WorkerFlag = keyof Values;

export function usage(columns?: number): string {
  const forms = {
    'muster-worker --id NAME --jobs FILE --secret FILE [options]': '',
    'muster-worker reload --data-dir DIR': 'makes a node of this machine load its jobs again (--help says more)',
  };
  return helpText({ about: 'muster-worker: runs a worker node of Muster.', forms, flags }, columns);
}

export interface WorkerOptions extends Values {
  /** The flags in the form that the node expects, without its secret. */
  readonly node: NodeOptions;
  /** The text to print instead of starting the node. */
  readonly only: 'help' | 'version' | 'config' | 'describe' | undefined;
}

/** Reads the command line. @throws ClusterError `bad_options` with an explanation */
export function readOptions(argv: readonly string[]): WorkerOptions {
  const values = readFlags(joined(argv), flags);
  const only = (['help', 'version', 'config', 'describe'] as const).find((name) => values[name]);
  if (only === 'describe') needed(values, 'id');
  if (only === undefined) for (const name of ['id', 'jobs', 'secret'] as const) needed(values, name);
  return { ...values, json: values.json || values['json-fd'] !== undefined, node: nodeOptions(values), only };
}

function nodeOptions(values: Values): NodeOptions {
  const { id = '', jobs = '', advertise, dial, peers, snapshots, logs, executors, spares, env } = values;
  const tls = certificatesOf(values, values['tls-pin']);
  const limits = limitsOf(values.limit);
  const recycle = defined({ jobs: values['recycle-jobs'], memory: values['recycle-memory'] });
  return {
    id,
    jobs,
    secret: '',
    listen: values.listen ?? `${tls ? 'wss' : 'ws'}://127.0.0.1:0`,
    dataDir: values['data-dir'] ?? `.muster/${id}`,
    lanes: lanesOf(values.lane, limits),
    limits: limits.get('') ?? {},
    labels: Object.fromEntries(values.label),
    inline: values.inline,
    polling: !values['no-polling'],
    showJobData: values['show-job-data'],
    ...defined({ defaults: values.defaults, copies: values.copies }),
    ...defined({ temporary: values.temporary }),
    plaintext: values.plaintext,
    constants: Object.fromEntries(values.set),
    ...defined({ advertise, peers, snapshots, tls, runnerTls: runnerCertificate(values) }),
    ...defined({ health: values['health-port'], metrics: values['metrics-port'], objectBudget: values.objects }),
    ...(logs !== undefined && { logs: logStoreAt(logs) }),
    ...(dial.length > 0 && { dial }),
    pool: {
      ...(executors !== undefined && { limits: { executors } }),
      ...defined({ spares, niceness: values.niceness, env, loadTimeout: values['load-timeout'] }),
      ...defined({ directory: values.directory, localNodes: values['local-nodes'], leftovers: values.leftovers }),
      maxWaitingPerProcessor: values['max-waiting'],
      ...(Object.keys(recycle).length > 0 && { recycle }),
      ...(values['node-options'].length > 0 && { execArgv: values['node-options'].flat() }),
      ...(values.json && values['json-fd'] === undefined && { keepsStdout: true }),
    },
  };
}

/** The value of `--node-options` starts with a dash, which the parser only accepts after `=`. */
function joined(argv: readonly string[]): string[] {
  const at = argv.indexOf('--node-options');
  const [name, value, ...rest] = at < 0 ? [] : argv.slice(at);
  return value === undefined ? [...argv] : [...argv.slice(0, at), `${name}=${value}`, ...joined(rest)];
}

/** Names of variables. `none` cannot be one of them. */
function variables(text: string): readonly string[] {
  if (text === 'none') return [];
  const names = text.split(',');
  if (names.every((name) => /^[^\s=]+$/.test(name))) return names;
  throw badValue('env', text, 'it must be names of variables, separated by commas, or "none"');
}

function runnerCertificate({ 'runner-cert': cert, 'runner-key': key }: Values): NodeOptions['runnerTls'] {
  if (cert === undefined && key === undefined) return undefined;
  if (cert === undefined || key === undefined) throw badUsage('--runner-cert and --runner-key need each other.');
  return { cert, key };
}

function lane(text: string): [string, { concurrency: number; queue?: number }] {
  const [, name = '', running = '', waiting] = /^([\w.-]{1,64})=(\d+)(?:,(\d+))?$/.exec(text) ?? [];
  const concurrency = Number(running);
  const queue = waiting === undefined ? undefined : Number(waiting);
  if (!(concurrency >= 1 && Number.isSafeInteger(concurrency) && Number.isSafeInteger(queue ?? 0))) {
    throw badValue('lane', text, 'it must be NAME=N or NAME=N,Q, with at least 1 job at a time, and 0 or more waiting');
  }
  return [name, { concurrency, ...(queue === undefined ? {} : { queue }) }];
}

interface LaneLimit {
  /** The lane. Empty: all jobs. */
  readonly lane: string;
  readonly name: LimitName;
  readonly max: number;
}

function limit(text: string): LaneLimit {
  const [, lane = '', name = '', value = ''] = /^(?:([\w.-]{1,64}):)?(\w+)=(.+)$/.exec(text) ?? [];
  if (!Object.hasOwn(limitKinds, name))
    throw badValue(
      'limit',
      text,
      `it must be NAME=VALUE or LANE:NAME=VALUE, with a NAME of ${Object.keys(limitKinds).join(', ')}`,
    );
  const known = name as LimitName;
  const isFraction = known === 'cpu' && /^\d+\.\d+$/.test(value);
  const max = isFraction
    ? Number(value)
    : (limitKinds[known].unit === 'bytes' ? byteSize : whole(0))(value, 'limit', text);
  try {
    checkLimits({ [known]: max }, 'It');
  } catch (error) {
    throw badValue('limit', text, (error as Error).message.replace(/^It /, 'it ').replace(/\.$/, ''));
  }
  return { lane, name: known, max };
}

/** The limits by lane. Those of all jobs have an empty name. */
function limitsOf(limits: readonly LaneLimit[]): ReadonlyMap<string, JobLimits> {
  const found = new Map<string, JobLimits>();
  for (const { lane, name, max } of limits) found.set(lane, { ...found.get(lane), [name]: max });
  return found;
}

function lanesOf(
  lanes: readonly [string, LaneOptions][],
  limits: ReadonlyMap<string, JobLimits>,
): Record<string, LaneOptions> {
  const named = Object.fromEntries(lanes);
  const limited = [...limits]
    .filter(([lane]) => lane !== '')
    .map(([lane, own]) => [lane, { ...named[lane], limits: own }]);
  return { ...named, ...(Object.fromEntries(limited) as Record<string, LaneOptions>) };
}

/** The node checks the characters of a label. */
function label(text: string): [string, string] {
  const at = text.indexOf('=');
  if (at < 1) throw badValue('label', text, 'it must be NAME=VALUE, as zone=a');
  return [text.slice(0, at), text.slice(at + 1)];
}

function setting(text: string): [string, number] {
  const [name = '', ...rest] = text.split('=');
  if (!Object.hasOwn(defaults, name))
    throw badValue('set', text, `there is no constant "${name}"; --config prints all`);
  const value = rest.join('=');
  if (!/^\d+$/.test(value)) throw badValue('set', text, `it must be ${name}=N, a whole number`);
  try {
    constants({ [name]: Number(value) });
  } catch (error) {
    throw badValue('set', text, error instanceof Error ? error.message.replace(/\.$/, '') : String(error));
  }
  return [name, Number(value)];
}

/** The number of an open file. */
function descriptor(text: string, name: string): number {
  const value = whole(1)(text, name);
  if (!wasPassed(value)) throw badValue(name, text, notPassed);
  if (isReadOnly(value)) throw badValue(name, text, 'it is open only for reading, or was not passed');
  return value;
}
