/** Several processes execute, undo and remove one run, while links are cut, processes stand still, and nodes and owners crash. */
import { ClusterError, pause } from '@muster/base';
import { defaults } from '@muster/rexi';
import type { VirtualClock } from '@muster/rexi/testing';
import { seededEntropy } from '@muster/rexi/testing';
import { deepStrictEqual as same, ok } from 'node:assert/strict';
import { EngineError } from '../../src/errors.ts';
import type { Outcome, RunRequest } from '../../src/run/attempt.ts';
import type { CheckpointRequest } from '../../src/run/checkpoint.ts';
import type { ExecuteOptions } from '../../src/run/engine.ts';
import { Engine } from '../../src/run/engine.ts';
import type { Log, Net } from './machines.ts';
import { Machine } from './machines.ts';
import { Process } from './processes.ts';

const steps = {
  migrate: { resources: ['rows'] },
  build: {},
  announce: { compensate: 'apologize' },
  fill: { resources: ['rows'], compensate: 'apologize' },
} as const;

/** Milliseconds of jobs, faults and the pauses between them: around each time limit of the protocol and of the engine. */
const times = [1, 1, 50, 500, 3_000, 4_500, 5_500, 8_000, 12_000, 20_000, 33_000, 45_000];

/** Longer than all of those together. */
const longest = 120_000;

/** What a call may end with while there are faults. */
const allowed = ['busy', 'taken_over', 'failed', 'cancelled', 'unknown_run', 'bad_options', 'unavailable'];

class Scene implements Net {
  readonly clock: VirtualClock;
  readonly nodes: readonly Machine[];
  readonly between: Net['between'];
  readonly story: string[] = [];
  readonly faults: string[] = [];
  readonly #isShared: boolean;
  readonly #times: readonly number[];
  readonly #kinds: readonly number[];
  readonly #logs: Map<string, Log> = new Map();
  readonly #processes: Process[] = [];
  /** Processes whose call has not ended. */
  readonly #busy: Set<Process> = new Set();
  /** The resource: a row for each attempt that has changed it. */
  #rows: readonly string[] = [];
  readonly #discarded: Set<string | undefined> = new Set();
  /** Executions in the order in which they took the run. */
  readonly #takers: string[] = [];
  /** The latest of those that has begun a job, and the job that is changing something. */
  #latest: number = 0;
  #changing: string | undefined;
  #count: number = 0;
  #hits: number = 0;
  #jobMs: number = 5;
  #isCalm: boolean = false;
  /** A checkpoint may be completed with whatever its attempts have left. */
  #isMarked: boolean = false;
  /** Faults that come with a message, and the number of messages until then. */
  #ambush: { left: number; readonly strike: () => void } | undefined;

  constructor(seed: number, clock: VirtualClock) {
    const entropy = seededEntropy(seed);
    this.clock = clock;
    this.between = (min, max) => min + (Buffer.from(entropy.bytes(4)).readUInt32LE() % Math.max(1, max - min));
    this.nodes = ['n1', 'n2', 'n3'].map((name) => new Machine(name, this));
    // Few kinds of each make it likely that the same ones meet.
    this.#times = [1, 2, 3].map(() => this.#pick(times) ?? 0).concat(longest);
    this.#kinds = [1, 2, 3].map(() => this.between(0, 10)).concat(0);
    this.#isShared = this.between(0, 2) === 0;
    this.#say(this.#isShared ? 'the log is shared' : 'the log is on n1');
  }

  tick(): void {
    const ambush = this.#ambush;
    if (ambush === undefined || (ambush.left -= 1) > 0) return;
    this.#ambush = undefined;
    ambush.strike();
  }

  logOf(key: string): Log {
    const log = this.#logs.get(key) ?? { events: [], writer: undefined };
    this.#logs.set(key, log);
    return log;
  }

  placeOf(key: string, up: readonly Machine[]): Machine | undefined {
    return this.#isShared ? (up.find(({ lives }) => lives.has(key)) ?? up[0]) : up.find(({ name }) => name === 'n1');
  }

