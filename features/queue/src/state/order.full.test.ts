// The order as the guide states it, kept the plain way, against random operations.
import { LongRun, rounds, seededEntropy } from '@muster/rexi/testing';
import assert from 'node:assert/strict';
import { it } from 'vitest';
import { settingsOf } from '../actor/declaration.ts';
import type { NewJob, Outcome } from '../protocol.ts';
import { crashed, done, threw } from '../../test/bench.ts';
import { packValue } from '../values.ts';
import { Core } from './core.ts';
import type { Fact } from './facts.ts';
import type { Job } from './job.ts';
import type { Settings } from './settings.ts';
import { restoreInto, snapshotOf, type Snapshot } from './snapshot.ts';
import { Table } from './table.ts';

/** An unfinished job. */
interface Known extends Pick<Job, 'id' | 'name' | 'key' | 'priority' | 'unique'> {
  /** When it came due or will. 0 under an unsteady clock, where only the order of adding counts. */
  due: number;
  hasWaited: boolean;
  isRunning: boolean;
}

const args = packValue(1, 'args');
const outcomes: readonly Outcome[] = [
  ...[done(), done(), done(), threw(), crashed],
  ...([{ is: 'interrupted' }, { is: 'later', ms: 0 }, { is: 'later', ms: 30 }] as const),
  ...[0, 50].map((ms) => ({ is: 'refused', ms }) as const),
];

class Order {
  readonly story: string[] = [];
  readonly #life: LongRun;
  readonly #settings: Settings;
  /** No job gets a time, and the clock is set back now and then. */
  readonly #isUnsteady: boolean;
  #core: Core;
  #snapshot: Snapshot | undefined;
  #log: Fact[] = [];
  #now = 1e6;
  /** In the order of their adding. */
  #open: Known[] = [];
  /** For each key, those that have had a turn while it could have started a job. */
  readonly #passed: Map<string | undefined, Set<string | undefined>> = new Map();

  constructor(life: LongRun, isUnsteady: boolean) {
    this.#life = life;
    this.#isUnsteady = isUnsteady;
    const perKey = life.pick([{}, { concurrency: 1 }, { concurrency: 2 }]);
    this.#settings = settingsOf({ perNode: 1, perKey, attempts: 2, backoff: { first: 20 } });
    this.#core = this.#replayed();
  }

  step(id: string): void {
    const dice = this.#life.int(100);
    if (dice < 24) this.#add(id);
    else if (dice < 48) this.#take(this.#life.pick([['a'], ['b'], ['a', 'b'], ['a', 'b']]));
    else if (dice < 70) this.#end();
    else if (dice < 73) this.#cancel();
    else if (dice < 77) this.#retry();
    else if (dice < 81) this.#restart();
    // The timer of the queue may be late.
    else if (dice < 84) this.#core.advance(this.#now);
    else this.#now += this.#life.int(40) - (this.#isUnsteady ? 20 : 0);
  }

  #tell(...words: unknown[]): void {
    this.story.push(JSON.stringify([this.#now, ...words]));
  }

  #add(id: string): void {
    const [life, now] = [this.#life, this.#now];
    const [name, key, priority] = [life.pick(['a', 'a', 'b']), life.pick([undefined, 'x', 'x', 'y']), life.int(5) >> 2];
    const second = life.pick(['drop', 'after', 'after', 'replace'] as const);
    const unique = life.pick([undefined, { name: `u${life.int(2)}`, second }]);
    const time: Pick<NewJob, 'at' | 'delay'> = this.#isUnsteady
      ? {}
      : life.pick([{}, {}, { delay: life.int(60) }, { at: now - 30 + life.int(90) }]);
    this.#tell('add', id, name, key, priority, unique, time);
    const twin = unique && this.#open.findLast((job) => job.unique === unique.name && job.name === name);
    const instead = twin !== undefined && (second === 'drop' || !twin.isRunning) ? twin.id : undefined;
    assert.equal(this.#core.addOne({ id, job: name, key, priority, unique, args, ...time }, now), instead);
    if (instead !== undefined && second !== 'replace') return;
    this.#forget(instead);
    if (instead !== undefined) this.#passed.delete(twin?.key);
    const due = Math.max(now + (time.delay ?? 0), time.at ?? 0);
    this.#enter({ id: instead ?? id, name, key, priority, unique: unique?.name }, due);
  }

  #enter(job: Pick<Job, 'id' | 'name' | 'key' | 'priority' | 'unique'>, due: number): void {
    const { id, name, key, priority, unique } = job;
    const hasWaited = due > this.#now;
    this.#open.push({ id, name, key, priority, unique, due: this.#isUnsteady ? 0 : due, hasWaited, isRunning: false });
  }

  #forget(id: string | undefined): void {
    this.#open = this.#open.filter((job) => job.id !== id);
  }

  #mayStart(job: Known): boolean {
    const running = this.#open.filter(({ key, isRunning }) => isRunning && key === job.key).length;
    const hasRoom = job.key === undefined || running < this.#settings.perKey.concurrency;
    const isFirst = job.unique === undefined || this.#open.find(({ unique }) => unique === job.unique) === job;
    return !job.isRunning && job.due <= this.#now && hasRoom && isFirst;
  }

