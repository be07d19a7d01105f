import { badUsage, flag, parseCommandLine, text } from '@muster/base/cli';
import { residentOf } from '../pool/life.ts';
import { processes } from '../reaper/processes.ts';

export const reloadUsage = `muster-worker reload: a node of this machine loads its jobs module anew, and its certificates, as on SIGHUP.

  muster-worker reload --data-dir DIR
  muster-worker reload --id NAME

  --data-dir DIR       the node's own directory
  --id NAME            the same as --data-dir ./.muster/NAME
  --help

Running jobs finish with the previous module. The node's log contains the result; muster reload waits for it.
Only that command is for nodes of Cluster.local, startNode and muster dev.`;

/** Asks the node. Resolves with a message for the user. @throws ClusterError `bad_options` if there is no such node */
export async function reload(argv: readonly string[]): Promise<string> {
  const options = { id: text, 'data-dir': text, help: flag };
  const { id, 'data-dir': given, help } = parseCommandLine({ args: [...argv], options }).values;
  if (help === true) return reloadUsage;
  const dataDir = given ?? (id === undefined ? undefined : `.muster/${id}`);
  if (dataDir === undefined || dataDir === '') throw badUsage('--data-dir is missing, or --id (see --help).');
  const node = await residentOf(dataDir);
  if (node === undefined) throw badUsage(`No node runs on the data directory ${dataDir}.`);
  if (node.isEmbedded)
    throw badUsage(
      `The node (process ${node.pid}) belongs to another program, so no signal reloads it. Use muster reload.`,
    );
  await processes.askToReload(node);
  return `The node (process ${node.pid}) reloads its jobs; its log contains the result.`;
}
