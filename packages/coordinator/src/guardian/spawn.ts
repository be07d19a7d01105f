// Starts the process in which guardians run.

/* oxlint-disable no-restricted-globals -- this is the shell that owns the guardians' process */
import program from './program.ts';
import { ClusterError, systemClock } from '@muster/base';
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Duplex, Readable, Writable } from 'node:stream';
import type { SpawnGuardian } from './guardian-supervisor.ts';
import type { FromProcess } from './pipe.ts';
import { lineReader, toLine } from './pipe.ts';
import type { ProcessEvents, StartedProcess } from './shared-process.ts';
import { SharedProcess } from './shared-process.ts';

/**
 * Environment variables that would change the guardian's behaviour. Additional certificate authorities are also
 * removed, because reading them would more than double the start time, and the guardian gets its own certificates.
 */
const removedVariables = ['NODE_OPTIONS', 'NODE_V8_COVERAGE', 'NODE_CHANNEL_FD', 'NODE_EXTRA_CA_CERTS'];

/**
 * Set in the guardians' process. A program that is packaged together with Node would otherwise start itself repeatedly.
 */
const markerVariable = 'MUSTER_GUARDIAN';

/**
 * Reads the program from the pipe, because its files may have been bundled, packaged or replaced since this process
 * started. It counts the bytes: the answers take the same pipe, and Windows cannot close one direction alone.
 */
function loaderOf(bytes: number): string {
  const read = `for(let at=0;at<${bytes};)at+=require("node:fs").readSync(3,text,at,${bytes}-at)||process.exit(0)`;
  return `{const text=Buffer.alloc(${bytes});${read};require("node:vm").runInThisContext(text.toString())(require)}`;
}

/** The name in `ps`. */
const title = 'muster/guardian/main.js';

/** Timeout for ending one guardian, in ms. */
const killTimeoutMs = 500;

/** Maximum length of the stored error output. */
const maxErrorOutput = 2_000;

/** Global, because a bundled service loads this module again at each hot reload. */
const shared = globalThis as { [key: symbol]: SharedProcess | undefined };
const sharedKey = Symbol.for('muster.guardians');

/** Starts a guardian in the process that all coordinators share. */
export const spawnGuardian: SpawnGuardian = (events, openWaiting) => sharedProcess().add(events, openWaiting);

/** The process that all coordinators share. It is started if there is none. */
export function sharedProcess(): SharedProcess {
  let process = shared[sharedKey];
  if (process === undefined || process.isOver)
    process = shared[sharedKey] = new SharedProcess({
      start,
      later: (run) => void systemClock.after(killTimeoutMs, run),
    });
  return process;
}

/**
 * Starts the process in its own session. It inherits only its pipes, and does not keep this process alive. If the start
 * fails, e.g. for lack of file descriptors, `exited` gets the reason.
 */
function start({ said, exited }: ProcessEvents): StartedProcess {
  const child = startChild();
  if (child instanceof Error) {
    queueMicrotask(() => exited(notStarted(child)));
    return {
      send: () => undefined,
      give: (_ask, socket) => void socket.destroy(),
      end: () => undefined,
      kill: () => undefined,
    };
  }
  const [input, , errors, channel] = child.stdio as unknown as [Writable, null, Readable, Duplex];
  child.unref();
  child.channel?.unref();
  for (const stream of [input, errors, channel]) {
    (stream as unknown as { unref?: () => void }).unref?.();
    // The exit event reports the end, so pipe errors can be ignored.
    stream.on('error', () => undefined);
  }
  let errorOutput = '';
  errors.setEncoding('utf8').on('data', (text: string) => (errorOutput = (errorOutput + text).slice(-maxErrorOutput)));
  channel.on('data', lineReader<FromProcess>(said));
  channel.write(program);
  const failure = new Promise<Error>((resolve) => child.once('error', resolve));
  // 'close' follows the exit, after all output was read.
  void once(child, 'close').then(
    () => exited(whyEnded(child, errorOutput.trim())),
    () => failure.then((error) => exited(notStarted(error))),
  );
  return {
    send: (line) => void input.write(toLine(line)),
    give: (ask, socket) => {
      stopReading(socket);
      // If the process has ended, so has the connection.
      child.send(ask, socket, () => undefined);
    },
    end: () => void input.end(),
    kill: () => void child.kill('SIGKILL'),
  };
}

/**
 * Stops reading a socket that is being handed over. Both processes have it until the receiver confirms. Node would go
 * on reading meanwhile and drop what arrives, and no public method prevents that.
 */
function stopReading(socket: Socket): void {
  (socket as unknown as { readonly _handle?: { readStop(): void } })._handle?.readStop();
}

/** Some errors are thrown, others arrive as events. Without file descriptors, even the pipes are missing. */
function startChild(): ChildProcess | Error {
  if (process.env[markerVariable] !== undefined)
    return new Error(`${process.execPath} is not a plain Node: it started this program again instead of the guardian`);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !removedVariables.includes(name)));
  try {
    const child = spawn(process.execPath, ['-e', loaderOf(Buffer.byteLength(program)), title], {
      detached: true,
      windowsHide: true,
      stdio: ['pipe', 'ignore', 'pipe', 'pipe', 'ipc'],
      env: { ...env, [markerVariable]: '1' },
      cwd: '/',
    });
    const { stdin } = child as { readonly stdin: Writable | null | undefined };
    if (stdin !== undefined) return child;
    child.on('error', () => undefined);
    return new Error('no pipe could be opened (EMFILE)');
  } catch (error) {
    return error as Error;
  }
}

/** Undefined: it has exited normally, or was killed. */
function whyEnded({ exitCode }: ChildProcess, errorOutput: string): ClusterError | undefined {
  if (exitCode === 0 || exitCode === null) return undefined;
  return new ClusterError(
    'unavailable',
    `The guardian exited with code ${exitCode}: ${errorOutput || 'no error output'}`,
  );
}

function notStarted(cause: Error): ClusterError {
  const text = `The guardian could not be started: ${cause.message}. Check the limits for files and processes (ulimit -n, -u).`;
  return new ClusterError('unavailable', text, { cause });
}
