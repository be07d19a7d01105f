import { EventEmitter } from 'node:events';
import type { Clock } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import type { Usage } from '../src/contract/executor.ts';
import { Backlog } from '../src/executor/backlog.ts';
import { TickScheduler } from '../src/executor/tick-scheduler.ts';
import { ExecutorProcess } from '../src/pool/executor-process.ts';
import type { ExecutorListener } from '../src/pool/pool-entry.ts';
import type { Spawned } from '../src/pool/spawn.ts';
import type { TreeKiller } from '../src/reaper/processes.ts';
import { Inbox, maxFrameBytes } from '../src/wire/inbox.ts';
import { codecsFor } from '../src/wire/message-codec.ts';
import type { FromExecutor, RunMessage } from '../src/wire/messages.ts';
import { announced, firstAside } from '../src/wire/messages.ts';
import { Outbox } from '../src/wire/outbox.ts';

/** What a job does. One that `spins` or `sleeps` never ends by itself, and only the latter heeds an abort. */
export type Deed = 'returns' | 'spins' | 'sleeps' | 'crashes' | 'leaves' | 'forks' | 'scribbles';

/** Each of them takes one rule of the recall away. */
export const bugs = [
  'the agent does not read before it takes jobs back',
  'the agent does not wait until its hold is written',
  'the agent kills without a recall',
  'the executor does not read before it begins',
  'the executor does not wait until its verdict is written',
  'the executor ignores hold',
  'the executor ignores drop',
] as const;

export interface Machine {
  readonly clock: Clock;
  readonly bug: (typeof bugs)[number] | undefined;
  /** Whether executors are of a release that takes nothing ahead. */
  readonly isOld: boolean;
  /** How long a job takes that ends by itself, and for which part of that it computes. */
  readonly jobMs: number;
  readonly share: number;
  /** Whether the kernel refuses this write for now. */
  isFull(): boolean;
  began(job: number, process: SimulatedProcess, wasAhead: boolean): void;
}

/** One direction of a socket. */
class Pipe {
  /** What the writer still holds, and what the reader can get. */
  readonly unwritten: Buffer[] = [];
  readonly written: Buffer[] = [];

  write(bytes: Uint8Array, isFull: boolean): void {
    (isFull || this.unwritten.length > 0 ? this.unwritten : this.written).push(Buffer.from(bytes));
  }

  flush(): void {
    this.written.push(...this.unwritten.splice(0));
  }
}

const codec = new ValueCodec();
const nothing = (): void => undefined;
const names = ['job', 'other'];
const entries = JSON.stringify(names.map((name) => ({ name, stream: false, isolation: 'exclusive', lane: 'default' })));

/** The real ends of agent and executor, joined by a simulated socket. The executor's event loop takes one step at a time. */
export class SimulatedProcess {
  readonly executor: ExecutorProcess;
  running: { readonly task: number; readonly job: number; readonly deed: Deed } | undefined;
  isDead = false;
  isLowered = false;
  /** Its own clock, which only a test and `jobMs` move. */
  now = 0;
  /** It gets no processor. */
  isStarved = false;
  readonly #machine: Machine;
  readonly #down: Pipe = new Pipe();
  readonly #up: Pipe = new Pipe();
  readonly #child: EventEmitter = new EventEmitter();
  readonly #socket: EventEmitter = new EventEmitter();
  readonly #requestSocket: EventEmitter = new EventEmitter();
  readonly #tick: TickScheduler;
  readonly #backlog: Backlog;
  readonly #inbox: Inbox;
  readonly #outbox: Outbox;
  readonly #understands: readonly string[];
  /** The callbacks of this turn, and of the next one. */
  #due: (() => void)[] = [];
  readonly #soon: (() => void)[] = [];
  readonly #whenWritten: (() => void)[] = [];
  #computedMs = 0;
  #receive: (bytes: Buffer) => void = nothing;

  constructor(id: number, listener: ExecutorListener, machine: Machine) {
    const { bug, isOld } = (this.#machine = machine);
    this.#understands = announced.filter((name) => !isOld || name !== 'ahead');
    const codecs = codecsFor(this.#understands);
    const clock: Clock = { ...machine.clock, now: () => this.now, soon: (run) => void this.#soon.push(run) };
    const write = (bytes: Uint8Array): void => this.#up.write(bytes, machine.isFull());
    this.#tick = new TickScheduler(clock);
    this.#outbox = new Outbox({ cork: nothing, uncork: nothing, write }, this.#tick.flush);
    this.#backlog = new Backlog({
      clock: bug === 'the executor does not read before it begins' ? { ...clock, soon: (run) => run() } : clock,
      tick: this.#tick,
      handle: (message) => {
        if (message.type === 'run') this.#begin(message);
        if (message.type === 'abort' && message.task === this.running?.task)
          this.#end({ type: 'stopped', task: message.task });
      },
      send: (message) => codecs.fromExecutor.write(this.#outbox, message),
      isWriting: (again) =>
        bug !== 'the executor does not wait until its verdict is written' &&
        this.#up.unwritten.length > 0 &&
        this.#whenWritten.push(again) > 0,
    });
    this.#inbox = new Inbox(maxFrameBytes, (type, fields) => {
      const message = codecs.toExecutor.read(type, fields);
      if (message.type === 'init' || message.type === 'exit' || message.type === 'flush') return;
      if (bug === `the executor ignores ${message.type}`) return;
      if (!this.#isBlocked) this.#backlog.handle(message);
    });
    this.executor = this.#agentSide(id, listener);
  }

  get #isBlocked(): boolean {
    return this.isDead || this.isStarved || this.running?.deed === 'spins';
  }

