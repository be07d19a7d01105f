// The `server` connector: stores objects in this machine's object server, and starts that server if necessary.

import { anObject, aSecret, aSwitch, aText, oneOf, type Rules } from '@muster/base';
import type { ConnectorSeams } from '../backend/backend-connector.ts';
import { checkConnector, someBytes, someTime } from '../backend/connector-rules.ts';
import { linkedPorts } from '../server/linked-ports.ts';
import { policies } from '../server/memory-evictor.ts';
import { ServerConnector } from '../server/server-connector.ts';
import { ownSeams, tickClockOf, type ServerSettings } from '../server/settings.ts';
import { findObjectServer, startObjectServer } from '../server/start.ts';

/** Options of `serverConnector`. */
export interface ServerConnectorSettings extends ServerSettings, ConnectorSeams {
  /** Its name in errors. Default: `server`. */
  readonly name?: string;
  /** Default timeout for calls in ms. Default: 30 s without an answer of the server. */
  readonly timeout?: number | undefined;
}

/** The first user starts the server for all others, so typos must not be ignored. */
const rules: Rules<Omit<ServerConnectorSettings, 'name' | keyof ConnectorSeams>> = {
  server: aText,
  secret: aSecret,
  secretFile: aText,
  timeout: someTime,
  listen: aText,
  advertise: aText,
  tls: anObject,
  plaintext: aSwitch,
  budget: someBytes,
  largest: someBytes,
  whenFull: oneOf(...policies),
  spill: anObject,
  metrics: anObject,
};

/**
 * Stores bytes in the object server of this machine. If there is none, it starts one: a separate process that is shared
 * by all users of its name, and that ends with the process that started it. Later objects go to the next server. Keys
 * are valid on all machines that can reach the server. Closing the connector does not stop the server.
 * @throws ClusterError `bad_options`, `unauthorized` or `unreachable`, like `startObjectServer`
 */
export async function serverConnector(settings: ServerConnectorSettings): Promise<ServerConnector> {
  checkConnector('server', settings, rules, ['secret']);
  // A config also has its `kind`, which is no setting of the server.
  const given: ServerConnectorSettings & { readonly kind?: string } = settings;
  const { kind: _, name = 'server', timeout, clock, entropy, report, ...server } = given;
  const home = await startObjectServer(server);
  const own = ownSeams(server);
  const { largest } = home;
  return new ServerConnector({
    clock,
    entropy,
    report,
    timeout,
    largest,
    config: { ...server, kind: 'server', name, ...(timeout === undefined ? {} : { timeout }) },
    ports: linkedPorts({
      ...own,
      secret: own.keyring.first,
      closed: own.keyring.follow(),
      home,
      // If another process started the server, that one must restart it with its settings.
      next: () => (home.stop ? startObjectServer(server) : findObjectServer(server)),
      largest,
      turns: tickClockOf(),
    }),
  });
}

export { objectServer } from './serve.ts';
export type { ServerSettings } from '../server/settings.ts';
export { startObjectServer } from '../server/start.ts';
export type { StartedServer } from '../server/start.ts';
export type { ObjectServer } from '../server/object-server.ts';
