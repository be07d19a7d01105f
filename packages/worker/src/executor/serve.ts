// The main module of an executor process. It connects the socket to the agent with `Backlog`, `Runtime`,
// `LeftoverCheck` and `Exit`.
// `serve` reads the agent's messages. The first, `init`, makes `load` import the jobs module and create the runtime.
// The rest of the file handles backpressure, uncaught errors and the death of the agent.

import { Socket } from 'node:net';
import { onOtherBuild, readMemory } from '@muster/base';
import type { Reader } from '@muster/rexi';
import { largeMemory, onJobWaits, replaceBallast, spoil, systemClock } from '@muster/rexi';
import { resolved } from '../imprint/imprint.ts';
import { importJobs, loadAsBefore, releaseNameOf } from '../imprint/load.ts';
import type { TakeOptions } from '../imprint/take.ts';
import { enterRelease, releaseFolderOf } from '../imprint/release-folder.ts';
import type { LoadedJob, LoadModule } from '../job/load.ts';
import { outsideWaits } from './tasks/outside-waits.ts';
import { trackMicrotasks, asNoJob, currentHolder, outside, stopTracking } from './job-contexts.ts';
import { addon } from '../native/load-addon.ts';
import { flushTime } from '../contract/flush-time.ts';
import { Backlog } from './backlog.ts';
import { collectYoung } from './collect-young.ts';
import { DirectSink } from './direct-sink.ts';
import { Exit } from './exit.ts';
import { described } from './tasks/failure.ts';
import { Inbox, maxFrameBytes } from '../wire/inbox.ts';
import { startLazyValues } from './lazy-values.ts';
import { Outbox } from '../wire/outbox.ts';
import { keepCompiled } from './compile-cache.ts';
import { LeftoverCheck } from './leftovers/leftover-check.ts';
import { countLines } from './count-lines.ts';
import { recycleCheck } from './wear.ts';
import { warmUp } from './warm-up.ts';
import { Runtime } from './runtime.ts';
import { ProcessState } from './leftovers/process-state.ts';
import { withPosition } from './syntax.ts';
import { addHint } from './tasks/hints.ts';
import type { Directories } from './working-directory.ts';
import { refuseDataDir, useDirectories } from './working-directory.ts';
import { TickScheduler } from './tick-scheduler.ts';
import { processes } from '../reaper/processes.ts';
import type { Watchdog } from '../watchdog/watchdog.ts';
import { ownTree } from '../watchdog/watchdog.ts';
import type { FromExecutor, Init, Loaded, RunMessage, Warning } from '../wire/messages.ts';
import { isTooOld, announced } from '../wire/messages.ts';
import { codecsFor, valueTypes } from '../wire/message-codec.ts';
import { BlockingRequests } from './blocking-requests.ts';

/** Maximum number of unsent bytes before streams are paused. */
const maxUnsentBytes = 1024 * 1024;

/** Enough for all unsent batches, two in each. New memory for them would cause full garbage collections. */
const maxUnusedSlabs = 12;

/** The exit code after an uncaught error that cannot be assigned to one job. */
const unattributable = 70;

/** The pipe for requests that block the main thread. */
const requestPipe = 5;
/** The socket for everything else. */
const agentPipe = 3;
/** A stream would allocate 64 KiB for each read. */
const memory = readMemory(262_144);
let receive: ((chunk: Buffer) => void) | undefined;
const onread = { buffer: memory, callback: read };
const options = { fd: agentPipe, readable: true, writable: true, onread };
const socket = new Socket(options).pause();
const tick = new TickScheduler(systemClock);
const outbox = new Outbox(
  processes.writesDirectly ? new DirectSink(socket, agentPipe) : socket,
  tick.flush,
  maxUnusedSlabs,
);
const tree = ownTree();
const leftovers = new LeftoverCheck({
  clock: systemClock,
  tick,
  isWriting: () => socket.writableLength > 0,
  processState: new ProcessState(addon.hasEnvironmentChanged),
  tenants: () => runtime,
  descendants: (view) => view.membersOf(tree),
  detached: (pid, hasEnded) => processes.detached(tree, pid, hasEnded),
  found: (why) => runtime?.spoil(why),
  stray: (runs) => (send({ type: 'stray', runs }), outbox.flush()),
  unfinished: (exists) => send({ type: 'unfinished', exists }),
});
const backlog = new Backlog({
  clock: systemClock,
  tick,
  // The tick that begins a task may have the async context of the job before it.
  handle: (message) => {
    if (message.type !== 'run') runtime?.handle(message);
    else if (message.ahead === true) outside(() => run(message));
    else run(message);
  },
  send,
  isWriting,
  cpuMs: processes.meter(tree).times?.() === undefined ? cpuMs : undefined,
});
const exit = new Exit({
  clock: systemClock,
  kill: () => processes.killOwn(tree),
  warn: (text) => (send({ type: 'warning', text, once: '' }), outbox.flush()),
  exiting,
});
trackMicrotasks();
replaceBallast(collectYoung);
let runtime: Runtime | undefined;
/** Callbacks that wait for the socket to drain. */
let waiting: (() => void)[] = [];
/** The agent reports its capabilities in its first message. */
let codecs = codecsFor();