  load(): void {
    this.#backlog.send({ type: 'loaded', jobs: entries, unkept: '', understands: this.#understands });
  }

  /** The executor runs one callback, or looks at its socket. */
  step(): void {
    if (this.#isBlocked) return;
    const run = this.#due.shift();
    if (run !== undefined) return run();
    if (!this.#machine.isFull()) {
      this.#up.flush();
      for (const again of this.#whenWritten.splice(0)) again();
    }
    for (const chunk of this.#down.written.splice(0)) this.#inbox.push(chunk);
    this.#due = this.#soon.splice(0);
  }

  /** The agent looks at its socket. It may hear of a death before it has read the last words. */
  poll(): void {
    if (this.isDead && this.#child.emit('exit', 1, null)) return;
    this.#down.flush();
    this.#read();
    if (this.isDead) this.#socket.emit('end');
  }

  /** The running job makes a blocking request, and the agent reads that socket first. */
  askAside(): void {
    const write = (bytes: Uint8Array): void => void this.#requestSocket.emit('data', Buffer.from(bytes));
    const outbox = new Outbox({ cork: nothing, uncork: nothing, write }, nothing);
    const task = this.running?.task ?? 0;
    codecsFor(this.#understands).fromExecutor.write(outbox, {
      type: 'request',
      task,
      request: firstAside,
      operation: 'get',
      payload: codec.pack([]),
    });
    outbox.flush();
  }

  #read(): void {
    for (const chunk of this.#up.written.splice(0)) this.#receive(chunk);
  }

  #die(): void {
    this.isDead = true;
    this.running = undefined;
  }

  #begin({ task, args, ahead }: RunMessage): void {
    const [job, deed] = codec.unpack(args) as [number, Deed];
    this.#machine.began(job, this, ahead === true);
    this.running = { task, job, deed };
    this.now += this.#machine.jobMs;
    this.#computedMs += this.#machine.jobMs * this.#machine.share;
    this.#backlog.send({ type: 'taken', task });
    if (deed === 'scribbles') this.#up.write(Buffer.from('not a frame'), false);
    if (deed === 'crashes') this.#die();
    else if (deed !== 'spins' && deed !== 'sleeps')
      this.#end({ type: 'reply', task, keys: [], value: codec.pack(job) });
  }

  #end(message: FromExecutor): void {
    const deed = this.running?.deed;
    const verdict = deed === 'leaves' ? 'spoiled' : deed === 'forks' ? 'forked' : 'clean';
    this.running = undefined;
    this.#backlog.send(message);
    this.#tick.atEnd(() => this.#backlog.send({ type: 'fit', verdict, why: '' }));
  }

  #usage(): Usage {
    const cpu = this.running?.deed === 'spins' ? this.#machine.clock.now() / 1_000 : 0;
    const isRunnable = this.running?.deed !== 'sleeps';
    return { cpu, isRunnable, isComputing: isRunnable, memory: 0, files: 0, processes: 0 };
  }

  #agentSide(id: number, listener: ExecutorListener): ExecutorProcess {
    const { bug, clock } = this.#machine;
    const write = (bytes: Uint8Array): void => this.#down.write(bytes, this.#machine.isFull());
    const socket = Object.assign(this.#socket, {
      write,
      writable: true,
      cork: nothing,
      uncork: nothing,
      resume: nothing,
      destroy: nothing,
    });
    Object.defineProperty(socket, 'writableLength', {
      get: () => (bug === 'the agent does not wait until its hold is written' ? 0 : this.#down.unwritten.length),
    });
    const spawned = {
      child: this.#child,
      socket,
      watchdogPipe: new EventEmitter(),
      requestSocket: this.#requestSocket,
      tree: { pid: 0, start: 0, marker: '' },
      receive: (take: (bytes: Buffer) => void) => (this.#receive = take),
      drain: () => bug === 'the agent does not read before it takes jobs back' || (this.#read(), true),
    } as unknown as Spawned;
    const treeKiller = { kill: async () => this.#die(), died: nothing } as unknown as TreeKiller;
    const lower = (): void => void (this.isLowered = true);
    const executor = new ExecutorProcess({ id, spawnLimits: {}, spawned, clock, treeKiller, listener, lower });
    const kill = executor.kill.bind(executor);
    if (bug === 'the agent kills without a recall') executor.kill = (why) => kill(why);
    executor.usage = () => this.#usage();
    executor.times = () => (this.#machine.jobMs === 0 ? undefined : { ran: this.#computedMs, waited: 0, children: 0 });
    return executor;
  }
}
