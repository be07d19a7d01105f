// Validates the options of `startNode`, makes their paths absolute, and checks the files that they name.
import { messageOf, refuseUnknown } from '@muster/base';
import { makeDirectory } from '@muster/base/files';
import { Keyring } from '@muster/rexi';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bad, checkLimits, checkReuse, flawOf } from '@muster/worker';
import { logKinds } from '@muster/actor/node';
import type { NodeOptions } from './extensions.ts';

/**
 * Checks the options without touching a file.
 * @throws ClusterError `bad_options` with the option's name as `detail`.
 */
export function checkOptions(options: NodeOptions): void {
  const { id, listen, advertise = [], dial = [], plaintext, tls } = options;
  refuseTypos(options);
  expectString('listen', listen);
  if (options.seams?.executors === undefined) expectString('jobs', options.jobs);
  for (const option of ['dataDir', 'snapshots'] as const)
    if ((options[option] as unknown) instanceof URL) expectString(option, options[option]);
  if (typeof options.logs === 'string')
    throw bad(
      'logs',
      `The option logs must be like { kind: 'lmdb', directory: 'logs' }; got ${JSON.stringify(options.logs)}.`,
    );
  const { kind = 'lmdb' } = { ...options.logs } as { readonly kind?: string };
  if (!logKinds.includes(kind))
    throw bad('logs', `There is no kind of log store ${JSON.stringify(kind)}; there are ${logKinds.join(', ')}.`);
  if (!/^[A-Za-z0-9._-]{1,64}$/.test(id))
    throw bad('id', `Invalid node id "${id}"; use 1 to 64 characters of A-Z a-z 0-9 . _ -`);
  if (![undefined, 'start'].includes(options.defaults))
    throw bad('defaults', `The option defaults must be 'start'; got ${JSON.stringify(options.defaults)}.`);
  Keyring.of(options);
  checkReuse(options.pool ?? {}, 'pool of startNode');
  if (options.limits !== undefined) checkLimits(options.limits, 'The node');
  for (const [name, { limits }] of Object.entries(options.lanes ?? {}))
    if (limits !== undefined) checkLimits(limits, `The lane "${name}"`);
  for (const authority of advertise) {
    if (!isAuthority(authority, 1)) throw bad('advertise', `"${authority}" must be HOST:PORT, as clients dial it.`);
  }
  for (const service of dial) {
    if (!isAuthority(service, 1)) throw bad('dial', `"${service}" must be HOST:PORT, where a service accepts nodes.`);
    if (tls === undefined && plaintext !== true && !isLoopback(new URL(`ws://${service}`).hostname))
      throw bad(
        'dial',
        `The connection to ${service} is not encrypted; use certificates, or add --plaintext if the network is trusted.`,
      );
  }
  checkPeers(options.peers, tls !== undefined);
  for (const option of ['health', 'metrics'] as const) expectPort(option, options[option]);
  const flaw = flawOf(options.labels ?? {});
  if (flaw !== undefined) throw bad('labels', flaw);
  if (listen.startsWith('memory:')) return;
  const [, scheme = '', authority = ''] = /^(wss?):\/\/([^/]+)\/?$/i.exec(listen) ?? [];
  if (!isAuthority(authority, 0)) {
    throw bad(
      'listen',
      `Invalid listen address "${listen}"; use e.g. ws://127.0.0.1:7101, or wss://0.0.0.0:7101 with TLS.`,
    );
  }
  const secure = scheme.toLowerCase() === 'wss';
  if (secure && tls === undefined) {
    throw bad(
      'listen',
      `${listen} needs certificates: --tls-ca, --tls-cert and --tls-key (muster certs creates some).`,
    );
  }
  if (!secure && tls !== undefined) throw bad('listen', `${listen} ignores the certificates; use wss://.`);
  if (!secure && !isLoopback(new URL(listen).hostname) && plaintext !== true) {
    throw bad(
      'listen',
      `${listen} can be reached from other machines and is not encrypted; use wss:// with certificates, listen on 127.0.0.1, or add --plaintext if the network is trusted.`,
    );
  }
}

