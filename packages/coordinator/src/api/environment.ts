import { badOptions, serviceEnvironment } from '@muster/base';
import { readSecretFile } from '@muster/base/files';
import type { ConnectOptions } from '../hub/connect-options.ts';
import { nodesFrom } from '../members/nodes-from.ts';

/** Adds the nodes and the secret that the options leave out, from the variables that the commands read too. @throws ClusterError `bad_options` */
export function withEnvironment(
  options: Partial<ConnectOptions>,
  // oxlint-disable-next-line no-restricted-globals -- the one place where a coordinator reads its settings from there
  { MUSTER_NODES: list, MUSTER_SECRET_FILE: file }: NodeJS.ProcessEnv = serviceEnvironment(),
): ConnectOptions {
  if (options.nodes !== undefined && options.secret !== undefined) return options as ConnectOptions;
  const nodes = options.nodes ?? (list ? nodesFrom(list, { secure: options.tls !== undefined }) : options.accept && []);
  if (nodes === undefined)
    throw badOptions('nodes must contain at least one node, e.g. nodes: ["ws://127.0.0.1:7101"]. Or set MUSTER_NODES.');
  const secret = options.secret ?? (file ? readSecretFile(file) : undefined);
  if (secret === undefined)
    throw badOptions("secret must be the secret of the cluster's nodes; got undefined. Or set MUSTER_SECRET_FILE.");
  return { ...options, nodes, secret };
}
