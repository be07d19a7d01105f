import type { LogLevel, TlsOptions } from '@muster/rexi';
import { constants, defaults, logLevels } from '@muster/rexi';
import { badUsage, badValue, flag, parseCommandLine, parseSize, storePath, text, texts } from '@muster/base/cli';
import { isReadOnly, notPassed, wasPassed } from '@muster/base/os';
import { splitOptions } from './environment.ts';
import { isLogLevel } from '../log/log.ts';
import type { JobLimits, LimitName } from '../contract/limits.ts';
import { checkLimits, limitKinds } from '../contract/limits.ts';
import type { LaneOptions } from '../node/lanes/lanes.ts';
import type { HealthAddress } from '../node/health/health-server.ts';
import type { Labels } from '../node/labels.ts';

export const usage = `muster-worker: runs a worker node of Muster.

  muster-worker --id NAME --jobs FILE --secret FILE [options]
  muster-worker reload --data-dir DIR     makes a node of this machine load its jobs again (--help says more)

  --id NAME            the node's name, unique in the cluster
  --jobs FILE          the module that exports the jobs (.ts needs tsx or Node 22.18). SIGHUP loads it again
  --secret FILE        file with the cluster secret, with mode 0600 or as containers mount secrets; - reads standard input
  --listen ADDRESS     where to listen (default ws://127.0.0.1:0, a free port; wss:// with TLS)
  --advertise A,B      other host:port under which the node can be dialled, for proxies and port mappings
  --dial HOST:PORT     connects to a service that cannot reach this node, where it accepts nodes (accept of connect); may be
                       repeated. A name with several addresses stands for as many services
  --peers NODES        the nodes of the cluster, needed if the jobs module has a queue: addresses separated by commas,
                       file:PATH, dns:NAME or dns:NAME:PORT, as services have them; none for a single node
  --label NAME=VALUE   describes the node to coordinators, for example zone=a; may be repeated
  --health-port PORT   answers GET /healthz, /readyz and /metrics on loopback; HOST:PORT answers the first two for other
                       machines; 0 takes a free port
  --metrics-port PORT  answers GET /metrics on loopback; HOST:PORT for other machines, which then see the names of jobs. It
                       may be the port of --health-port
  --data-dir DIR       the node's own directory (default ./.muster/NAME)
  --snapshots WHERE    keeps snapshots of actors in a directory, or in a store that a .json file (mode 0600) describes:
                       {"kind": "redis", "url": "redis://…"}. Nodes may share it (default: snapshots in the data directory)
  --logs WHERE         keeps the state of durable actors in a directory (LMDB), or in a log store that a .json file (mode
                       0600) describes: {"kind": "nats", "servers": ["nats://…"]}. Nodes may share the latter (default: logs
                       in the data directory)
  --lane NAME=N[,Q]    runs at most N jobs of a lane at a time (default 64), and lets Q of each client wait (65536); may be
                       repeated
  --limit NAME=VALUE   limits one run of any job. NAME is memory, heap, bytes (a size), cpu (seconds), wall (milliseconds),
                       files, processes, rows or lines; LANE:NAME=VALUE limits the jobs of a lane; may be repeated
  --executors N        maximum number of executors, the processes that run jobs (default: as many as the processors, memory
                       and processes allow that the node may use, at most 64)
  --spares N           idle executors that are kept ready (default 2)
  --inline             runs inline jobs in the node's own process, where nothing can end them (default: in executors)
  --show-job-data      failures show the arguments and last log lines of their jobs to observers (default: only errors)
  --no-polling         always sleeps between messages (default: polls for up to 0.3 ms while short jobs follow one another)
  --env NAME,…|none    variables of the node's environment that jobs see (default: all but those with Muster's secrets)
  --env-file FILE      adds the variables of a file to the node's environment, as Node does; may be repeated
  --node-options OPTS  options of Node for executors: "--enable-source-maps --import ./tracer.mjs"; may be repeated
  --load-timeout MS    time for loading the jobs module, in milliseconds (default 30000)
  --objects SIZE       maximum size of all stored objects: bytes, or a number with KiB, MiB, GiB, kB, MB or GB (default 1GiB)
  --set NAME=VALUE     changes a constant of the protocol; may be repeated (see --config)
  --tls-ca FILE        trusts the certificates of this authority. With it and the next two, links use wss://
  --tls-cert FILE      the node's certificate, whose subject has CN=NAME and OU=worker. Renewed files are found by themselves
  --tls-key FILE       the key of that certificate (protected as --secret)
  --tls-pin PIN        accepts only this key from the other side (sha256/…); may be repeated (default: any key)
  --runner-cert FILE   with TLS and a queue: the certificate with which the node reaches the queue; it has OU=coordinator
                       (default: --tls-cert, if that has both roles)
  --runner-key FILE    the key of that certificate (protected as --secret)
  --plaintext          allows connections from other machines without encryption
  --json               prints JSON lines: the node's history on standard output, and the log on standard error
  --json-fd N          writes both to this open file descriptor instead, apart from what jobs and tracers print
  --log-level LEVEL    silent, error, warn, info (default) or debug
  --describe           prints the node's processes and parts, and exits
  --config             prints the constants, and exits
  --help, --version`;

