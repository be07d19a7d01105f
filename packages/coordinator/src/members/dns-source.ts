import type { Rules } from '@muster/base';
import { anInteger, aSwitch, badOptions, checkOptions, ClusterError, systemClock } from '@muster/base';
import { promises } from 'node:dns';
import { isIPv6 } from 'node:net';
import type { NodeSource } from './node-source.ts';
import { anInterval, defaultInterval, pollingSource } from './node-source.ts';

/** Options of `nodesFromDns`. */
export interface DnsSourceOptions {
  /** Interval between two queries in ms. Default: 5000. */
  readonly every?: number;
  /** Whether nodes are dialled with TLS (`wss://`). Default: true. */
  readonly secure?: boolean;
  /** The port of all nodes, for names with A or AAAA records. SRV records contain the port. */
  readonly port?: number;
  /** Name servers, e.g. `127.0.0.1:8600`. Default: those of the system. */
  readonly servers?: readonly string[];
}

const rules: Rules<DnsSourceOptions> = {
  every: anInterval,
  secure: aSwitch,
  port: { ...anInteger(1, 65_535), is: 'a port' },
  servers: {
    holds: (value) => Array.isArray(value) && value.length > 0 && value.every((server) => typeof server === 'string'),
    is: 'a list like ["127.0.0.1:8600"]',
  },
};

/** The errors for an unknown name, or a name without such records. */
const noRecords: ReadonlySet<unknown> = new Set(['ENOTFOUND', 'ENODATA']);

/**
 * Reads the list of nodes from DNS: from the SRV records of a name that starts with `_`, otherwise from its A records,
 * or its AAAA records if there are no others.
 *
 *     connect({ nodes: nodesFromDns('_muster._tcp.muster.default.svc.cluster.local'), secret, tls });
 *
 * Names are better than addresses: certificates contain them, and each dial looks up the current address.
 * @throws ClusterError `bad_options`
 */
export function nodesFromDns(name: string, options: DnsSourceOptions = {}): NodeSource {
  checkOptions(options, rules, { of: 'nodesFromDns' });
  if (typeof name !== 'string' || name === '')
    throw badOptions('nodesFromDns needs a name, e.g. "_muster._tcp.example.org".');
  const { every = defaultInterval, secure = true, port, servers } = options;
  const hasPorts = name.startsWith('_');
  if (!hasPorts && port === undefined)
    throw badOptions(
      `${name} has no SRV records, because it does not start with "_"; give the port of the nodes as \`port\`.`,
    );
  const resolver = new promises.Resolver({ timeout: 2_000, tries: 2 });
  if (servers !== undefined) useServers(resolver, servers);
  const look = hasPorts ? () => services(resolver, name) : () => hosts(resolver, name, port ?? 0);
  const scheme = secure ? 'wss' : 'ws';
  const ask = async (): Promise<string[]> => {
    const found = await look().catch((error: unknown) => {
      throw failed(name, error);
    });
    if (found.length === 0) throw failed(name);
    return [...new Set(found)].sort().map((authority) => `${scheme}://${authority}`);
  };
  return pollingSource(ask, every, systemClock);
}

async function services(resolver: promises.Resolver, name: string): Promise<string[]> {
  const records = await noneAsEmpty(resolver.resolveSrv(name));
  // The target ".", which Node gives as an empty name, says that there is no such service (RFC 2782).
  return records
    .filter(({ name: host }) => host !== '' && host !== '.')
    .map(({ name: host, port }) => authority(host, port));
}

/** Uses only one kind, because a node with both would be listed twice. */
async function hosts(resolver: promises.Resolver, name: string, port: number): Promise<string[]> {
  const ipv4 = await noneAsEmpty(resolver.resolve4(name));
  const found = ipv4.length > 0 ? ipv4 : await noneAsEmpty(resolver.resolve6(name));
  return found.map((host) => authority(host, port));
}

function authority(host: string, port: number): string {
  return `${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

async function noneAsEmpty<Found>(records: Promise<Found[]>): Promise<Found[]> {
  try {
    return await records;
  } catch (error) {
    if (noRecords.has((error as { code?: unknown }).code)) return [];
    throw error;
  }
}

function useServers(resolver: promises.Resolver, servers: readonly string[]): void {
  try {
    resolver.setServers(servers);
  } catch (error) {
    throw badOptions(
      `servers must contain addresses of name servers, e.g. "127.0.0.1:8600": ${(error as Error).message}.`,
    );
  }
}

function failed(name: string, cause?: unknown): ClusterError {
  const why = cause === undefined ? 'it has no such records' : (cause as Error).message;
  const text = `DNS has no list of nodes for ${name}: ${why}. Use the full name; search domains are not applied.`;
  return new ClusterError('unreachable', text, { cause });
}