  #take(names: readonly string[]): void {
    const [core, jobs] = [this.#core, [] as Job[]];
    // A new runner has a slot for one job.
    const runner = `n${this.story.length}`;
    core.record(['lease', runner, runner, 1]);
    core.hand([{ runner, serial: 1, names: new Set(names), jobs, ahead: 0, minUrgency: 0 }], this.#now);
    this.#tell('take', names, jobs[0]?.id);
    const ready = this.#open.filter((job) => names.includes(job.name) && this.#mayStart(job));
    const taken = ready.find(({ id }) => id === jobs[0]?.id);
    if (taken === undefined) return assert.deepEqual([jobs.length, ready.length], [0, 0], 'what may start, starts');
    assert.equal(taken.priority, Math.max(...ready.map(({ priority }) => priority)), 'the highest priority is next');
    const equals = ready.filter(({ priority }) => priority === taken.priority);
    for (const other of equals.filter(({ key }) => key === taken.key)) {
      // Within one millisecond, a job whose time has come may be on either side of others.
      const isEarlier = equals.indexOf(other) < equals.indexOf(taken) && !other.hasWaited && !taken.hasWaited;
      assert.ok(other.due === taken.due ? !isEarlier : other.due > taken.due, `${other.id} came due before`);
    }
    this.#countTurn(taken.key, new Set(equals.map(({ key }) => key)));
    taken.isRunning = true;
  }

  #countTurn(taken: string | undefined, waiting: ReadonlySet<string | undefined>): void {
    this.#passed.delete(taken);
    for (const key of waiting) {
      if (key === taken) continue;
      const passed = this.#passed.get(key) ?? new Set();
      assert.ok(!passed.has(taken), `${taken} has two turns before ${key} has one`);
      this.#passed.set(key, passed.add(taken));
    }
  }

  #end(): void {
    const job: Known | undefined = this.#life.pick(this.#open.filter(({ isRunning }) => isRunning));
    if (job === undefined) return;
    const outcome = this.#life.pick(outcomes);
    // A job without a key steps aside when its node refuses it.
    const waits = outcome.is === 'refused' ? outcome.ms > 0 && !job.key : ['failed', 'later'].includes(outcome.is);
    if (waits && this.#isUnsteady) return;
    const real = this.#core.table.open.get(job.id)!;
    this.#tell('end', job.id, outcome.is, waits);
    this.#core.end({ id: job.id, fence: real.history!.run!.fence, outcome }, this.#now);
    job.isRunning = false;
    if (real.history?.finished !== undefined) this.#forget(job.id);
    else if (waits) [job.due, job.hasWaited] = ['ms' in outcome ? this.#now + outcome.ms : real.runAt, true];
  }

  #cancel(): void {
    const job: Known | undefined = this.#life.pick(this.#open.filter(({ isRunning }) => !isRunning));
    if (job === undefined) return;
    this.#tell('cancel', job.id);
    this.#core.cancel(job.id, this.#now);
    this.#forget(job.id);
    this.#passed.delete(job.key);
  }

  #retry(): void {
    const { failed, completed } = this.#core.table;
    const ended = [...failed.values(), ...completed.values()].filter(
      ({ history }) => history?.finished !== 'completed',
    );
    const job: Job | undefined = this.#life.pick(ended);
    if (job === undefined || this.#isUnsteady) return;
    this.#tell('retry', job.id);
    this.#core.retry(job.id, job.history!.endedAt!, this.#now);
    this.#enter(job, this.#now);
  }

  #restart(): void {
    this.#log.push(...this.#core.facts);
    if (this.#life.int(2) === 0) [this.#snapshot, this.#log] = [structuredClone(snapshotOf(this.#core.table)), []];
    this.#tell('restart', this.#log.length === 0 ? 'from a snapshot' : 'from the log');
    this.#core = this.#replayed();
    // The order of the keys is not stored.
    this.#passed.clear();
  }

  #replayed(): Core {
    const table = new Table(this.#settings);
    if (this.#snapshot !== undefined) restoreInto(table, structuredClone(this.#snapshot));
    for (const fact of this.#log) table.apply(fact);
    return new Core(table, this.#settings, { entropy: seededEntropy(1), names: ['a', 'b'], now: this.#now });
  }
}

it.each([
  ['Jobs start by priority, keys take turns, and those of a key start in the order in which they came due', false],
  ['Jobs that never wait for a time keep their order though the clock is set back', true],
])('%s', (_, isUnsteady) => {
  for (let seed = 1; seed <= rounds(100); seed += 1) {
    const order = new Order(new LongRun(Math.imul(seed, 0x9e3779b1)), isUnsteady);
    try {
      for (let step = 0; step < 150; step += 1) order.step(`j${step}`);
    } catch (error) {
      assert.fail(`${order.story.join('\n')}\nWith the seed ${seed}: ${String(error)}`);
    }
  }
});
