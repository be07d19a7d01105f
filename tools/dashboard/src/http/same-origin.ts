// Protects the dashboard from other web sites: refuses cross-site actions, and hosts that are not its own (DNS
// rebinding).

import { isIPv6 } from 'node:net';
import type { PageRequest, Reply } from './exchange.ts';
import { text } from './exchange.ts';

/**
 * Guards against cross-site requests: returns why a request that changes something is refused. Undefined: it comes from the page
 * itself. Other sites can neither send JSON nor set these headers without the browser's consent. `publicUrl`: the address of the
 * page, where a proxy changes `Host`.
 */
export function foreignReason(request: PageRequest, publicUrl?: string): string | undefined {
  if (!/^application\/json\b/i.test(request.header('content-type') ?? '')) return 'Actions take JSON.';
  const site = request.header('sec-fetch-site');
  if (site !== undefined) return site === 'same-origin' ? undefined : 'Actions are only taken from this page.';
  // Browsers omit that header on plain HTTP beyond loopback.
  const origin = request.header('origin');
  if (origin === undefined) return 'Actions are only taken from a browser on this page: the header Origin is missing.';
  const own = publicUrl === undefined ? request.header('host') : hostOf(publicUrl);
  return own !== undefined && hostOf(origin) === own.toLowerCase()
    ? undefined
    : 'Actions are only taken from this page.';
}

function hostOf(url: string): string | undefined {
  return URL.canParse(url) ? new URL(url).host : undefined;
}

const loopback = new Set(['localhost', '127.0.0.1', '[::1]']);

/**
 * Whether the browser has asked for a host that is ours. Another name is one that somebody has pointed at this machine, so that a page
 * of theirs could read this one.
 */
export function isOwnHost(host: string | undefined, names: readonly string[], publicUrl: string | undefined): boolean {
  const hostname = hostnameOf(host ?? '');
  if (hostname === undefined) return false;
  if (loopback.has(hostname) || (publicUrl !== undefined && new URL(publicUrl).hostname === hostname)) return true;
  return names.some((name) => hostnameOf(name) === hostname);
}

/** A host as browsers write it, without its port. Undefined: it is none. */
export function hostnameOf(host: string): string | undefined {
  const url = `http://${isIPv6(host) ? `[${host}]` : host}`;
  return /^\.|[/@?#*,\\]/.test(host) || !URL.canParse(url) ? undefined : new URL(url).hostname;
}

/** `option`: where the owner of the page can allow the host. */
export function foreignHost(host: string | undefined, option: string): Reply {
  return text(421, `This page does not belong to ${host ?? 'a browser without a host'}; name it with ${option}.`);
}
