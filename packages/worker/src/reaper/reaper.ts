// The agent's side of the reaper: starts its process, tells it which executors to watch, sends heartbeats, and restarts
// it if it dies or hangs.

import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import type { Clock, Timer } from '@muster/rexi';
import type { Spawned } from '../supervisor/respawner.ts';
import { Respawner } from '../supervisor/respawner.ts';
import { reaperMarkerName } from './markers.ts';
import type { ProcessTree } from './processes.ts';
import { processes } from './processes.ts';
import type { WatchedTree } from './reaper-core.ts';
import type { FromReaper, ToReaper } from './messages.ts';
import { lines } from './messages.ts';

export interface ReaperOptions {
  readonly clock: Clock;
  /** Silence in ms after which an agent counts as stopped. */
  readonly lease: number;
  /** For an agent inside a service, see `hello`. Its reaper does not keep the process alive. */
  readonly patience?: number | undefined;
  /** For such an agent too, see `hello`. */
  readonly graceMs?: number | undefined;
  /** Identifies the process, see `Incarnation`. */
  readonly mark: string;
  /** Removed when the agent has ended. */
  readonly scratch: string;
  /** Resolves with a second directory to remove, if the service creates one. */
  readonly lock?: Promise<string> | undefined;
  /** The path of the addon that it needs to kill, see `loadJobObjects`. */
  readonly addon?: string | undefined;
  /** Receives warnings. */
  readonly warn: (line: string) => void;
  /** The path from which a module of this build is started. */
  readonly pathOf: (module: string) => string;
}

/** The agent's connection to its reaper. */
export interface Reaper {
  /** The current process. */
  readonly pid: number | undefined;
  /**
   * Resolves when the reaper watches the process, possibly after another reaper was started, or when the process was
   * forgotten.
   */
  watch(prey: ProcessTree, dir: string): Promise<void>;
  /** Whether another copy of the service may take over the work of a watched process, from now on. */
  setLeased(pid: number, isLeased: boolean): void;
  /** Whether a watched process stands still while the copy's lease has lapsed, from now on. */
  setSuspendable(pid: number, isSuspendable: boolean): void;
  /** The copy's lease holds for another `ms`. */
  renewed(ms: number): void;
  /** The process and its descendants have ended. */
  forget(pid: number): void;
  /** Whether this process was paused for a lease since that time, so that the reaper may have killed what it watched. */
  hasLapsed(since: number): boolean;
  /** Ends the reaper and everything it still watches. If it hangs, it is killed after a lease. May be called twice. */
  close(): Promise<void>;
}

/** Heartbeats per lease. */
const beatsPerLease = 5;

/** Time in ms for a new reaper to answer. If the lease is longer, that applies. */
const startTimeoutMs = 10_000;

const main = new URL('./main.js', import.meta.url).href;

/** Starts a reaper, and a new one whenever it dies or does not answer for one lease. */
export function startReaper(options: ReaperOptions): Reaper {
  return new ReaperClient(options);
}

interface Watched extends WatchedTree {
  /** Undefined after the answer. */
  acknowledge: (() => void) | undefined;
}

class ReaperClient implements Reaper {
  readonly #options: ReaperOptions;
  readonly #watched: Map<number, Watched> = new Map();
  readonly #respawner: Respawner<Spawned>;
  #pipe: Socket | undefined;
  #closing: Promise<void> | undefined;
  #beat: Timer | undefined;
  #beatAt: number;
  /** Maximum silence of the current reaper in ms. */
  #maxSilenceMs: number = startTimeoutMs;
  #lapsedAt = -Infinity;
  #heldUntil: number | undefined;
  /** Whether a reaper has ended since the last renewal. */
  #mayHaveSuspended = false;

