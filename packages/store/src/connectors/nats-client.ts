import { importPeer } from '@muster/backends';
import type * as JetStream from '@nats-io/jetstream';
import type * as Transport from '@nats-io/transport-node';
import type { NatsConnection } from '@nats-io/transport-node';
import { aText, type Rule } from '@muster/base';
import { isListOf } from '../backend/connector-rules.ts';

/** The address and credentials of a NATS server. */
export const natsAddress: Readonly<Record<'servers' | 'user' | 'password' | 'token', Rule>> = {
  servers: { holds: (value) => isListOf(value, aText.holds), is: 'a list of addresses' },
  user: aText,
  password: aText,
  token: aText,
};

export interface NatsPlace {
  readonly servers: readonly string[];
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly token?: string | undefined;
  readonly timeout: number;
}

interface NatsLibraries {
  readonly transport: typeof Transport;
  readonly library: typeof JetStream;
}

/** @throws ClusterError `bad_options` if a package is not installed */
export async function natsLibraries(user: string): Promise<NatsLibraries> {
  return {
    transport: await importPeer(user, '@nats-io/transport-node', () => import('@nats-io/transport-node')),
    library: await importPeer(user, '@nats-io/jetstream', () => import('@nats-io/jetstream')),
  };
}

/** Opens a connection that reconnects automatically. */
export function openNats(
  { connect }: NatsLibraries['transport'],
  { servers, user, password, token, timeout }: NatsPlace,
): Promise<NatsConnection> {
  return connect({
    servers: [...servers],
    timeout,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 250,
    // Otherwise, two refused logins would end the connection permanently, although a starting server may refuse
    // everyone.
    ignoreAuthErrorAbort: true,
    // Otherwise, an error would be created for each request in advance, which takes a quarter of the request's time.
    noAsyncTraces: true,
    ...defined({ user, pass: password, token }),
  });
}

/** A socket or timer that can keep the process alive. */
interface Keeper {
  ref(): unknown;
  unref(): unknown;
}

/**
 * The client has no option for this, so its internals are used. If they change, the process is kept alive, and
 * everything else works.
 */
interface Insides {
  readonly protocol?: {
    readonly transport?: { readonly socket?: Keeper };
    readonly heartbeats?: { readonly timer?: Keeper };
  };
}

/** Sets whether the connection keeps the process alive. */
export function holdNats(connection: NatsConnection, is: boolean): void {
  const { transport, heartbeats } = (connection as unknown as Insides).protocol ?? {};
  for (const keeper of [transport?.socket, heartbeats?.timer]) {
    if (is) keeper?.ref();
    else keeper?.unref();
  }
}

/** Removes undefined fields. */
export function defined(options: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}