export interface WorkerOptions {
  readonly id: string;
  readonly jobs: string;
  readonly secret: string;
  readonly listen: string;
  readonly advertise: readonly string[];
  readonly dial: readonly string[];
  readonly peers: string | undefined;
  readonly runnerTls: Pick<TlsOptions, 'cert' | 'key'> | undefined;
  readonly dataDir: string;
  readonly snapshots: string | undefined;
  readonly logs: string | undefined;
  readonly lanes: Readonly<Record<string, LaneOptions>>;
  readonly limits: JobLimits;
  readonly labels: Labels;
  readonly health: HealthAddress | undefined;
  readonly metrics: HealthAddress | undefined;
  readonly executors: number | undefined;
  readonly spares: number | undefined;
  readonly inline: boolean;
  readonly polling: boolean;
  readonly showJobData: boolean;
  /** Names of variables. Undefined: all. */
  readonly env: readonly string[] | undefined;
  readonly envFiles: readonly string[];
  readonly execArgv: readonly string[];
  readonly loadTimeout: number | undefined;
  readonly objects: number | undefined;
  readonly constants: Readonly<Record<string, number>>;
  readonly tls: TlsOptions | undefined;
  readonly plaintext: boolean;
  readonly json: boolean;
  /** The file descriptor for JSON lines. Undefined: the standard streams. */
  readonly jsonFd: number | undefined;
  readonly logLevel: LogLevel;
  readonly only: 'help' | 'version' | 'config' | 'describe' | undefined;
}

/** Reads the command line. @throws ClusterError `bad_options` with an explanation */
export function readOptions(argv: readonly string[]): WorkerOptions {
  const { values } = parse(argv);
  const only = (['help', 'version', 'config', 'describe'] as const).find((name) => values[name]);
  const need = (name: 'id' | 'jobs' | 'secret'): string => {
    const value = values[name];
    const isNeeded = only === undefined || (only === 'describe' && name === 'id');
    if (value === undefined && isNeeded) throw badUsage(`--${name} is missing (see --help).`);
    return value ?? '';
  };
  for (const [name, value] of Object.entries(values)) if (value === '') throw badValue(name, '', 'it is empty');
  const id = need('id');
  const tls = certificates(values);
  const limits = limitsOf((values.limit ?? []).map(limit));
  return {
    id,
    jobs: need('jobs'),
    secret: need('secret'),
    listen: values.listen ?? `${tls ? 'wss' : 'ws'}://127.0.0.1:0`,
    advertise: values.advertise?.split(',') ?? [],
    dial: values.dial ?? [],
    peers: values.peers,
    runnerTls: runnerCertificate(values),
    dataDir: values['data-dir'] ?? `.muster/${id}`,
    snapshots: storePath('snapshots', values.snapshots),
    logs: storePath('logs', values.logs),
    lanes: lanesOf((values.lane ?? []).map(lane), limits),
    limits: limits.get('') ?? {},
    labels: Object.fromEntries((values.label ?? []).map(label)),
    health: pageAddress('health-port', values['health-port']),
    metrics: pageAddress('metrics-port', values['metrics-port']),
    executors: values.executors === undefined ? undefined : count('executors', values.executors, 1),
    spares: values.spares === undefined ? undefined : count('spares', values.spares, 0),
    inline: values.inline ?? false,
    polling: values['no-polling'] !== true,
    showJobData: values['show-job-data'] ?? false,
    env: values.env === undefined ? undefined : variables(values.env),
    envFiles: values['env-file'] ?? [],
    execArgv: (values['node-options'] ?? []).flatMap(splitOptions),
    loadTimeout: values['load-timeout'] === undefined ? undefined : count('load-timeout', values['load-timeout'], 1),
    objects: values.objects === undefined ? undefined : size('objects', values.objects),
    constants: Object.fromEntries((values.set ?? []).map(setting)),
    tls,
    plaintext: values.plaintext ?? false,
    json: values.json ?? values['json-fd'] !== undefined,
    jsonFd: values['json-fd'] === undefined ? undefined : descriptor('json-fd', values['json-fd']),
    logLevel: values['log-level'] === undefined ? 'info' : level('log-level', values['log-level']),
    only,
  };
}

