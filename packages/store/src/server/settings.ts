import { availableParallelism } from 'node:os';
// oxlint-disable-next-line no-restricted-imports -- here a clock is made
import { nextTick } from 'node:process';
import { isLoopback } from '@muster/base';
import { ownUser } from '@muster/base/files';
import { MetricsSnapshot, Registry } from '@muster/metrics';
import type { PageAddress } from '@muster/metrics/server';
import type { Clock, TlsOptions } from '@muster/rexi';
import { authorityOf, ClusterError, systemClock, systemEntropy, wsTransport, type Transport } from '@muster/rexi';
import type { ConnectorConfig } from '../connector.ts';
import { serveObjects, type ObjectServer, type ServerSeams } from './object-server.ts';
import type { WhenFull } from './room.ts';
import { memoryOfMachine } from './shared-memory.ts';
import { openSpill } from './spill-directory.ts';
import { serverLimits } from './wire.ts';

/** The options of an object server as plain data, for starting its process. */
export interface ServerSettings {
  /** Its name, which must be unique among the user's servers on this machine. Default: `objects`. */
  readonly server?: string | undefined;
  /** The secret that its clients need, at least 16 bytes: that of the cluster, or a separate one. */
  readonly secret: string;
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

const leastSecret = 16;

/** The secret as bytes. @throws ClusterError `bad_options` */
export function secretOf(secret: string): Uint8Array {
  const bytes = Buffer.from(typeof secret === 'string' ? secret.trim() : '');
  if (bytes.length >= leastSecret) return bytes;
  const text = `The secret of an object server must have at least ${leastSecret} bytes; got ${bytes.length}. Clients need the same secret.`;
  throw new ClusterError('bad_options', text, { detail: 'secret' });
}

/** The clock, randomness and transport for connections to object servers. */
export function ownSeams(
  tls: TlsOptions | undefined,
): Omit<ServerSeams, 'transport'> & { readonly transport: Transport } {
  // Calls and answers that are made in one run of code leave together, and at once: another turn of the event loop would
  // cost a call that is alone as much as all the rest.
  const clock: Clock = { ...systemClock, soon: (run) => nextTick(run) };
  const seams = { clock, entropy: systemEntropy };
  const transport = wsTransport({ clock: systemClock, entropy: systemEntropy, tls, limits: serverLimits });
  return { ...seams, transport, user: ownUser() ?? -1, turns: turnsOf(), memory: memoryOfMachine };
}

/** The clock for polling for answers. On a single processor, polling would keep the server from answering. */
export function turnsOf(): Clock | undefined {
  return availableParallelism() > 1 ? systemClock : undefined;
}

/**
 * Starts an object server in this process, which ends with it. To start one in its own process, use `startObjectServer`
 * or `muster-objects`.
 * @throws ClusterError `bad_options`, with the detail `EADDRINUSE` if a server with this name exists
 */
export async function objectServer(settings: ServerSettings): Promise<ObjectServer> {
  const { secret, spill: disk, listen, plaintext = false, metrics, ...options } = settings;
  if (listen !== undefined) refusePlaintext(listen, plaintext);
  const spill = disk && (await openSpill(disk));
  try {
    const server = await serveObjects({ ...options, listen, secret: secretOf(secret), spill }, ownSeams(options.tls));
    return metrics === undefined ? server : await withPages(server, metrics);
  } catch (error) {
    await spill?.close();
    throw error;
  }
}

/** Only few servers need what serves HTTP. */
async function withPages(server: ObjectServer, at: PageAddress): Promise<ObjectServer> {
  const { observeProcess, serveMetrics } = await import('@muster/metrics/server');
  const own = new Registry();
  observeProcess(own);
  const read = (): MetricsSnapshot => new MetricsSnapshot([...server.metrics().families, ...own.collect()]);
  try {
    const pages = await serveMetrics(at, read);
    void server.closed.then(() => pages.close());
    return { ...server, metricsUrl: `${pages.address}/metrics` };
  } catch (error) {
    await server.close();
    throw error;
  }
}

function refusePlaintext(listen: string, plaintext: boolean): void {
  if (listen.startsWith('wss:') || plaintext || isLoopback(authorityOf(listen))) return;
  const text = `${listen} can be reached from other machines and is not encrypted. Say wss://, with certificates, or plaintext if the network is trusted.`;
  throw new ClusterError('bad_options', text, { detail: 'listen' });
}
