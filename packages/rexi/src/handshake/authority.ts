// Parses and normalises the addresses of nodes, so that both sides of a handshake compare the same `host:port`.
import { badOptions } from '@muster/base';

/** The transport of a link: plain, or with TLS. */
export type Scheme = 'ws' | 'wss';

/**
 * `unix:NAME`: a socket of this machine in Linux's abstract namespace. The first process to bind the name owns it until
 * it exits. No file is left behind.
 */
const unix = /^unix:([a-z0-9][a-z0-9.-]{0,95})$/;

/** The name in `unix:NAME`. Undefined for any other address. */
export function unixName(address: string): string | undefined {
  return unix.exec(address)?.[1];
}

/**
 * The `host:port` of a `ws://` or `wss://` address in the form that both sides compare: lower case, with the port. The
 * host of a unix socket is `NAME.unix`.
 * @throws ClusterError `bad_options` for an invalid address.
 */
export function authorityOf(address: string): string {
  const name = unixName(address);
  if (name !== undefined) return `${name}.unix:80`;
  const [, scheme = '', host] = /^(wss?):\/\/([^/]+)\/?$/i.exec(address) ?? [];
  const authority = normalAuthority(host, scheme.toLowerCase() as Scheme);
  if (authority === undefined) {
    throw badOptions(
      `Invalid address ${JSON.stringify(address)}; expected "wss://host:port", "ws://host:port" or "unix:name".`,
    );
  }
  return authority;
}

/** The scheme of an address. */
export function schemeOf(address: string): Scheme {
  return /^wss:/i.test(address) ? 'wss' : 'ws';
}

/** Normalises `host` or `host:port` for comparison. Undefined: it is invalid. */
export function normalAuthority(text: string | undefined, scheme: Scheme = 'ws'): string | undefined {
  if (text === undefined || text.length > 300 || /[/?#@\\\s]/.test(text)) return undefined;
  const address = `${scheme}://${text}`;
  if (!URL.canParse(address)) return undefined;
  const url = new URL(address);
  return `${url.hostname.toLowerCase()}:${url.port || (scheme === 'wss' ? '443' : '80')}`;
}

/**
 * Returns the normalised names as a set.
 * @throws ClusterError `bad_options` for an invalid `host:port`.
 */
export function authoritySet(names: Iterable<string>): Set<string> {
  const set = new Set<string>();
  for (const name of names) set.add(authorityOf(`ws://${name}`));
  return set;
}
