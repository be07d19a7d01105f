// Finds the object server of this machine by its name, or starts it as a child process.

import { refuseUnknown } from '@muster/base';
import { fork, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { ClusterError, newIdentity } from '@muster/rexi';
import { StoreError } from '../errors.ts';
import { addressOfName } from './names.ts';
import { hear, unlessNobody } from './linked-ports.ts';
import { ofServers, ownSeams, type ServerSettings } from './settings.ts';

/** A running object server, in this or another process. */
export interface StartedServer {
  /** New with each start: keys of another instance are not this server's. */
  readonly instance: string;
  /** The address at which other machines reach it, if any. */
  readonly address: string | undefined;
  /** Bytes of the largest object that it takes. */
  readonly largest: number;
  /** Stops the server. Present only if this call has started it. May be called twice. */
  readonly stop?: () => Promise<void>;
}

/** The one message that a server process sends to its starter. */
export type StartMessage =
  | { readonly is: 'ready' }
  /** Another server has the name. */
  | { readonly is: 'taken' }
  | { readonly is: 'failed'; readonly message: string; readonly detail?: string | undefined };

/**
 * Makes the C library keep this many bytes of freed objects for new ones, instead of returning them at once. Getting them from
 * the kernel again, page by page, takes as long as filling them.
 */
const allocator = {
  MALLOC_MMAP_THRESHOLD_: `${32 * 2 ** 20}`,
  MALLOC_TRIM_THRESHOLD_: `${256 * 2 ** 20}`,
  MALLOC_TOP_PAD_: `${16 * 2 ** 20}`,
};

const main = fileURLToPath(new URL('../bin/muster-objects.js', import.meta.url));

/** Milliseconds that a server may take to start, or to answer. */
const startTimeout = 10_000;

/**
 * Connects to this user's object server with that name on this machine. If there is none, starts it as a separate process that
 * ends with this one. If several callers start it at once, one succeeds and the others find it. It has the settings of the caller
 * that started it.
 * @throws ClusterError `bad_options`, `unauthorized` if it has another secret, `unreachable` if it does not answer.
 */
export async function startObjectServer(settings: ServerSettings): Promise<StartedServer> {
  refuseUnknown(settings, ofServers, 'startObjectServer');
  const found = await findObjectServer(settings);
  if (found) return found;
  // After losing the race for the name, the winner may be a server that was just ending. That is unlikely to repeat.
  for (let attempt = 0; attempt < 3; attempt += 1) {
    const child = await launch(settings);
    const started = await findObjectServer(settings);
    if (started && child) return { ...started, stop: () => stop(child) };
    if (started) return started;
  }
  const { server = 'objects' } = settings;
  throw new ClusterError('unreachable', `The object server "${server}" ends as soon as it has started.`);
}

/** Finds this user's object server with that name on this machine. @throws ClusterError as `startObjectServer` does */
export async function findObjectServer(settings: ServerSettings): Promise<StartedServer | undefined> {
  const { transport, entropy, clock, user, keyring } = ownSeams(settings);
  const address = addressOfName(user, settings.server ?? 'objects');
  const identity = newIdentity('peer', 'objects', entropy);
  const dialled = transport.dial(address, { identity, secret: keyring.first, timeout: startTimeout });
  const link = await dialled.catch((error: unknown) => unlessNobody(address, error));
  return link && hear(link, clock).catch(unlessGone);
}

/**
 * The environment variables for the server's process. Loading extra certificate authorities takes longer than the rest of its
 * start. The server is told which ones to trust, so it needs them only for the store that it spills to.
 */
export function environmentFor({ spill }: Pick<ServerSettings, 'spill'>, all: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS: _, ...env } = all;
  return spill === undefined ? env : all;
}

/** Forks a server, and returns its process once it is ready. Undefined: another server has the name. */
async function launch(settings: ServerSettings): Promise<ChildProcess | undefined> {
  const child = fork(main, ['--owned'], {
    detached: true,
    execArgv: [], // The server must not inherit this process's heap flags.
    // oxlint-disable-next-line no-restricted-globals -- this is the shell that starts the server's process
    env: { ...allocator, ...environmentFor(settings, process.env) },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  try {
    const word = await startMessage(child, settings);
    if (word.is === 'ready') {
      // The server does not keep this process alive, and ends with it.
      child.unref();
      child.channel?.unref();
      return child;
    }
    if (word.is === 'taken') return undefined;
    throw new ClusterError('bad_options', word.message, { detail: word.detail });
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  }
}

function startMessage(child: ChildProcess, settings: ServerSettings): Promise<StartMessage> {
  return new Promise((resolve, reject) => {
    // Under `node --watch`, Node sends messages of its own.
    child.on('message', (word) => Object.hasOwn(Object(word) as object, 'is') && resolve(word as StartMessage));
    child.once('error', reject);
    child.once('exit', (code, signal) => {
      reject(new ClusterError('unreachable', `The object server has ended while it started (${signal ?? code}).`));
    });
    // Without the flag, a server of 0.6 would wait for a signal.
    child.send({ ...settings, isToldToStop: true });
  });
}

function stop(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  child.ref();
  const ended = new Promise<void>((resolve) => child.once('exit', () => resolve()));
  if (child.connected) child.send('stop', () => undefined);
  return ended;
}

/** A server that ends before it answers counts as not found. */
function unlessGone(error: unknown): undefined {
  if (error instanceof StoreError && error.code === 'server_gone') return undefined;
  throw error;
}
