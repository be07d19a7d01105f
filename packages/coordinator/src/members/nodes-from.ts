import { ClusterError } from '@muster/base';
import { nodesFromDns } from './dns-source.ts';
import { nodesFromFile } from './file-source.ts';
import type { NodeSource } from './node-source.ts';

/**
 * Parses the option `--nodes` of all commands: addresses separated by commas, `file:PATH`, `dns:NAME`, `dns:NAME:PORT`,
 * or `dns://SERVER/NAME` for a specific name server.
 * @throws ClusterError `bad_options`
 */
export function nodesFrom(text: string, { secure = true }: { readonly secure?: boolean } = {}): string[] | NodeSource {
  if (text.startsWith('file:')) return nodesFromFile(text.slice('file:'.length));
  if (!text.startsWith('dns:')) return text.split(',').map((address) => address.trim());
  const [, server, name = '', port] = /^dns:(?:\/\/([^/]+)\/)?([^/:]+)(?::(\d+))?$/.exec(text) ?? [];
  if (name === '') {
    const forms = '"dns:_muster._tcp.example.org", "dns:example.org:7101" or "dns://127.0.0.1:8600/NAME"';
    throw new ClusterError('bad_options', `Invalid DNS name of nodes "${text}"; use e.g. ${forms}.`);
  }
  return nodesFromDns(name, {
    secure,
    ...(server !== undefined && { servers: [server] }),
    ...(port !== undefined && { port: Number(port) }),
  });
}
