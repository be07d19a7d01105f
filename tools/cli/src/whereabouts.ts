// Finds the nodes, the secret and the certificates for a command whose flags leave them out.

/* oxlint-disable no-restricted-globals -- this shell reads the environment, and looks for a process */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { badUsage } from '@muster/base/cli';
import { livenessOf } from '@muster/base/os';
import { isInSweep, localClusters } from './local-clusters.ts';

/** The file by which other commands in its folder find `muster dev`. `secret`: the path of a file. */
export interface DevNodes {
  readonly pid: number;
  readonly nodes: readonly string[];
  readonly secret: string | undefined;
}

const devFile = join('.muster', 'dev.json');

/** Until the returned function is called, commands in this folder find these nodes. */
export function announceDev(nodes: readonly string[], secret: string | undefined): () => void {
  writeFileSync(devFile, JSON.stringify({ pid: process.pid, nodes, secret } satisfies DevNodes), { mode: 0o600 });
  return () => {
    if (runningDev()?.pid === process.pid) rmSync(devFile, { force: true });
  };
}

/** The `muster dev` that runs in this folder. Its PID is checked, since a killed one leaves its file behind. */
function runningDev(): DevNodes | undefined {
  if (isInSweep()) return undefined;
  try {
    const { pid, nodes, secret } = JSON.parse(readFileSync(devFile, 'utf8')) as DevNodes;
    return livenessOf(pid) === 'alive' ? { pid, nodes: [...nodes], secret } : undefined;
  } catch {
    return undefined;
  }
}

/** The `Cluster.local` of this project that has these nodes, or else its only one. @throws ClusterError `bad_options` if it has several */
function runningLocal(named: string | undefined): DevNodes | undefined {
  const all = localClusters();
  if (named !== undefined) return all.find(({ nodes }) => named.split(',').some((one) => nodes.includes(one)));
  if (all.length <= 1) return all[0];
  throw badUsage(`This project runs ${all.length} local clusters. Choose one: ${choicesOf(all)}.`);
}

const choicesOf = (all: readonly DevNodes[]): string =>
  all.map(({ pid, nodes }) => `--nodes ${nodes.join()} (PID ${pid})`).join(', or ');

/**
 * A hint for a missing secret. Users do not know the secret of a local cluster, and its ports change at each start, so
 * the real mistake may be a wrong address.
 */
export function localAdvice(): string {
  const all = localClusters();
  return all.length === 0 ? '' : `; if you mean a service of this project, choose one that runs: ${choicesOf(all)}`;
}

const tlsFlags = ['tls-ca', 'tls-cert', 'tls-key', 'tls-pin'] as const;
type LocationFlag = 'nodes' | 'secret' | 'role-key' | 'through' | 'logs' | 'data' | (typeof tlsFlags)[number];

/** The flags that say where to look. A command has only some of them. */
type Locations = Partial<Record<LocationFlag, string | undefined>>;

/**
 * Fills in `--nodes` and `--secret` from the environment, or else from `muster dev` or `Cluster.local`, whose secret is
 * used only for their own nodes. With `running` null, neither of these two is consulted. `--tls-ca` comes from
 * `MUSTER_TLS_CA`, and so on, unless the nodes are `ws://`.
 */
export function located<Arguments extends Locations>(
  args: Arguments,
  running: DevNodes | null | undefined = runningDev(),
  env: NodeJS.ProcessEnv = process.env,
): Arguments {
  const isElsewhere = (args.through ?? args.logs ?? args.data) !== undefined;
  const named = args.nodes ?? (env['MUSTER_NODES'] || undefined);
  const dev = running === undefined && !isElsewhere ? runningLocal(named) : running;
  const nodes = isElsewhere ? args.nodes : (named ?? dev?.nodes.join());
  const isDev = nodes?.split(',').every((address) => dev?.nodes.includes(address.trim())) === true;
  const needsSecret = (nodes ?? args.through) !== undefined && args['role-key'] === undefined;
  const found = (isDev && dev?.secret) || env['MUSTER_SECRET_FILE'] || undefined;
  const isPlain = (nodes ?? args.through)?.split(',').every((address) => /^\s*ws:/i.test(address)) ?? true;
  const tls = tlsFlags.map((flag) => [
    flag,
    args[flag] ?? (env[`MUSTER_TLS_${flag.slice(4).toUpperCase()}`] || undefined),
  ]);
  return {
    ...args,
    ...(!isPlain && Object.fromEntries(tls)),
    nodes,
    secret: args.secret ?? (needsSecret ? found : undefined),
  };
}

/** Like `located`, for commands that call jobs or use state. Any copy of a service will do for them, since all have the same database. */
export function locatedAtAnyCopy<Arguments extends Locations>(
  args: Arguments,
  env: NodeJS.ProcessEnv = asCoordinator(process.env),
): Arguments {
  const [first, ...others] = args.nodes || process.env['MUSTER_NODES'] ? [] : localClusters();
  const areCopies = first?.database !== undefined && others.every(({ database }) => database === first.database);
  return located(args, runningDev() ?? (areCopies ? first : undefined), env);
}

/**
 * Prefers the coordinator's certificate from the environment. These commands connect as a service does, which an
 * operator's certificate does not allow.
 */
function asCoordinator(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const cert = env['MUSTER_TLS_COORDINATOR_CERT'];
  return cert ? { ...env, MUSTER_TLS_CERT: cert, MUSTER_TLS_KEY: env['MUSTER_TLS_COORDINATOR_KEY'] } : env;
}
