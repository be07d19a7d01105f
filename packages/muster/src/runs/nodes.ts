/** Finds the nodes of a run: those of a cluster, or one on this machine that lives as long as the command. */
import { badUsage } from '@muster/base/cli';
import { printable } from '@muster/base/text';
import type { Cluster } from '@muster/coordinator';
import { connect, nodesFrom } from '@muster/coordinator';
import { ClusterError, isObject } from '@muster/base';
import { logLevels } from '@muster/rexi';
import type { Log } from '@muster/worker';
import { startNode } from '@muster/worker';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Arguments, Options } from '../commands/arguments.ts';
import type { Terminal } from '../commands/command.ts';
import { certificates, clusterSecret, nameIn } from '../commands/looking.ts';

export const nodesOptions: Options = {
  ...{ nodes: 'text', secret: 'text', data: 'text', help: 'switch' },
  ...{ 'tls-ca': 'text', 'tls-cert': 'text', 'tls-key': 'text', 'tls-pin': 'text' },
};

export const nodesUsage: string = `  --nodes A,B          addresses of nodes that have the jobs module (default: a node on this machine, for as long as the command runs)
  --secret FILE        file (mode 0600) with the cluster secret; - reads it from standard input
  --tls-ca FILE, --tls-cert FILE, --tls-key FILE, --tls-pin A,B
                       certificates for wss:// nodes; yours must have OU=coordinator (see muster certs)
  --data DIR           where the node on this machine keeps runs (default .muster)
  --help`;

/** Written while a command has a node on this machine, so that other commands find it. */
interface Found {
  readonly pid: number;
  readonly address: string;
  readonly secret: string;
}

/**
 * Connects for as long as the work takes. `jobs`: the module of the checkpoints; without it, runs can only be looked at.
 * @throws ClusterError
 */
export async function withNodes<T>(
  args: Arguments,
  jobs: string | undefined,
  terminal: Terminal,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  try {
    return await onNodes(args, jobs, terminal, work);
  } catch (error) {
    const { EngineError } = await import('@muster/engine');
    // Commands print errors of the cluster as a sentence.
    if (!(error instanceof EngineError)) throw error;
    const code = error.code === 'bad_options' ? 'bad_options' : 'unavailable';
    throw new ClusterError(code, error.message, { cause: error });
  }
}

async function onNodes<T>(
  args: Arguments,
  jobs: string | undefined,
  terminal: Terminal,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const nodes = args.text('nodes');
  if (nodes !== undefined) {
    const secret = clusterSecret(args.need('secret'));
    const tls = certificates(args, '--coordinator');
    const id = tls && nameIn(tls.cert);
    const list = nodesFrom(nodes, { secure: tls !== undefined });
    await using cluster = await connect({ nodes: list, secret, ...(tls && { tls }), ...(id !== undefined && { id }) });
    return await work(cluster);
  }
  const dir = resolve(args.text('data') ?? '.muster');
  const found = find(dir);
  if (found !== undefined) {
    if (jobs !== undefined)
      throw badUsage(
        `--data ${dir}: another command (process ${found.pid}) runs its node there; wait for it, or name another directory.`,
      );
    await using cluster = await connect({ nodes: [found.address], secret: found.secret });
    return await work(cluster);
  }
  if (jobs === undefined && !existsSync(dir))
    throw badUsage(`There are no runs in ${dir}; name the place with --data, or the nodes with --nodes.`);
  return alone(dir, jobs ?? import.meta.resolve('@muster/engine/jobs'), terminal, work);
}

async function alone<T>(
  dir: string,
  jobs: string,
  { err }: Terminal,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const log = warnings((text) => err(`muster: ${printable(text)}\n`));
  const secret = randomBytes(32).toString('hex');
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const dataDir = join(dir, 'node');
  const node = await startNode({ id: 'local', listen: 'ws://127.0.0.1:0', secret, jobs, dataDir, log });
  const file = fileIn(dir);
  try {
    // oxlint-disable-next-line no-restricted-globals -- other commands look whether this one lives
    const facts: Found = { pid: process.pid, address: node.address, secret };
    writeFileSync(file, JSON.stringify(facts), { mode: 0o600 });
    await using cluster = await connect({ nodes: [node.address], secret });
    return await work(cluster);
  } finally {
    rmSync(file, { force: true });
    // Its actors end with it, which it would report as crashes.
    log.level = 'silent';
    await node.close();
  }
}

function warnings(tell: (text: string) => void): Log {
  return {
    level: 'warn',
    has(level) {
      return logLevels.indexOf(level) >= logLevels.indexOf(this.level);
    },
    write(level, message, { why } = {}) {
      if (this.has(level)) tell(typeof why === 'string' ? `${message}: ${why}` : message);
    },
  };
}

function find(dir: string): Found | undefined {
  try {
    const facts: unknown = JSON.parse(readFileSync(fileIn(dir), 'utf8'));
    if (!isObject(facts)) return undefined;
    const found = facts as Found;
    return existsSync(`/proc/${found.pid}`) ? found : undefined;
  } catch {
    return undefined;
  }
}

function fileIn(dir: string): string {
  return join(dir, 'node.json');
}
