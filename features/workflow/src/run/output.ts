/* oxlint-disable no-restricted-globals -- the shell around what a checkpoint and its commands print */
/**
 * Captures what a checkpoint and its child processes print, and writes it to the attempt's log file (the spool) with
 * secrets masked.
 *
 * `Output` diverts stdout and stderr, and fails prompts that would wait for ever on the empty stdin. `followCommands`
 * patches `child_process`, so that children that inherit the output write to a `Pipe`. A thread reads that pipe, also
 * while `execSync` blocks. The functions at the top run in that thread.
 */
import { ChildProcess, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import type * as net from 'node:net';
import { Worker, type MessagePort } from 'node:worker_threads';
import { systemEntropy } from '@muster/base';
import { os } from '@muster/base/os';
import { EngineError } from '../errors.ts';
import { causesOf, shown } from './failure.ts';
import { masked } from './mask.ts';
import type { Spool } from './spool.ts';

interface Splitter {
  add(chunk: string | Uint8Array): void;
  /** Ends a line that has no end yet. Unless `isLast`, it waits if a secret may begin there. */
  flush(isLast: boolean): void;
}

/** Makes lines of output, and never cuts a secret. A thread gets the source of this function, so it must use nothing around it. */
function splitter(forms: readonly string[], take: (lines: readonly string[]) => void): Splitter {
  const decoder = new TextDecoder();
  let open = '';
  const flush = (isLast: boolean): void => {
    const mayGoOn = (form: string): boolean => {
      for (let at = Math.max(0, open.length - form.length + 1); at < open.length; at += 1)
        if (form.startsWith(open.slice(at))) return true;
      return false;
    };
    if (open === '' || (!isLast && forms.some(mayGoOn))) return;
    take([open]);
    open = '';
  };
  const add = (chunk: string | Uint8Array): void => {
    const lines = (typeof chunk === 'string' ? chunk : decoder.decode(chunk, { stream: true })).split('\n');
    lines[0] = open + lines[0];
    open = lines.pop() ?? '';
    if (lines.length > 0) take(lines.map((line) => (line.endsWith('\r') ? line.slice(0, -1) : line)));
    if (open.length > 2 ** 20) flush(open.length > 2 ** 21);
  };
  return { add, flush };
}

interface RelayData<Pipe> {
  readonly pipe: Pipe;
  readonly file: number;
  readonly forms: readonly string[];
  /** The number of the last request to empty the pipe, that of the last answer, whether it is the last, and the lost lines. */
  readonly shared: Int32Array;
}

/** Makes lines of the spool from what commands print. A thread gets the source of this function and the next two, which must use nothing around them. */
function spooler(
  { file, forms, shared }: RelayData<unknown>,
  { writeFileSync }: typeof fs,
  split: typeof splitter,
  mask: typeof masked,
): Splitter {
  return split(forms, (texts) => {
    const line = (text: string): string =>
      `${JSON.stringify({ time: Date.now(), level: 'info', message: mask(text, forms) })}\n`;
    try {
      writeFileSync(file, texts.map(line).join(''));
    } catch {
      Atomics.add(shared, 3, texts.length);
    }
  });
}

/** The thread that copies a pipe of `mkfifo` to the spool. */
function relay({ pipe, shared }: RelayData<number>, lines: Splitter, { readSync }: typeof fs): void {
  const buffer = new Uint8Array(2 ** 20);
  const copy = (): number => {
    try {
      const size = readSync(pipe, buffer);
      lines.add(buffer.subarray(0, size));
      return size;
    } catch {
      return 0; // It is empty.
    }
  };
  for (let idle = 0; ;) {
    const asked = Atomics.load(shared, 0);
    const isLast = Atomics.load(shared, 2) === 1;
    // One read takes all that the pipe holds.
    idle = copy() > 0 ? 0 : idle + 1;
    if (isLast || idle === 100) lines.flush(isLast);
    Atomics.store(shared, 1, asked);
    Atomics.notify(shared, 1);
    if (isLast) return;
    if (idle > 0) Atomics.wait(shared, 0, asked, Math.min(idle, 10));
  }
}

/** Like `relay`, for a Windows pipe, which cannot be read without blocking. Each request comes as a message. */
function servePipe(
  { pipe, shared }: RelayData<string>,
  lines: Splitter,
  { createServer }: typeof net,
  port: MessagePort,
): void {
  const answer = (): void => {
    const asked = Atomics.load(shared, 0);
    if (Atomics.load(shared, 2) === 1) lines.flush(true);
    Atomics.store(shared, 1, asked);
    Atomics.notify(shared, 1);
  };
  const idle = setTimeout(() => lines.flush(false), 1_000);
  const server = createServer((socket) => {
    server.close();
    socket.on('data', (chunk) => (lines.add(chunk), idle.refresh()));
  });
  server.listen(pipe, () => (answer(), port.on('message', answer)));
}

/** Milliseconds that the thread may take for an answer. */
const timeoutMs = 10_000;

/**
 * A named pipe for commands, and a thread that reads it, also during `execSync`. A file would hold secrets, and `> /dev/stderr` would empty
 * it. With a pipe of Node, `execSync` would wait for a daemon that its command has started.
 */
class Pipe {
  /** For commands. */
  readonly input: number;
  /** Undefined: the thread has made the pipe, and is its server. */
  readonly #output: number | undefined;
  readonly #shared: Int32Array = new Int32Array(new SharedArrayBuffer(16));
  readonly #thread: Worker;
  #isBroken: boolean = false;

  /** @throws the system's error */
  constructor(spool: Spool) {
    const data = { file: spool.open(), forms: spool.forms, shared: this.#shared };
    if (os.files.pipes === 'served') {
      const pipe = os.sockets.pathOf(Buffer.from(systemEntropy.bytes(16)).toString('hex'));
      Atomics.store(this.#shared, 0, 1);
      this.#thread = this.#start({ ...data, pipe }, servePipe, "require('node:net'), threads.parentPort");
      try {
        this.#awaitAnswer(1);
        this.input = fs.openSync(pipe, fs.constants.O_WRONLY);
      } catch (error) {
        void this.#thread.terminate();
        throw error;
      }
      return;
    }
    const path = `${spool.path}-pipe`;
    spawnSync('mkfifo', ['-m', '600', path], { stdio: 'ignore' });
    this.#output = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    this.input = fs.openSync(path, fs.constants.O_WRONLY);
    fs.rmSync(path);
    this.#thread = this.#start({ ...data, pipe: this.#output }, relay, 'fs');
  }

  #start(workerData: RelayData<unknown>, main: typeof relay | typeof servePipe, tools: string): Worker {
    const source = `const [threads, fs] = [require('node:worker_threads'), require('node:fs')];
      const lines = (${String(spooler)})(threads.workerData, fs, ${String(splitter)}, ${String(masked)});
      (${String(main)})(threads.workerData, lines, ${tools})`;
    const thread = new Worker(source, { eval: true, workerData, execArgv: [], env: {} });
    return thread.on('error', () => (this.#isBroken = true));
  }

  /** Returns when the spool has what commands have printed so far. False: the thread does not answer. */
  empty(isLast: boolean = false): boolean {
    const shared = this.#shared;
    if (this.#isBroken || Atomics.load(shared, 2) === 1) return false;
    const isServed = this.#output === undefined;
    try {
      // This returns when the thread has read all that is in the pipe.
      if (isServed) fs.fsyncSync(this.input);
    } catch {
      this.#isBroken = true;
    }
    const asked = Atomics.add(shared, 0, 1) + 1;
    if (isLast) Atomics.store(shared, 2, 1);
    if (isServed) this.#thread.postMessage(undefined, []);
    else Atomics.notify(shared, 0);
    this.#awaitAnswer(asked);
    return !this.#isBroken;
  }

  #awaitAnswer(asked: number): void {
    for (let seen; !this.#isBroken && (seen = Atomics.load(this.#shared, 1)) !== asked;)
      this.#isBroken = Atomics.wait(this.#shared, 1, seen, timeoutMs) === 'timed-out';
  }

  /** Resolves with the number of lines that could not be written. */
  async close(): Promise<number> {
    this.empty(true);
    await this.#thread.terminate();
    for (const end of [this.input, this.#output]) if (end !== undefined) fs.closeSync(end);
    return Atomics.load(this.#shared, 3);
  }
}

/** Starts watching, and returns a function that describes the work which has begun since and is unfinished. */
type WatchWork = () => (() => Promise<string>) | undefined;

/** The output of the attempt that runs in this process. */
let current: Output | undefined;
let isFollowing = false;

/** Captures an attempt's stdout and stderr into its spool, and those of its commands if they inherit them. */
export class Output {
  readonly #spool: Spool;
  readonly #streams: readonly Splitter[];
  readonly #restores: (() => void)[] = [];
  readonly #unhides: (() => void)[] = [];
  #pipe: Pipe | undefined;
  #hasTried: boolean = false;
  /** Number of values that are being loaded. Their commands may outlive the attempt, and so its pipe. */
  #loads: number = 0;

  /** Undefined: the process also runs other code, whose output is not that of the attempt. */
  static capture(spool: Spool, watchWork: WatchWork): Output | undefined {
    if (!isExecutor) return undefined;
    if (!isFollowing) followCommands();
    isFollowing = true;
    return (current = new Output(spool, watchWork));
  }

  private constructor(spool: Spool, watchWork: WatchWork) {
    this.#spool = spool;
    process.exitCode = undefined; // That of an earlier job.
    this.#streams = [this.#divert(process.stdout, 'info'), this.#divert(process.stderr, 'warn')];
    this.#listen('exit', () => this.flush(true));
    this.#watchInput(watchWork);
    if (spool.forms.length === 0) return;
    // The node logs errors that nobody catches.
    const events: NodeJS.EventEmitter = process;
    for (const event of ['uncaughtException', 'unhandledRejection']) {
      // The executor has listened before any module of jobs.
      const [own] = events.listeners(event) as ((...said: unknown[]) => void)[];
      if (own === undefined) continue;
      events.off(event, own);
      const hiding = (error: unknown, ...more: unknown[]): void => own(withoutSecrets(error, spool.forms), ...more);
      events.prependListener(event, hiding);
      this.#unhides.push(() => events.off(event, hiding).prependListener(event, own));
    }
  }

  /** The value that the attempt has given `process.exitCode`, as scripts do when they fail. */
  get exitCode(): number {
    return Number(process.exitCode ?? 0);
  }

  /** Number of threads that it has started. */
  get threads(): number {
    return this.#pipe === undefined ? 0 : 1;
  }

  /** Writes what was printed so far, so that the next line follows it. */
  flush(isLast: boolean = false): void {
    for (const stream of this.#streams) stream.flush(isLast);
    this.#pipe?.empty(isLast);
  }

  async end(): Promise<void> {
    current = undefined;
    this.flush(true);
    for (const restore of this.#restores) restore();
    if (this.#pipe !== undefined) this.#spool.lose(await this.#pipe.close());
  }

  /**
   * Stops masking secrets in uncaught errors. It is apart from `end`, since work of the attempt may still fail after
   * that.
   */
  stopHiding(): void {
    for (const unhide of this.#unhides) unhide();
  }

  /** Wraps a loader, so that the commands which it starts keep the output of this process. */
  sparing<Args extends unknown[], T>(load: (...args: Args) => T): (...args: Args) => Promise<Awaited<T>> {
    return async (...args): Promise<Awaited<T>> => {
      this.#loads += 1;
      try {
        return await load(...args);
      } finally {
        this.#loads -= 1;
      }
    };
  }

  /** Where a command writes in the place of this process's output. Undefined: it writes there after all. */
  target(): number | undefined {
    if (this.#loads > 0) return undefined;
    this.flush();
    if (!this.#hasTried) {
      this.#hasTried = true;
      try {
        this.#pipe = new Pipe(this.#spool);
      } catch (error) {
        const maker = os.files.pipes === 'served' ? 'the system' : '`mkfifo`';
        const message = `The output of commands is in that of the node, since ${maker} has made no pipe for it.`;
        this.#spool.write('warn', message, { cause: String(error) });
      }
    }
    return this.#pipe?.empty() === true ? this.#pipe.input : undefined;
  }

  /** Whether the input was read. Its end comes only once in a process, so the next reader would wait for ever. */
  get hasRead(): boolean {
    return process.stdin.readableFlowing !== null || process.stdin.readableEnded;
  }

  /** The input is empty, and a question of `readline` does not end with it. */
  #watchInput(watchWork: WatchWork): void {
    const warn = (event: unknown): void => {
      if (event !== 'data') return;
      process.stdin.off('newListener', warn);
      this.#spool.write('warn', `The checkpoint reads standard input, which is empty. ${noAnswer}`);
      const { Interface, promises } = process.getBuiltinModule('node:readline');
      const begun = watchWork();
      // A timer may end the question, as in a countdown.
      const isStuck = async (): Promise<boolean> => (await begun?.())?.includes('Timeout') !== true && current === this;
      for (const { prototype } of [Interface, promises.Interface])
        this.#restores.push(refuseQuestions(prototype, isStuck));
    };
    process.stdin.on('newListener', warn);
    this.#restores.push(() => process.stdin.off('newListener', warn));
  }

  #listen(event: string, listener: (...said: unknown[]) => void): void {
    const events: NodeJS.EventEmitter = process;
    events.prependListener(event, listener);
    this.#restores.push(() => events.off(event, listener));
  }

  #divert(stream: NodeJS.WriteStream, level: 'info' | 'warn'): Splitter {
    const lines = splitter(this.#spool.forms, (texts) => {
      this.#pipe?.empty();
      for (const text of texts) this.#spool.write(level, text);
    });
    const write = Reflect.get(stream, 'write') as (...said: unknown[]) => boolean;
    stream.write = (chunk: string | Uint8Array, ...more: unknown[]): boolean => {
      // A logger may have kept this function.
      if (current !== this) return (current === undefined ? write : stream.write).call(stream, chunk, ...(more as []));
      const [encoding] = more;
      const isEncoded = typeof chunk === 'string' && typeof encoding === 'string' && Buffer.isEncoding(encoding);
      lines.add(isEncoded ? Buffer.from(chunk, encoding) : chunk);
      const done = more.at(-1);
      if (typeof done === 'function') process.nextTick(done);
      return true;
    };
    this.#restores.push(() => (stream.write = write));
    return lines;
  }
}

export const noAnswer = 'Give the answer in `args` or as a secret, or pause the run before this checkpoint.';

/** Makes a question that would wait for ever an uncaught error, which ends the process. Returns what takes that back. */
function refuseQuestions(prototype: object, isStuck: () => Promise<boolean>): () => void {
  const question = Reflect.get(prototype, 'question') as (...said: unknown[]) => unknown;
  const apply = (_: unknown, asker: NodeJS.EventEmitter, said: [unknown, { signal?: unknown }?]): unknown => {
    const error = new EngineError('failed', { detail: 'it has asked a question, and has no terminal', todo: noAnswer });
    if (Reflect.get(asker, 'input') === process.stdin && said[1]?.signal === undefined)
      process.nextTick(async () => {
        // One listener is Node's own. A program with another knows that the input may end.
        if (asker.listenerCount('close') === 1 && (await isStuck())) throw error;
      });
    return question.apply(asker, said);
  };
  Reflect.set(prototype, 'question', new Proxy(question, { apply }));
  return () => Reflect.set(prototype, 'question', question);
}

/** An error stays the same object. */
function withoutSecrets(thrown: unknown, forms: readonly string[]): unknown {
  for (const error of [thrown, ...causesOf(thrown)])
    if (error instanceof Error)
      for (const name of ['message', 'stack'] as const)
        Reflect.set(error, name, masked(shown(error[name] ?? ''), forms));
  const text = masked(shown(thrown), forms);
  return thrown instanceof Error || text === shown(thrown) ? thrown : text;
}

/** An executor runs one checkpoint at a time, and nothing else. The programs of jobs inherit its variable, but not its module. */
const isExecutor: boolean =
  process.env['MUSTER_EXECUTOR'] !== undefined && /executor[/\\]main\.[jt]s$/.test(process.argv[1] ?? '');

interface Starter {
  spawn: (this: unknown, options: { stdio?: unknown }) => unknown;
}

/** All functions of `node:child_process` end in one of two methods, whenever a module has imported them. */
function followCommands(): void {
  follow(ChildProcess.prototype as unknown as Starter, (fd) => fd);
  try {
    follow((process as unknown as { binding(name: string): Starter }).binding('spawn_sync'), (fd) => ({
      type: 'fd',
      fd,
    }));
  } catch {
    // Node's permissions forbid it. The output of these commands stays in that of the node.
  }
}

function follow(starter: Starter, entryOf: (fd: number) => unknown): void {
  const { spawn } = starter;
  starter.spawn = function (options) {
    const stdio: unknown = options.stdio === 'inherit' ? [0, 1, 2] : options.stdio;
    const fd = Array.isArray(stdio) && stdio.some(isInherited) ? current?.target() : undefined;
    if (fd === undefined) return spawn.call(this, options);
    options.stdio = (stdio as unknown[]).map((entry, at) => (isInherited(entry, at) ? entryOf(fd) : entry));
    return spawn.call(this, options);
  };
}

/** Whether an entry of `stdio` names the output or the error stream of this process. */
function isInherited(entry: unknown, at: number): boolean {
  const fd = entry === 'inherit' ? at : ((entry as { readonly fd?: unknown } | undefined)?.fd ?? entry);
  return at > 0 && (fd === 1 || fd === 2);
}