function read(size: number): boolean {
  const chunk = memory.subarray(0, size);
  receive?.(chunk);
  spoil(chunk);
  return true;
}

/** The runtime decodes the arguments at once. It keeps the shard, which is in the same memory. */
function run(message: RunMessage): void {
  const { args, shard } = message;
  if (!largeMemory.has(args)) return runtime?.handle(message);
  runtime?.handle({ ...message, shard: Buffer.from(shard) });
  largeMemory.release(args);
}

function send(message: FromExecutor): void {
  codecs.fromExecutor.write(outbox, message);
  if (message.type === 'rows') largeMemory.release(message.batch);
  else if (message.type === 'reply' || message.type === 'last' || message.type === 'answered')
    largeMemory.release(message.value);
}

function exiting(): void {
  leftovers.losses.forEach(warn);
  runtime?.exiting();
}

function warn(warning: Warning | undefined): void {
  if (warning !== undefined) send(warning);
}

function congested(again: () => void): boolean {
  if (socket.writableLength < maxUnsentBytes) return false;
  waiting.push(again);
  return true;
}

function isWriting(again: () => void): boolean {
  if (socket.writableLength === 0) return false;
  socket.write('', again);
  return true;
}

function drained(): void {
  const callbacks = waiting;
  waiting = [];
  for (const again of callbacks) again();
}

/**
 * Ignores errors of the output streams, because their reader may have ended. Counts printed lines, because jobs may
 * have a limit.
 */
function watchOutput(): void {
  // The first use of a stream opens it, which would look like a leftover of a job.
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', () => undefined);
    const write = stream.write.bind(stream) as (...said: unknown[]) => boolean;
    stream.write = (...said: unknown[]): boolean => {
      runtime?.printed(countLines(said[0]));
      return write(...said);
    };
  }
}

/** Sends a last message and exits. */
function giveUp(message: FromExecutor, code: number): void {
  send(message);
  outbox.flush();
  process.exit(code);
}

async function load(init: Init, watching: Promise<void>, loadModule: LoadModule, workIn?: string): Promise<void> {
  const { jobs, node, dataDir, imprint, anew, keepsLeftovers } = init;
  try {
    if (isTooOld(init.understands))
      throw new Error(
        'The running node is older than 0.6, and cannot use the Muster that is installed now. Restart the node.',
      );
    // The watchdog must run before user code, which may block this thread.
    await watching;
    watchOutput();
    leftovers.follow([socket, process.stdout, process.stderr]);
    // Without symbolic links, so that the loaded module stays the same when a link changes.
    const entry = anew ? resolved(jobs) : jobs;
    const folder = anew ? releaseFolderOf(jobs, workIn) : undefined;
    enterRelease(folder);
    // For `Cluster.local` and `startNode`, which refuse a module that starts itself.
    Object.defineProperty(globalThis, Symbol.for('muster.moduleOutsideJobs'), {
      get: () => ((currentHolder() ?? runtime?.running) === undefined ? entry : undefined),
    });
    let release = anew ? releaseNameOf(entry) : undefined;
    const loaded = asNoJob(() => (anew ? importJobs(entry) : loadAsBefore(jobs, imprint, (its) => (release = its))));
    const table = await loadModule(await loaded, async () => {
      // Loaded only when needed.
      const { loadedFiles } = await import('../imprint/loaded-files.ts');
      return loadedFiles(entry, imprint, performance.timeOrigin);
    });
    stopTracking();
    const isOfJob = (): boolean => (currentHolder() ?? runtime?.untracked) !== undefined;
    (process as NodeJS.EventEmitter).emit('muster:loaded', isOfJob); // See port-guard.ts.
    const kept = anew ? await keep({ dir: imprint, entry, named: release, folder }) : { release, unkept: '' };
    const waits = [...table.values()].some(({ refs, isolation }) => refs === 'lazy' && isolation === 'exclusive');
    let blocking: BlockingRequests | undefined;
    const lazies = waits ? startLazyValues(systemClock, requestPipe, codecs) : undefined;
    keepCompiled();
    leftovers.setBaseline();
    await warmUp({ node, dataDir, clock: systemClock, tick, quiet: leftovers }, loadModule);
    runtime = new Runtime({
      node,
      dataDir,
      clock: systemClock,
      tick,
      jobs: table,
      quiet: leftovers,
      keepsLeftovers,
      wears: recycleCheck(init),
      lazyValues: lazies,
      tell: (...request) => void (blocking ??= new BlockingRequests(requestPipe, codecs)).ask(...request),
      cpuMs,
      send: (message) => backlog.send(message),
      flush: () => outbox.flush(),
      takesEarlyNotices: () => socket.writableLength === 0 && codecs.understands('early-notices'),
      congested,
    });
    onJobWaits(outsideWaits(runtime, () => runtime?.running));
    send({ type: 'loaded', jobs: JSON.stringify([...table.values()].map(entryOf)), ...kept, understands: announced });
    exit.whenAwaited(() => send({ type: 'awaits-exit' }));
  } catch (error) {
    giveUp(brokenMessage(await withPosition(error, jobs)), 1);
  }
}

