// Opens a TCP connection to a node, treating the loopback names (IPv4, IPv6 and `localhost`) as one host.
import { connect, isIP, type OnReadOpts, type Socket } from 'node:net';
import { authority, hostAndPort } from '@muster/base';

/** The names that a machine has for itself. A listener at one of them is reached by all. */
const loopback: readonly string[] = ['127.0.0.1', '::1', 'localhost'];

/**
 * Milliseconds for each address of a name, before the next one is tried. Node's 250 ms are over before a distant node can answer, and
 * whenever this process is busy for so long.
 */
const perAddress = 2_000;

/** The authorities under which a listener at `host` is dialled. */
export function equivalent(host: string, port: number): string[] {
  return (loopback.includes(host) ? loopback : [host]).map((name) => authority(name, port));
}

/** Spares the first `connectTcp` about 15 ms. Node compiles its large pattern for IPv6 addresses at the first use, and again at the second. */
export function prepareTcp(): void {
  for (const name of loopback) isIP(name);
}

/**
 * Connects to `host:port`. A listener on loopback is bound to one address, and `localhost` is the IPv4 or IPv6 address that the
 * resolver returns first. So both are tried, in that order. `address`: the only address to try, instead of those of the host.
 * `onread`: replaces the socket's readable stream.
 */
export function connectTcp(to: string, address?: string, onread?: OnReadOpts): Socket {
  const reading = onread === undefined ? {} : { onread };
  const { host, port } = hostAndPort(to);
  if (address !== undefined) return connect({ host: address, port, ...reading });
  if (!loopback.includes(host)) return connect({ host, port, autoSelectFamilyAttemptTimeout: perAddress, ...reading });
  const addresses = [
    { address: '127.0.0.1', family: 4 },
    { address: '::1', family: 6 },
  ];
  if (host === '::1') addresses.reverse();
  return connect({
    host: 'localhost',
    port,
    ...reading,
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: perAddress,
    lookup: (_host, _options, found) => found(null, addresses),
  });
}
