import { badOptions, holdProcess } from '@muster/base';
import { replaceFile } from '@muster/base/files';
import { connect, type Cluster, type NodeOwner } from '@muster/coordinator';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Settings } from './settings.ts';
import { otherReaders, storeFiles, toConnectOptions, toFlags } from './settings.ts';

/** Why a sweep cannot honour a setting, by who would read it. */
const obstacles: Readonly<Record<string, string>> = {
  log: 'its nodes write their own log',
  state: 'it keeps state in a place of its own',
  copies: 'it runs one copy',
};

/**
 * `Cluster.local` or `Cluster.start` in a service that `muster chaos` has started. The sweep must stand between the service and its nodes, so it starts them
 * itself. The first run of the service only describes them in the sweep's directory, and waits to be replaced. `embedded`: what the handle
 * does if it stands for that of `Cluster.start`.
 */
export async function connectUnderChaos<Jobs>(
  dir: string,
  settings: Settings,
  embedded?: NodeOwner,
): Promise<Cluster<Jobs>> {
  const file = join(dir, 'local.json');
  const wanted = { jobs: resolve(settings.jobs), nodes: settings.nodes ?? 1 };
  if (existsSync(file)) {
    const { jobs, nodes } = JSON.parse(readFileSync(file, 'utf8')) as typeof wanted;
    if (jobs !== wanted.jobs || nodes !== wanted.nodes)
      throw badOptions(
        `muster chaos tests one cluster, and has started ${nodes} nodes for ${jobs}; got ${wanted.nodes} for ${wanted.jobs}.`,
      );
    return connect<Jobs>({ ...toConnectOptions(settings), minNodes: nodes, seams: { nodeOwner: embedded ?? {} } });
  }
  for (const [name, text] of storeFiles(settings)) await replaceFile(join(dir, name), text);
  const args = await toFlags(settings, dir);
  // Jobs see what the service has added to its environment, as with dotenv.
  const env = {
    ...settings.variables,
    MUSTER_CHAOS: undefined,
    MUSTER_NODES: undefined,
    MUSTER_SECRET_FILE: undefined,
  };
  const warnings = settings.chosen.flatMap((name) => {
    const why = obstacles[otherReaders[name as keyof typeof otherReaders]];
    return why === undefined ? [] : `Warning: the sweep does not use the option ${name}, since ${why}.`;
  });
  await replaceFile(file, JSON.stringify({ ...wanted, args, env, warnings, isEmbedded: embedded !== undefined }));
  return new Promise(() => void holdProcess());
}