/** Copies the loaded files for later executors. */
async function keep(options: Omit<TakeOptions, 'since'>): Promise<Pick<Loaded, 'release' | 'unkept'>> {
  try {
    // Loaded only when needed: one of many executors does this.
    const { takeImprint } = await import('../imprint/take.ts');
    return { release: await takeImprint({ ...options, since: performance.timeOrigin }), unkept: '' };
  } catch (error) {
    return { release: options.named, unkept: described(error).message };
  }
}

/** Under `muster dev --inspect`, an actor may wait at a breakpoint while it starts. */
const patience = Symbol.for('muster.debugged') in globalThis && { startMs: 86_400_000 };

function entryOf(job: LoadedJob): object {
  const { name, stream, isolation, lane, limits, idempotent, resumable, ranged, writes, isFinite, spreads } = job;
  const actor = job.actor && { ...job.actor, rules: { ...job.actor.rules, ...patience } };
  const sharing = { isolation, spreads, neverShares: job.neverShares };
  return { name, stream, lane, limits, actor, idempotent, resumable, ranged, writes, isFinite, ...sharing };
}

/** The stack frame of a module that is being loaded, which is outside any function. A source map makes a path of its URL. */
const loadingFrame = /^ +at (?:<anonymous> \()?((?:file:|(?!.*node_modules)(?:\/|[A-Z]:\\)).+:\d+):\d+\)?$/m;

/** Adds the line that threw to the message, because a reload shows only the message. */
function brokenMessage(error: unknown): FromExecutor {
  addHint(error);
  const { message, stack } = described(error);
  const [, where] = loadingFrame.exec(stack) ?? [];
  const placed = where === undefined ? message : `${message} (${where})`;
  return { type: 'broken', message: placed, stack };
}

function uncaught(error: unknown, origin?: unknown): void {
  if (runtime === undefined) return giveUp(brokenMessage(error), 1);
  if (exit.hasBegun) return exit.failed(error);
  // The text after the colon is for the node's log. It may concern another job than those that end with the executor.
  const why = `an error that nobody caught: ${described(error).message}`;
  if (runtime.blame(error, origin === 'uncaughtException')) runtime.spoil(why);
  else giveUp({ type: 'fit', verdict: 'spoiled', why }, unattributable);
}

function flush(hooksMs: number | undefined): void {
  exit.flushSpans();
  if (hooksMs !== undefined) exit.flushBeside(runtime?.called ?? [], hooksMs, () => runtime?.spoil(''));
}

/** Aborts all jobs after the agent has died with its service. The watchdog kills those that take too long. */
function endJobs(jobs: Runtime, graceMs: number): void {
  if (exit.hasBegun) return;
  backlog.handle({ type: 'hold' });
  const ms = flushTime(graceMs);
  outside(() => systemClock.after(graceMs - ms, () => flush(ms)));
  void exit.run(graceMs, jobs.abortAll('down'));
}

/**
 * Handles the agent's messages from now on. The process ends with its agent. If the main thread is blocked, the
 * watchdog ends it.
 */
export function serve(
  { watching, killProcess, setGrace }: Watchdog,
  directories: Directories,
  loadModule: LoadModule,
): void {
  useDirectories(directories);
  let graceMs = 0;
  const orphaned = (): void => (graceMs === 0 || runtime === undefined ? killProcess() : endJobs(runtime, graceMs));
  const handle = (type: number, fields: Reader): void => {
    const message = codecs.toExecutor.read(type, fields);
    if (message.type === 'exit') return void exit.run(message.ms);
    if (message.type === 'flush') return flush(message.hooksMs);
    if (message.type !== 'init') return backlog.handle(message);
    setGrace((graceMs = message.graceMs ?? 0));
    refuseDataDir(message.dataDirRefusal);
    codecs = codecsFor(message.understands);
    void load(message, watching, loadModule, directories.workIn);
  };
  const inbox = new Inbox(maxFrameBytes, handle, { owned: valueTypes.toExecutor });
  process.on('uncaughtException', uncaught);
  process.on('unhandledRejection', uncaught);
  process.on('exit', exiting);
  onOtherBuild(() => runtime?.spoil('another build of Muster was installed'));
  socket.on('drain', drained);
  socket.on('end', orphaned).on('close', orphaned).on('error', orphaned);
  receive = (chunk) => inbox.push(chunk);
  socket.resume();
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
