import { badUsage, helpText, option, readFlags } from '@muster/base/cli';
import { residentOf } from '@muster/worker';
import { processes } from '@muster/base';
import { standInFor } from './data-dir.ts';

const command = {
  about: 'muster-worker reload: a node of this machine loads its jobs module anew, and its certificates, as on SIGHUP.',
  forms: { 'muster-worker reload --data-dir DIR': '', 'muster-worker reload --id NAME': '' },
  flags: {
    'data-dir': option('DIR', "the node's own directory"),
    id: option('NAME', 'the same as --data-dir ./.muster/NAME'),
  },
  notes: [
    "Running jobs finish with the previous module. The node's log contains the result; muster reload waits for it. Only that command is for nodes of Cluster.local, startNode and muster dev.",
  ],
};

/**
 * Tells a running node on this machine to reload its jobs module. Resolves with a message for the user.
 * @throws ClusterError `bad_options` if there is no such node
 */
export async function reload(argv: readonly string[]): Promise<string> {
  const { id, 'data-dir': given, help } = readFlags(argv, command.flags);
  if (help) return helpText(command, process.stdout.columns);
  const dataDir = given ?? (id === undefined ? undefined : `.muster/${id}`);
  if (dataDir === undefined) throw badUsage('--data-dir is missing, or --id (see --help).');
  const standIn = given === undefined && id !== undefined ? await residentOf(standInFor(id)) : undefined;
  const node = standIn ?? (await residentOf(dataDir));
  if (node === undefined) throw badUsage(`No node runs on the data directory ${dataDir}.`);
  if (node.isEmbedded)
    throw badUsage(
      `The node (process ${node.pid}) belongs to another program, so no signal reloads it. Use muster reload.`,
    );
  await processes.askToReload(node);
  return `The node (process ${node.pid}) reloads its jobs; its log contains the result.`;
}