const names = [
  ...(['id', 'jobs', 'secret', 'listen', 'advertise', 'dial', 'peers', 'tls', 'runnerTls', 'plaintext'] as const),
  ...(['dataDir', 'snapshots', 'logs', 'objectBudget', 'lanes', 'limits', 'inline', 'polling', 'pool'] as const),
  ...([
    'defaults',
    'secretFile',
    'snapshotsInLogs',
    'labels',
    'health',
    'metrics',
    'showJobData',
    'constants',
    'note',
    'log',
    'savesAtClose',
    'hasService',
    'isOfCommand',
    'temporary',
    'copies',
    'embedding',
    'seams',
  ] as const),
];
const ofPool = [
  'limits',
  'spares',
  'leftovers',
  'recycle',
  'execArgv',
  'env',
  'directory',
  'niceness',
  'loadTimeout',
  'warn',
  'localNodes',
  'maxWaitingPerProcessor',
  'keepsStdout',
] as const;

function refuseTypos(options: NodeOptions): void {
  refuseUnknown(options, names, 'startNode');
  refuseUnknown(options.pool, ofPool, 'pool of startNode');
  refuseUnknown(options.pool?.limits, ['executors', 'shared', 'suspended'], 'pool.limits of startNode');
  refuseUnknown(options.tls, ['ca', 'cert', 'key', 'pins'], 'tls of startNode');
  for (const page of ['health', 'metrics'] as const) refuseUnknown(options[page], ['port', 'host'], page);
  for (const lane of Object.values(options.lanes ?? {}))
    refuseUnknown(lane, ['concurrency', 'queue', 'limits'], 'a lane');
}

function expectString(option: keyof NodeOptions, value: unknown): void {
  const got = value instanceof URL ? 'a URL; use its href' : String(value);
  if (typeof value !== 'string') throw bad(option, `The option ${option} must be a string; got ${got}.`);
}

function expectPort(option: keyof NodeOptions, value: NodeOptions['health']): void {
  if (value !== undefined && (Object(value) as typeof value).port === undefined)
    throw bad(
      option,
      `The option ${option} must be like { port: 7180, host: '127.0.0.1' }; got ${JSON.stringify(value)}.`,
    );
}

/** Makes all paths absolute. Most files are opened at first use, and the working directory may have changed by then. */
export function withAbsoluteFiles(options: NodeOptions): NodeOptions {
  const { jobs, dataDir, logs, snapshots, pool, tls, runnerTls, peers } = options;
  return {
    ...options,
    // A URL may have a query.
    jobs: String(jobs).startsWith('file:') ? jobs : absolute(jobs),
    dataDir: absolute(dataDir),
    ...(logs && { logs: withAbsoluteDirectory(logs) }),
    ...(snapshots && {
      snapshots: typeof snapshots === 'string' ? absolute(snapshots) : withAbsoluteDirectory(snapshots),
    }),
    ...(pool && { pool: withAbsoluteDirectory(pool) }),
    ...(tls && { tls: { ...tls, ca: pemOrFile(tls.ca), cert: pemOrFile(tls.cert), key: pemOrFile(tls.key) } }),
    ...(runnerTls && { runnerTls: { cert: pemOrFile(runnerTls.cert), key: pemOrFile(runnerTls.key) } }),
    ...(typeof peers === 'string' &&
      peers.startsWith('file:') && {
        peers: `file:${absolute(peers.startsWith('file:///') ? peers : peers.slice(5))}`,
      }),
  };
}

/** A value that is no path stays as it is, for the error that names it. */
export function absolute(path: string): string {
  if (typeof path !== 'string' || path === '') return path;
  return path.startsWith('file://') ? fileURLToPath(path) : resolve(path);
}

function pemOrFile(given: string): string {
  return String(given).includes('-----BEGIN') ? given : absolute(given);
}

