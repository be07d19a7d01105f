// The settings of an object server, and the clock, secrets and transport that are built from them.

import { availableParallelism } from 'node:os';
// oxlint-disable-next-line no-restricted-imports -- here a clock is made
import { nextTick } from 'node:process';
import { orUndefined } from '@muster/base';
import { ownUser } from '@muster/base/files';
import type { PageAddress } from '@muster/metrics/server';
import type { Clock, TlsOptions } from '@muster/rexi';
import { ClusterError, Keyring, systemClock, systemEntropy, wsTransport } from '@muster/rexi';
import type { ConnectorConfig } from '../connector.ts';
import type { ServerSeams } from './object-server.ts';
import type { WhenFull } from './memory-evictor.ts';
import { memoryOfMachine } from './shared-memory.ts';
import { serverLimits } from './wire.ts';

/** The options of an object server as plain data, for starting its process. */
export interface ServerSettings {
  /** Its name, which must be unique among the user's servers on this machine. Default: `objects`. */
  readonly server?: string | undefined;
  /** The secret that its clients need, at least 16 bytes: that of the cluster, or a separate one. */
  readonly secret: string;
  /** The file that `secret` comes from. The server and its clients read it every second, so that the secret can change. */
  readonly secretFile?: string | undefined;
  /**
   * The address for other machines: `wss://host:port` or `ws://host:port`; port 0 selects a free one. Default: only
   * this machine can use it.
   */
  readonly listen?: string | undefined;
  /** The `host:port` that other machines use, if it differs. */
  readonly advertise?: string | undefined;
  /** Certificates for `wss://`, and for copying from other servers. */
  readonly tls?: TlsOptions | undefined;
  /** Whether `ws://` is allowed beyond loopback. Default: false. */
  readonly plaintext?: boolean | undefined;
  /** Maximum size of all objects in memory in bytes, each with an additional 256. Default: 1 GiB. */
  readonly budget?: number | undefined;
  /**
   * What to do with a new object when the memory is full. `refuse` (default): the error `full`. `evict`: removes
   * objects without an owner or lease, the least recently used first. `spill`: moves the least recently used objects to
   * disk.
   */
  readonly whenFull?: WhenFull | undefined;
  /** Where to `spill` objects: the config of a connector, e.g. `{ kind: 'file', name: 'spill', directory }`. */
  readonly spill?: ConnectorConfig | undefined;
  /** Maximum size of an object in bytes. Default: the budget, but at most 1 GiB. */
  readonly largest?: number | undefined;
  /** The HTTP address of `/metrics`. Port 0 selects a free one. Default: none. */
  readonly metrics?: PageAddress | undefined;
}

export const ofServers = [
  ...(['server', 'secret', 'secretFile', 'listen', 'advertise', 'tls', 'plaintext'] as const),
  ...(['budget', 'whenFull', 'spill', 'largest', 'metrics'] as const),
];

const minSecret = 16;

/** The secret as bytes. @throws ClusterError `bad_options` */
function secretOf(secret: string): Uint8Array {
  const bytes = Buffer.from(typeof secret === 'string' ? secret.trim() : '');
  if (bytes.length >= minSecret) return bytes;
  const text = `The secret of an object server must have at least ${minSecret} bytes; got ${bytes.length}. Clients need the same secret.`;
  throw new ClusterError('bad_options', text, { detail: 'secret' });
}

/** The clock, randomness, secrets and transport for connections to object servers. */
export function ownSeams({ tls, secret, secretFile }: ServerSettings): ServerSeams & { readonly keyring: Keyring } {
  // Settings are kept and passed on, so their secret may be outdated.
  const keyring = Keyring.of({ secret, secretFile }, secretOf);
  orUndefined(() => keyring.reload());
  // Calls and answers of one synchronous run are sent together, in `nextTick`. Waiting for another iteration of the
  // event loop would double the time of a single call.
  const clock: Clock = { ...systemClock, soon: (run) => nextTick(run) };
  const seams = { clock, entropy: systemEntropy };
  const transport = wsTransport({ clock: systemClock, entropy: systemEntropy, tls, keyring, limits: serverLimits });
  return { ...seams, transport, keyring, user: ownUser() ?? -1, turns: tickClockOf(), memory: memoryOfMachine };
}

/** The clock for polling for answers. On a single processor, polling would keep the server from answering. */
export function tickClockOf(): Clock | undefined {
  return availableParallelism() > 1 ? systemClock : undefined;
}
