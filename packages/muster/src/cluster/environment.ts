import { badOptions, serviceEnvironment } from '@muster/base';
import { readSecretFile } from '@muster/base/files';
import type { TlsOptions } from '@muster/rexi';
import type { ConnectOptions } from '@muster/coordinator';
import { nodesFrom } from '@muster/coordinator';

/**
 * Fills in the nodes, secret and certificates that the options of `connect` leave out, from the `MUSTER_*` environment
 * variables.
 * @throws ClusterError `bad_options`
 */
export function withEnvironment(
  given: Partial<ConnectOptions>,
  // oxlint-disable-next-line no-restricted-globals -- the one place where a coordinator reads its settings from there
  env: NodeJS.ProcessEnv = serviceEnvironment(),
): ConnectOptions {
  const [list, file] = [env['MUSTER_NODES'], given.secretFile ?? env['MUSTER_SECRET_FILE']];
  const { MUSTER_TLS_CA: ca, MUSTER_TLS_CERT: cert, MUSTER_TLS_KEY: key, MUSTER_TLS_PIN: pin } = env;
  // Nodes that the program names may be those of another cluster, without TLS.
  const isSecure = Array.isArray(given.nodes)
    ? /\bwss:/i.test(given.nodes.join())
    : !given.nodes && !/^ws:/i.test(list ?? '');
  const tls = given.tls ?? (isSecure && (ca || cert || key) && { ca, cert, key, ...(pin && { pins: pin.split(',') }) });
  const options = { ...given, ...(tls && { tls: tls as TlsOptions }) };
  if (options.nodes !== undefined && options.secret !== undefined) return options as ConnectOptions;
  const nodes = options.nodes ?? (list ? nodesFrom(list, { secure: options.tls !== undefined }) : options.accept && []);
  if (nodes === undefined)
    throw badOptions('nodes must contain at least one node, e.g. nodes: ["ws://127.0.0.1:7101"]. Or set MUSTER_NODES.');
  const secret = options.secret ?? (file ? readSecretFile(file) : undefined);
  if (secret === undefined)
    throw badOptions("secret must be the secret of the cluster's nodes; got undefined. Or set MUSTER_SECRET_FILE.");
  return { ...options, nodes, secret, ...(options.secret === undefined && file && { secretFile: file }) };
}
