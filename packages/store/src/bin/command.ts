// The command `muster-objects`: runs an object server, either standalone or as the child of `startObjectServer`.

import { setFlagsFromString } from 'node:v8';
import { ClusterError, messageOf, systemClock } from '@muster/base';
import { readSecretFile } from '@muster/base/files';
import { ownBuild } from '@muster/rexi';
import type { ObjectServer } from '../server/object-server.ts';
import { objectServer } from '../connectors/serve.ts';
import type { ServerSettings } from '../server/settings.ts';
import type { StartMessage } from '../server/start.ts';
import { readOptions, usage } from './options.ts';

/**
 * A server's data lies outside its small heap. By default, every few megabytes of it would start a garbage collection in steps, which
 * takes a third of the server's time. The flag is set here, so that it applies however the server is started.
 */
setFlagsFromString('--no-incremental-marking');

/** Sets the handler of SIGTERM and SIGINT. */
type OnSignal = (end: () => void) => void;

/** Runs the command `muster-objects` with the given arguments. */
export async function run(onSignal: OnSignal): Promise<void> {
  try {
    await runCommand(onSignal);
  } catch (error) {
    const isUsage = error instanceof ClusterError && error.code === 'bad_options';
    console.error(`muster-objects: ${messageOf(error)}`);
    process.exit(isUsage ? 2 : 1);
  }
}

async function runCommand(onSignal: OnSignal): Promise<void> {
  const { only, secret, ...settings } = readOptions(process.argv.slice(2));
  if (only === 'help') return console.log(usage(process.stdout.columns));
  if (only === 'version') return console.log(ownBuild.version);
  if (only === 'owned') return serveOwner(onSignal);
  const server = await objectServer({ ...settings, secret: readSecretFile(secret), secretFile: secret });
  // A signal that came while modules were loaded may only be delivered in the next tick.
  await new Promise<void>((resolve) => systemClock.soon(resolve));
  onSignal(() => void server.close());
  exitAfter(server);
  const { server: name = 'objects' } = settings;
  const { address, instance, metricsUrl } = server;
  const places = [address && ` at ${address}`, metricsUrl && `, its metrics at ${metricsUrl},`];
  console.log(`${name} is ready${places.filter(Boolean).join('')} (${instance})`);
}

/** Started by another process: settings come over the channel, and the server ends with its owner. */
async function serveOwner(onSignal: OnSignal): Promise<void> {
  let orphaned = (): void => process.exit(0);
  process.on('disconnect', () => orphaned());
  // `isToldToStop` is meant for servers of release 0.6, and is ignored here.
  const { isToldToStop: _, ...settings } = await new Promise<ServerSettings & { isToldToStop?: true }>((resolve) => {
    process.once('message', (message) => resolve(message as ServerSettings));
  });
  // Process managers also send their signals to this process, but its owner may still need the objects.
  onSignal(() => undefined);
  process.on('SIGUSR2', () => undefined);
  try {
    const server = await objectServer(settings);
    orphaned = () => server.orphaned();
    process.on('message', () => void server.close());
    exitAfter(server);
    say({ is: 'ready' });
  } catch (error) {
    say(refusal(error), () => process.exit(0));
  }
}

function refusal(error: unknown): StartMessage {
  const { message, detail } = error instanceof ClusterError ? error : { message: String(error), detail: undefined };
  return detail === 'EADDRINUSE' && message.includes('unix:') ? { is: 'taken' } : { is: 'failed', message, detail };
}

function say(word: StartMessage, said: () => void = () => {}): void {
  process.send?.(word, said);
}

function exitAfter(server: ObjectServer): void {
  void server.closed.then(() => process.exit(0));
}
