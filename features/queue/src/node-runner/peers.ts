// Decides which nodes a queue runner connects to, and whether it has heard from enough of them to start.
import type { ConnectOptions, NodeInfo } from '@muster/coordinator';
import { nodesFrom } from '@muster/coordinator';
import type { RunnerSetup } from '@muster/rexi';

const loopback: ReadonlySet<string> = new Set(['localhost', '127.0.0.1', '[::1]']);

/** Normalizes an address, so that all its spellings are equal. */
function normalizeAddress(address: string): string {
  const { hostname, port } = new URL(address.replace(/^(?:wss?:\/\/)?/i, 'muster://'));
  return `${loopback.has(hostname.toLowerCase()) ? 'localhost' : hostname.toLowerCase()}:${port}`;
}

/**
 * The nodes to which a runner connects. Its own node is added to a fixed list, at the address where it listens, or at
 * those in its certificate. A node answers only to that address and to the names that it advertises, so it cannot be
 * listed under any other.
 */
export function nodesOf(
  peers: string | readonly string[],
  { address, advertise, certified = [], tls }: Pick<RunnerSetup, 'address' | 'advertise' | 'certified' | 'tls'>,
): ConnectOptions['nodes'] {
  const listed = typeof peers === 'string' ? nodesFrom(peers, { secure: tls !== undefined }) : peers;
  if (Symbol.asyncIterator in listed) return listed;
  const own = new Set([address, ...advertise].map(normalizeAddress));
  const others = new Map(
    listed.map((peer) => [normalizeAddress(peer), peer] as const).filter(([place]) => !own.has(place)),
  );
  // Other nodes reach it by its name in the list. Another name may be that of a gateway.
  const asListed = certified.find((name) => listed.some((peer) => normalizeAddress(peer) === normalizeAddress(name)));
  const names = new Map(certified.map((name) => [normalizeAddress(name), name]));
  return [asListed ?? (names.size > 0 ? [...names.values()] : address), ...others.values()];
}

/**
 * Why the runner may not use a queue yet. Undefined: it may. If it knew only a part of the cluster, it could create a
 * second queue of the same name. A source that does not list the node itself is out of date.
 */
export function doubtOf(node: string, nodes: readonly NodeInfo[]): string | undefined {
  const unheard = nodes.find(isUnheard);
  if (unheard !== undefined) return `The peer ${unheard.address} has not answered yet.`;
  if (nodes.some(({ id, state }) => id === node && state === 'up')) return undefined;
  const troubles = nodes.flatMap(({ trouble }) => trouble?.message ?? []).slice(0, 3);
  return [`This node is not among the peers that answer; list it under a name that it advertises.`, ...troubles].join(
    ' ',
  );
}

/** Whether the node has neither answered nor failed yet. */
export function isUnheard({ state, trouble }: NodeInfo): boolean {
  return trouble === undefined && (state === 'dialling' || state === 'opening');
}
