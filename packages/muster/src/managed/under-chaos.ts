/* oxlint-disable no-restricted-globals -- this shell passes the environment on */
import { badOptions, holdProcess } from '@muster/base';
import { defined } from '@muster/base/cli';
import { replaceFile } from '@muster/base/files';
import { connect, type Cluster, type ConnectOptions } from '@muster/coordinator';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

type Settings = Pick<ConnectOptions, 'shards' | 'timeout' | 'httpErrors' | 'constants' | 'seams'> &
  Partial<Record<'logs' | 'snapshots', object>>;

/**
 * `Cluster.local` or `Cluster.start` in a service that `muster chaos` has started. The sweep must stand between the service and its nodes, so it starts them
 * itself. The first run of the service only describes them in the sweep's directory, and waits to be replaced.
 */
export async function connectUnderChaos<Jobs>(
  dir: string,
  wanted: { readonly jobs: string; readonly nodes: number; readonly args: readonly string[] },
  { shards, timeout, httpErrors, constants, seams, logs, snapshots }: Settings,
): Promise<Cluster<Jobs>> {
  const file = join(dir, 'local.json');
  if (existsSync(file)) {
    const { jobs, nodes } = JSON.parse(readFileSync(file, 'utf8')) as typeof wanted;
    if (jobs !== wanted.jobs || nodes !== wanted.nodes)
      throw badOptions(
        `muster chaos tests one cluster, and has started ${nodes} nodes for ${jobs}; got ${wanted.nodes} for ${wanted.jobs}.`,
      );
    return connect<Jobs>({ ...defined({ shards, timeout, httpErrors, constants, seams }), minNodes: wanted.nodes });
  }
  const args = [...wanted.args];
  for (const [name, store] of Object.entries(defined({ logs, snapshots }))) {
    await replaceFile(join(dir, `${name}.json`), JSON.stringify(store));
    args.push(`--${name}`, join(dir, `${name}.json`));
  }
  // Jobs see what the service has added to its environment, as with dotenv.
  const env = { ...process.env, MUSTER_CHAOS: undefined, MUSTER_NODES: undefined, MUSTER_SECRET_FILE: undefined };
  await replaceFile(file, JSON.stringify({ ...wanted, args, env, isEmbedded: seams?.hasOneNode }));
  return new Promise(() => void holdProcess());
}