  constructor(options: ReaperOptions) {
    const { clock, lease, warn } = options;
    this.#options = options;
    this.#beatAt = clock.now();
    this.#respawner = new Respawner({
      clock,
      backoff: { first: 50, max: 5_000 },
      checkMs: lease / beatsPerLease,
      spawn: () => this.#start(),
      isHung: (silentMs) => this.#isHung(silentMs),
      died: (why) => warn(`The reaper ${why}; starting another one.`),
    });
    this.#respawner.start();
    this.#sendBeats();
  }

  get pid(): number | undefined {
    return this.#respawner.current?.child.pid;
  }

  watch(prey: ProcessTree, dir: string): Promise<void> {
    return new Promise((acknowledge) => {
      this.#watched.set(prey.pid, { prey, dir, acknowledge });
      this.#send({ type: 'watch', prey, dir });
    });
  }

  setLeased(pid: number, isLeased: boolean): void {
    this.#mark(pid, 'isLeased', isLeased);
  }

  setSuspendable(pid: number, isSuspendable: boolean): void {
    this.#mark(pid, 'isSuspendable', isSuspendable);
  }

  #mark(pid: number, mark: 'isLeased' | 'isSuspendable', value: boolean): void {
    const watched = this.#watched.get(pid);
    if (watched === undefined || (watched[mark] ?? false) === value) return;
    const marked = { ...watched, [mark]: value };
    this.#watched.set(pid, marked);
    this.#sendTree(marked);
  }

  #sendTree({ prey, dir, isLeased, isSuspendable }: WatchedTree): void {
    this.#send({ type: 'watch', prey, dir, isLeased, isSuspendable });
  }

  renewed(ms: number): void {
    this.#heldUntil = this.#options.clock.now() + ms;
    this.#send({ type: 'renewed', ms });
    if (this.#mayHaveSuspended) this.#send({ type: 'continue' });
    this.#mayHaveSuspended = false;
  }

  forget(pid: number): void {
    this.#watched.get(pid)?.acknowledge?.();
    if (this.#watched.delete(pid)) this.#send({ type: 'forget', pid });
  }

  hasLapsed(since: number): boolean {
    this.#noteLapse();
    return this.#lapsedAt >= since;
  }

  #noteLapse(): void {
    const now = this.#options.clock.now();
    if (now - this.#beatAt > this.#options.lease) this.#lapsedAt = now;
  }

  close(): Promise<void> {
    this.#beat?.cancel();
    this.#pipe?.end();
    return (this.#closing ??= this.#respawner.close(this.#options.lease));
  }

  #start(): Spawned {
    this.#maxSilenceMs = Math.max(this.#options.lease, startTimeoutMs);
    const child = this.#spawn();
    // Without free file descriptors, there is no process, or no pipe to it.
    const { stdio }: Partial<ChildProcess> = child;
    const pipe = (this.#pipe = (stdio?.[3] as Socket | null | undefined) ?? undefined);
    if (this.#options.patience !== undefined) for (const held of [child, pipe]) held?.unref();
    pipe?.setEncoding('utf8');
    pipe?.on('error', () => undefined);
    pipe?.on(
      'data',
      lines((line) => this.#handleMessage(JSON.parse(line) as FromReaper)) as (chunk: string | Buffer) => void,
    );
    this.#sendState();
    return { child, ended: whenEnded(child) };
  }

  /**
   * It needs its own session. Otherwise it would end together with its agent's terminal. It gets no options for its heap: with any
   * option of V8, Node compiles its own modules anew.
   */
  #spawn(): ChildProcess {
    const { pathOf, addon, mark } = this.#options;
    return spawn(process.execPath, [pathOf(main), ...(addon === undefined ? [] : [addon])], {
      cwd: '/',
      env: { ...processes.variables, [reaperMarkerName]: mark },
      // On Windows, a read that waits on a plain pipe holds up the writes.
      stdio: ['ignore', 'ignore', 2, 'overlapped'],
      windowsHide: true,
      detached: true,
    });
  }

  /** Sends the state to a new reaper. It also confirms what the previous one has not. */
  #sendState(): void {
    const { lease, patience, graceMs, scratch } = this.#options;
    this.#send({ type: 'hello', lease, patience, graceMs, scratch });
    for (const tree of this.#watched.values()) this.#sendTree(tree);
    if (this.#heldUntil !== undefined) {
      this.#mayHaveSuspended = true;
      this.#send({ type: 'renewed', ms: this.#heldUntil - this.#options.clock.now() });
    }
    this.#send({ type: 'beat' });
    void this.#options.lock?.then((dir) => this.#send({ type: 'tidy', dir }));
  }

  #handleMessage(message: FromReaper): void {
    this.#respawner.heard();
    this.#respawner.resetBackoff();
    this.#maxSilenceMs = this.#options.lease;
    if (message.type === 'beat') return;
    const watched = this.#watched.get(message.pid);
    watched?.acknowledge?.();
    if (watched !== undefined) watched.acknowledge = undefined;
  }

  #sendBeats(): void {
    const { clock, lease } = this.#options;
    this.#noteLapse();
    this.#beatAt = clock.now();
    this.#send({ type: 'beat' });
    this.#beat = clock.after(lease / beatsPerLease, () => this.#sendBeats());
  }

  /** A reaper that hangs watches nothing, and new executors would wait for it. */
  #isHung(silentMs: number): boolean {
    if (silentMs <= this.#maxSilenceMs) return false;
    this.#options.warn(`The reaper was silent for ${Math.round(silentMs)} ms, and is killed.`);
    return true;
  }

  #send(message: ToReaper): void {
    if (this.#pipe?.writable === true) this.#pipe.write(`${JSON.stringify(message)}\n`);
  }
}

/** Resolves when a process has ended or could not be started, with what happened to it. */
function whenEnded(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(`cannot be started: ${error.message}`));
    child.once('exit', () => resolve('has ended'));
  });
}