  async job(name: string, order: unknown, signal: AbortSignal, by: string): Promise<unknown> {
    const given = order as CheckpointRequest;
    if (given.do === 'lines') return [];
    if (given.do === 'describe') return { code: '', problems: [] };
    const { clock } = this;
    const changes = !given.isDryRun && !['keep', 'discard', 'build'].includes(name);
    const id = `${given.attempt.checkpoint} #${(this.#count += 1)}`;
    // A checkpoint with nothing to undo may go on beside a later execution, but it is not sent then.
    if (name === 'build' && !given.isDryRun) this.#begin(id, given, false);
    // It may have to wait for an executor.
    await pause(this.#rarely(8) ? this.#time() : 5, { clock, signal });
    signal.throwIfAborted();
    const value = { id, rows: this.#rows };
    const { token } = (given.args ?? {}) as { readonly token?: typeof value };
    this.#say(`${by} begins ${id}`);
    if (changes) this.#begin(id, given, true);
    if (name === 'discard') this.#discarded.add(token?.id);
    if (name === 'restore') this.#rows = ['half restored'];
    const touches = changes && ['migrate', 'fill'].includes(name);
    const row = `${given.attempt.id} ${id}`;
    if (touches) this.#rows = [...this.#rows, `half of ${row}`];
    // Faults matter most while a job changes something.
    const isHit = changes && this.#rarely(2) && (this.#hits += 1) <= 4;
    for (let left = isHit ? this.between(1, 3) : 0; left > 0; left -= 1)
      clock.after(this.between(0, 12_000), () => this.#isCalm || this.#break(by));
    await pause(isHit ? longest : this.#rarely(4) ? this.#time() : this.#jobMs, { clock, signal });
    if (signal.aborted) await pause(this.between(0, defaults.kill), { clock });
    if (changes) this.#end(id);
    const fails = this.#rarely(8);
    this.#say(`${id} ${signal.aborted ? 'is killed' : fails ? 'fails' : 'returns'}`);
    signal.throwIfAborted();
    if (fails) return { error: { message: 'No.' }, lines: [] };
    if (name === 'restore' && this.#discarded.has(token?.id)) this.faults.push(`${id} has lost its snapshot`);
    if (name === 'restore') this.#rows = token?.rows ?? [];
    if (touches) this.#rows = [...this.#rows.filter((each) => each !== `half of ${row}`), row];
    const operations = [{ do: 'insert', id, type: '', name: row, fields: {}, place: { parent: 'root' } } as const];
    return {
      draft: { id, from: 0, operations: touches ? operations : [] },
      value,
      error: undefined,
      lines: [],
    } satisfies Outcome;
  }

  #begin(id: string, { attempt }: RunRequest, changes: boolean): void {
    const taker = `${attempt.id} ${attempt.fence}`;
    if (!this.#takers.includes(taker)) this.#takers.push(taker);
    const rank = this.#takers.indexOf(taker);
    if (changes && this.#changing !== undefined) this.faults.push(`${id} begins while ${this.#changing} runs`);
    if (rank < this.#latest) this.faults.push(`${id} begins after a job of a later execution`);
    this.#latest = Math.max(this.#latest, rank);
    if (changes) this.#changing = id;
  }

  #end(id: string): void {
    if (this.#changing === id) this.#changing = undefined;
  }

  async play(): Promise<void> {
    this.#call(this.#engine(), 'executes', (engine) => engine.execute().done);
    const [actions, gap] = [this.between(1, 10), this.#pick([1_000, 10_000, 40_000]) ?? 0];
    for (let left = actions; left > 0 && this.faults.length === 0; left -= 1) {
      const act = this.between(0, 5) === 0 ? () => this.#use() : () => this.#break();
      if (this.between(0, 2) === 0) act();
      else this.#ambush = { left: this.between(1, 40), strike: act };
      await this.clock.pass(this.between(0, gap));
    }
    await this.clock.pass(2 * gap + 20_000);
    [this.#ambush, this.#isCalm] = [undefined, true];
    await this.clock.pass(longest + 2_000);
    await this.#untilIdle();
    const last = this.#engine();
    const end: { names?: string[] } = {};
    this.#call(last, 'executes at last', async (engine) => {
      if (this.logOf('r').events.some(({ is }) => is === 'removing')) await engine.remove();
      same((await engine.execute().done).status, 'completed');
      end.names = (await engine.document.children()).map(({ name }) => name).filter((name) => name.includes('#'));
    });
    await this.#untilIdle();
    const { names } = end;
    ok(names !== undefined, 'The run is stuck.');
    if (this.#isMarked) return;
    // Removing undoes nothing, so the rows of earlier runs stay.
    const id = names[0]?.split(' ')[0] ?? '';
    same(
      this.#rows.filter((row) => row.includes(id)),
      names,
    );
  }

  /** One execution with default options, whose jobs never fail by themselves, gets through outages and restarts. */
  async endure(): Promise<void> {
    [this.#isCalm, this.#jobMs] = [true, this.between(5, 10_000)];
    const user = this.#engine({});
    const end: { status?: string; names?: string[] } = {};
    const strike = (): void => {
      const [ms, kind] = [this.between(1, 8_000), this.between(0, 4)];
      for (const node of this.nodes.slice(0, this.between(1, 4))) {
        this.#say(`${node.name} has outage ${kind} for ${ms}`);
        if (kind === 0) node.crashOwners();
        else if (kind === 1) user.process.links[this.nodes.indexOf(node)]?.cut(ms);
        else if (kind === 2 && this.#isShared) node.cutLog(ms);
        else this.#crash(node, ms);
      }
    };
    this.#call(user, 'executes', async (engine) => {
      const handle = engine.execute();
      await handle.accepted;
      this.#ambush = { left: this.between(1, 40), strike };
      this.clock.after(this.between(0, 60_000), strike);
      end.status = (await handle.done).status;
      end.names = (await engine.document.children()).map(({ name }) => name).filter((name) => name.includes('#'));
    });
    await this.#untilIdle();
    same(end, { status: 'completed', names: this.#rows });
  }

  async #untilIdle(): Promise<void> {
    const isBusy = (): boolean => [...this.#busy].some(({ isDead }) => !isDead);
    for (let second = 0; second < 3_600 && isBusy(); second += 1) await this.clock.pass(1_000);
    ok(!isBusy(), 'A call hangs.');
  }

  #engine(attempts: { readonly retry?: number } = { retry: 1 }): {
    readonly process: Process;
    readonly engine: Engine;
  } {
    const idle = this.#processes.filter((each) => !each.isDead && !this.#busy.has(each));
    const process = this.#pick([...idle, undefined]) ?? this.#newProcess();
    const engine = new Engine(process.cluster, { run: 'r', clock: process.clock });
    engine.resource('rows', { snapshot: 'keep', restore: 'restore', discard: 'discard' });
    for (const [name, options] of Object.entries(steps)) engine.register(name, { ...options, ...attempts });
    return { process, engine };
  }

  #newProcess(): Process {
    const process = new Process(`p${this.#processes.length + 1}@far`, this);
    this.#processes.push(process);
    for (const link of process.links) if (!link.node.isUp) link.end(link.here, 'down');
    return process;
  }

  #call(
    { process, engine }: { readonly process: Process; readonly engine: Engine },
    what: string,
    call: (engine: Engine) => Promise<unknown>,
  ): void {
    this.#say(`${process.name} ${what}`);
    this.#busy.add(process);
    const failed = (error: unknown): string => {
      const isKnown = error instanceof ClusterError || (error instanceof EngineError && allowed.includes(error.code));
      if (!isKnown) this.faults.push(error instanceof Error ? `${error.stack}` : String(error));
      return String(error);
    };
    void call(engine)
      .then((result) => JSON.stringify(result), failed)
      .then((end) => {
        this.#say(`${process.name} ends with ${end}`);
        this.#busy.delete(process);
        // A service goes on, and a command ends.
        if (this.between(0, 2) === 0) process.kill();
      });
  }

  /** A new process does something with the run. */
  #use(): void {
    const user = this.#engine();
    if (this.between(0, 4) === 0) this.#cut(user.process, user.process.age === 0);
    const step = this.#pick(Object.keys(steps).slice(0, this.between(1, 5)));
    const choices: ExecuteOptions[] = [
      {},
      {},
      {},
      { takeOver: true },
      { from: step },
      { backTo: step },
      { dryRun: true },
    ];
    const options = this.#pick(choices);
    const kind = this.between(0, 10);
    if (kind === 0) this.#call(user, 'removes', (engine) => engine.remove());
    else if (kind === 1) this.#call(user, 'cancels', (engine) => engine.cancel());
    else if (kind === 2) this.#call(user, `accepts ${step}`, (engine) => engine.accept(step ?? ''));
    else if (kind === 3) this.#call(user, `marks ${step} as done`, (engine) => this.#markDone(engine, step ?? ''));
    else this.#call(user, `executes ${JSON.stringify(options)}`, (engine) => engine.execute(options).done);
  }

  #markDone(engine: Engine, step: string): Promise<void> {
    this.#isMarked = true;
    return engine.markDone(step);
  }

  /** A supervisor executes the run as soon as it is not busy. */
  #insist(): void {
    const user = this.#engine();
    this.#call(user, 'insists', async (engine) => {
      for (;;) {
        const result = await engine.execute().done.catch((error: unknown) => {
          if (!(error instanceof EngineError && error.code === 'busy') || this.#isCalm) throw error;
        });
        if (result !== undefined) return result;
        await pause(3_000, { clock: user.process.clock });
      }
    });
  }

  #break(only?: string): void {
    const process = this.#pick([...this.#busy].filter(({ isDead, name }) => !isDead && name === (only ?? name)));
    const node = this.#pick([this.nodes[0], ...this.nodes]);
    if (process === undefined || node === undefined) return this.#use();
    const ms = this.#time();
    const kind = this.#pick(this.#kinds) ?? 0;
    // Somebody notices, and tries from elsewhere.
    this.clock.after(
      this.between(0, Math.min(ms, 20_000)),
      () => this.#isCalm || (this.#rarely(2) ? this.#use() : this.#insist()),
    );
    if (kind < 4) return this.#cut(process, false);
    if (kind === 4) return (this.#say(`${process.name} is killed`), process.kill());
    if (kind === 6) {
      this.#say(`the machine of ${process.name} stands still for ${ms}`);
      for (const link of process.links) link.cut(ms);
      return process.freeze(ms);
    }
    if (kind === 5) return (this.#say(`${process.name} stands still for ${ms}`), process.freeze(ms));
    if (kind === 7) return (this.#say(`the owners on ${node.name} crash`), node.crashOwners());
    if (kind === 8 && this.#isShared) return (this.#say(`${node.name} lacks the log for ${ms}`), node.cutLog(ms));
    this.#crash(node, ms);
  }

  #crash(node: Machine, ms: number): void {
    if (!node.isUp) return;
    this.#say(`${node.name} crashes for ${ms}`);
    node.isUp = false;
    const links = this.#processes.flatMap((each) => each.links.filter((link) => link.node === node));
    for (const link of links) link.there.abort();
    node.crashOwners();
    for (const link of links) link.look('down');
    this.clock.after(ms, () => (node.isUp = true));
  }

  /** `isKnown`: the process has never reached those nodes. */
  #cut(process: Process, isKnown: boolean): void {
    const ms = this.#time();
    const links = process.links.slice(this.between(0, 4) === 0 ? 1 : 0).slice(0, this.between(1, 4));
    this.#say(`${process.name} is cut off from ${links.map(({ node }) => node.name).join(', ')} for ${ms}`);
    for (const link of links) link.cut(ms);
    if (isKnown) for (const link of links) link.end(link.here, 'down');
  }

  /** True once in so many calls, while there are faults. */
  #rarely(calls: number): boolean {
    return !this.#isCalm && this.between(0, calls) === 0;
  }

  #time(): number {
    return this.#pick(this.#times) ?? 0;
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items[this.between(0, items.length)];
  }

  #say(what: string): void {
    this.story.push(`${(this.clock.now() / 1_000).toFixed(3).padStart(9)} ${what}`);
  }
}

/** Plays the faults of a seed. Returns their story if a promise was broken. `systemClock` must follow the clock. */
export async function brokenPromiseOf(
  seed: number,
  clock: VirtualClock,
  plot: 'play' | 'endure',
): Promise<string | undefined> {
  const scene = new Scene(seed, clock);
  await scene[plot]().catch((error: unknown) => scene.faults.push(String(error)));
  return scene.faults.length === 0 ? undefined : [...scene.story, ...scene.faults].join('\n');
}
