// Parses, formats and classifies network addresses of the form `host:port`.

/** Splits an authority into host and port. IPv6 hosts lose their brackets. */
export function hostAndPort(authority: string): { host: string; port: number } {
  const colon = authority.lastIndexOf(':');
  const host = authority.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
  return { host, port: Number(authority.slice(colon + 1)) };
}

/** Whether the address belongs to this machine. */
export function isLoopback(authority: string): boolean {
  const { host } = hostAndPort(authority);
  return host.endsWith('.unix') || host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host);
}

/** Joins host and port as `host:port`. IPv6 hosts get brackets. */
export function authority(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`.toLowerCase();
}
