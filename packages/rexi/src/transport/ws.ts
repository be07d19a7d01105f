// The production `Transport`, over WebSockets and unix sockets. It loads the code for dialling, listening and TLS on
// first use.
import { ClusterError } from '@muster/base';
import { withRequire } from '@muster/base/files';
import { unixName } from '../handshake/authority.ts';
import type { Keyring } from '../handshake/keyring.ts';
import type { Clock, Credential, Entropy, Role, Transport } from '../seams.ts';
import type { OpenWaiting } from '../reverse-dial/accept-nodes.ts';
import { prepareTcp } from './connect-tcp.ts';
import { AddressCache } from './open-tcp.ts';
import type { TlsOptions, TlsSource } from './tls-source.ts';
import type { WsTools } from './ws-dial.ts';
import { wsDefaults, type WsLimits } from './ws-limits.ts';

export interface WsOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** Every limit has a default; see `WsLimits`. */
  readonly limits?: Partial<WsLimits>;
  /** Certificates for `wss://`. With them, `ws://` can only be dialled on loopback. */
  readonly tls?: TlsOptions | undefined;
  /** Replaces the `secret` of each dial and listener. Links end when they no longer fit it. @internal */
  readonly keyring?: Keyring<Credential> | undefined;
  /** Opens connections to nodes that dial this process: see `acceptNodes`. Default: none can be dialled. */
  readonly openWaiting?: OpenWaiting | undefined;
}

/**
 * Links over WebSockets with one message per frame, authenticated during the upgrade. Addresses are `wss://host:port`,
 * `ws://host:port` without TLS, or `unix:name` on this machine. TLS must end in this process, because the handshake
 * proves the connection itself. So a proxy has to forward it unchanged.
 */
export function wsTransport({ clock, entropy, limits, tls, ...rest }: WsOptions): Transport {
  const addressCache = new AddressCache();
  const tools = { ...rest, clock, entropy, limits: { ...wsDefaults, ...limits }, tls: lazily(tls), addressCache };
  // Loaded with the first link, because executors use this package only for values.
  const dial: Transport['dial'] = async (address, options) => {
    const name = unixName(address);
    if (name === undefined) return (await connectionCode(import('./ws-dial.ts'))).wsDial(address, options, tools);
    return (await connectionCode(import('./unix-dial.ts'))).unixDial(address, name, options, tools);
  };
  return {
    dial: (address, options) =>
      rest.keyring?.attempt((secret) => dial(address, { ...options, secret })) ?? dial(address, options),
    listen: async (address, options) => (await withRequire(import('./ws-listen.ts'))).wsListen(address, options, tools),
  };
}

/** Loads the code for dialling now. Another build may be installed later, whose files do not match this process. */
export async function loadDialling(): Promise<void> {
  await Promise.all([import('./ws-dial.ts'), import('./unix-dial.ts')]);
}

/**
 * Preloads the code for dialling or listening, while a process waits for something else. If that fails, the transport
 * says so when it is used.
 */
export function prepareTransport(verb: 'dial' | 'listen'): void {
  (verb === 'dial' ? import('./ws-dial.ts').then(prepareTcp) : import('./ws-listen.ts')).catch(() => undefined);
}

/** All links of a transport share one source of certificates. It is created with the first one. */
function lazily(options: TlsOptions | undefined): WsTools['tls'] {
  if (options === undefined) return undefined;
  let source: TlsSource | undefined;
  const create = ({ TlsSource: Source }: { TlsSource: typeof TlsSource }): TlsSource =>
    (source ??= new Source(options));
  return async () => source ?? create(await connectionCode(import('./tls-source.ts')));
}

/**
 * Waits for a module that is loaded with the first connection.
 * @throws ClusterError `unreachable`, so that a dial is repeated: the files may only be away for an installation.
 */
export async function connectionCode<T>(module: Promise<T>): Promise<T> {
  try {
    return await withRequire(module);
  } catch (cause) {
    if (cause instanceof ClusterError) throw cause;
    const text = `Muster's code for connections cannot be loaded (${String(cause)}). If that lasts, restart this process.`;
    throw new ClusterError('unreachable', text, { cause });
  }
}

/**
 * Checks whether this node can use the certificates in this role.
 * @throws ClusterError `bad_options` with advice, and `tlsCa`, `tlsCert`, `tlsKey` or `tlsPin` as its detail.
 */
export async function checkTls(options: TlsOptions, who: { readonly id: string; readonly role: Role }): Promise<void> {
  const { TlsSource: Source } = await import('./tls-source.ts');
  await new Source(options).read(who);
}