function withAbsoluteDirectory<T extends object>(settings: T): T {
  const { directory } = settings as { readonly directory?: string };
  return directory === undefined ? settings : { ...settings, directory: absolute(directory) };
}

function checkPeers(peers: NodeOptions['peers'], isSecure: boolean): void {
  if (peers === undefined || peers instanceof Promise) return;
  if (typeof peers === 'string' && /^(?:none|file:.+|dns:(?:\/\/[^/]+\/)?[^/:]+(?::\d+)?)$/.test(peers)) return;
  const scheme = isSecure ? 'wss' : 'ws';
  for (const peer of typeof peers === 'string' ? peers.split(',').map((one) => one.trim()) : peers) {
    const [, its, authority = ''] = /^(wss?):\/\/([^/]+)\/?$/.exec(peer) ?? [];
    if (its !== scheme || !isAuthority(authority, 1))
      throw bad('peers', `"${peer}" must be ${scheme}://HOST:PORT; or give dns:NAME:PORT, file:PATH or none.`);
  }
}

/**
 * Checks the jobs module and creates the node's directory.
 * @throws ClusterError `bad_options` with the option's name as `detail`.
 */
export async function prepareFiles(options: NodeOptions): Promise<void> {
  const { jobs, dataDir, pool, seams } = options;
  await findJobFiles(seams?.executors === undefined ? jobs : undefined, pool?.directory);
  await makeDirectory(dataDir).catch((error: unknown) => {
    throw bad('dataDir', `"${dataDir}" cannot be used as the node's directory: ${reason(error)}.`, error);
  });
}

/** @throws ClusterError `bad_options` if the jobs module or the jobs' directory is not there */
export async function findJobFiles(jobs: string | undefined, directory: string | undefined): Promise<void> {
  if (jobs !== undefined) await findJobs(jobs);
  if (directory !== undefined) await findDirectory(directory);
}

async function findDirectory(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (found?.isDirectory() !== true)
    throw bad('pool', `There is no directory "${path}" for jobs to work in; create it, or name another one.`);
}

async function findJobs(jobs: string): Promise<void> {
  const found = await stat(jobs.startsWith('file:') ? fileURLToPath(jobs) : jobs).catch((error: unknown) => {
    const advice =
      'Check the path. If the service is bundled, build this module beside it, as the plugins muster/vite, muster/nitro and muster/next do.';
    throw bad('jobs', `The jobs module "${jobs}" cannot be read: ${reason(error)}. ${advice}`, error);
  });
  if (found.isDirectory()) throw bad('jobs', `"${jobs}" is a directory; use the file that exports the jobs.`);
}

/** A warning if others cannot know the node's name. Undefined: there is no problem. */
export function listenWarning({ listen, advertise = [] }: NodeOptions): string | undefined {
  const host = URL.canParse(listen) ? new URL(listen).hostname : '';
  if (advertise.length > 0 || !['0.0.0.0', '[::]'].includes(host)) return undefined;
  return `The node listens on all addresses but advertises none, so links to any other name than ${host} are refused. Add --advertise HOST:PORT, as clients dial it.`;
}

/** Whether the text is `host:port`. A URL would allow a missing port. */
function isAuthority(text: string, minPort: number): boolean {
  const [, port] = /^(?:\[[^\]]+\]|[^\s:/?#@[\]]+):(\d{1,5})$/.exec(text) ?? [];
  return port !== undefined && Number(port) >= minPort && URL.canParse(`ws://${text}`);
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '[::1]' || /^127\.\d+\.\d+\.\d+$/.test(host);
}

function reason(error: unknown): string {
  const { code } = error as { readonly code?: string };
  const known: Readonly<Record<string, string>> = {
    EEXIST: 'it is a file',
    ENOTDIR: 'a part of its path is a file',
    ENOENT: 'it is not there',
    EACCES: 'permission is denied',
    EPERM: 'permission is denied',
    EROFS: 'the file system is read-only',
  };
  return known[code ?? ''] ?? messageOf(error);
}