/** The type is inferred, because the result of `parseArgs` has no shorter name. */
function parse(argv: readonly string[]) {
  return parseCommandLine({
    args: joined(argv),
    options: {
      id: text,
      jobs: text,
      secret: text,
      listen: text,
      advertise: text,
      dial: texts,
      peers: text,
      'data-dir': text,
      snapshots: text,
      logs: text,
      lane: texts,
      limit: texts,
      label: texts,
      'health-port': text,
      'metrics-port': text,
      executors: text,
      spares: text,
      inline: flag,
      'no-polling': flag,
      'show-job-data': flag,
      env: text,
      'env-file': texts,
      'node-options': texts,
      'load-timeout': text,
      objects: text,
      set: texts,
      'tls-ca': text,
      'tls-cert': text,
      'tls-key': text,
      'tls-pin': texts,
      'runner-cert': text,
      'runner-key': text,
      plaintext: flag,
      json: flag,
      'json-fd': text,
      'log-level': text,
      config: flag,
      describe: flag,
      help: flag,
      version: flag,
    },
  });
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

/** All certificates, or none. */
function certificates(values: ReturnType<typeof parse>['values']): TlsOptions | undefined {
  const { 'tls-ca': ca, 'tls-cert': cert, 'tls-key': key, 'tls-pin': pins } = values;
  if (ca === undefined && cert === undefined && key === undefined && pins === undefined) return undefined;
  if (ca === undefined) throw badUsage('--tls-ca is missing; TLS needs --tls-ca, --tls-cert and --tls-key.');
  if (cert === undefined) throw badUsage('--tls-cert is missing; TLS needs --tls-ca, --tls-cert and --tls-key.');
  if (key === undefined) throw badUsage('--tls-key is missing; TLS needs --tls-ca, --tls-cert and --tls-key.');
  return { ca, cert, key, ...(pins && { pins }) };
}

function runnerCertificate(values: ReturnType<typeof parse>['values']): WorkerOptions['runnerTls'] {
  const { 'runner-cert': cert, 'runner-key': key } = values;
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
  const max = limitKinds[known].unit === 'bytes' ? size('limit', value, text) : count('limit', value, 0, text);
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

function pageAddress(name: string, text: string | undefined): HealthAddress | undefined {
  if (text === undefined) return undefined;
  const [, host, digits = ''] = /^(?:(.+):)?(\d{1,5})$/.exec(text) ?? [];
  const port = Number(digits);
  if (digits === '' || port > 65_535) throw badValue(name, text, 'it must be a port, or HOST:PORT');
  return host === undefined ? { port } : { port, host: host.replace(/^\[(.*)\]$/, '$1') };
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

/** `said`: the complete value of the option, if `text` is only a part of it. */
function count(name: string, text: string, min: number, said: string = text): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= min) return value;
  throw badValue(name, said, `it must be a whole number of at least ${min}`);
}

/** The number of an open file. */
function descriptor(name: string, text: string): number {
  const value = count(name, text, 1);
  if (!wasPassed(value)) throw badValue(name, text, notPassed);
  if (isReadOnly(value)) throw badValue(name, text, 'it is open only for reading, or was not passed');
  return value;
}

/** Parses a number of bytes with an optional unit. `said`: as in `count`. */
function size(name: string, text: string, said: string = text): number {
  const value = parseSize(text);
  if (value !== undefined) return value;
  throw badValue(name, said, 'it must be a number of bytes, with or without a unit: KiB, MiB, GiB, kB, MB, GB');
}

function level(name: string, text: string): LogLevel {
  if (isLogLevel(text)) return text;
  throw badValue(name, text, `it must be one of ${logLevels.join(', ')}`);
}
