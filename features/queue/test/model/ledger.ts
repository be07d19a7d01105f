// The promises of a queue. It compares what the log has saved with what has really run, and uses nothing of the queue's own table.
import { ValueCodec } from '@muster/rexi';
import type { FailedJob, Outcome, Start } from '../../src/protocol.ts';
import type { Fact, Finished } from '../../src/state/facts.ts';
import type { Rate, Settings } from '../../src/state/settings.ts';
import type { World } from './world.ts';

type Of<Kind> = Extract<Fact, readonly [Kind, ...unknown[]]>;

const codec = new ValueCodec({ limits: { bytes: 2 ** 30, items: 2 ** 30 } });
export const unpack = (bytes: Uint8Array): unknown => codec.unpack(bytes);
export const copy = <T>(value: T): T => unpack(codec.pack(value)) as T;

/** Arguments and results. Each add has a number of its own, and a result has the fence of its attempt. */
export interface Numbered {
  readonly number: number;
  /** The job adds two children, whose numbers are negative, and waits for them. */
  readonly isParent?: boolean;
  /** Of a child: the id of its parent. */
  readonly parent?: string;
  readonly padding?: Uint8Array | undefined;
}

export const numberOf = (value: unknown): number | undefined =>
  (unpack(value as Uint8Array) as Numbered | undefined)?.number;

export interface Entry extends Pick<Numbered, 'isParent' | 'parent'> {
  /** `onFailed` has added it. */
  readonly isHandler: boolean;
  /** Whether its failure must add such a job. */
  readonly isReported: boolean;
  readonly number: number | undefined;
  readonly key: string | undefined;
  readonly unique: string | undefined;
  state: 'open' | Finished;
  isRemoved: boolean;
  retries: number;
  /** Of its last attempt. */
  fence: number;
  /** True time. */
  startedAt: number;
}

/** A start that the log has. */
interface Claim {
  readonly id: string;
  readonly runner: string;
  readonly entry: Entry;
  isOver: boolean;
  hasBegun: boolean;
  outcome?: Outcome;
}

export class Ledger {
  readonly jobs: Map<string, Entry> = new Map();
  /** The numbers of all adds that the log has. */
  readonly added: Set<number> = new Set();
  /** The id that the last add of a child has given, by its number. */
  readonly childIds: Map<number, string> = new Map();
  /** The attempts that really run, by fence. */
  readonly alive: Map<number, Claim> = new Map();
  /** Failed jobs for which `onFailed` has not added one. */
  readonly unhandled: Set<string> = new Set();
  /** Children for which `onFailed` has added one before their parent's end, and that were not removed. */
  readonly handledEarly: Set<string> = new Set();
  /** Children that a service has tried to remove. */
  readonly dismissed: Set<string> = new Set();
  begun = 0;
  /** The last time for which the schedule has added a job. */
  occurred: number | undefined;
  readonly #world: World;
  readonly #settings: Settings;
  readonly #claims: Map<number, Claim> = new Map();
  /** The jobs that have finished at least once. */
  readonly #finished: Set<string> = new Set();
  readonly #starts: Map<string, number[]> = new Map();

  constructor(world: World, settings: Settings) {
    this.#world = world;
    this.#settings = settings;
  }

  saved(fact: Fact): void {
    if (fact[0] === 'add') this.#add(fact);
    else if (fact[0] === 'start') for (const id of fact[4]) this.#claim(id, fact);
    else if (fact[0] === 'lease' && fact[4]) for (const fence of fact[4][2]) this.#permit(fence, fact[4][0]);
    else if (fact[0] === 'end') this.#end(fact);
    else if (fact[0] === 'finish') this.#change(fact[1], { state: fact[3] });
    else if (fact[0] === 'retry') this.#retry(fact[1]);
    else if (fact[0] === 'remove') for (const id of fact[1]) this.#remove(id);
  }

  /** Whether the queue must still keep the children of this job. */
  isUnfinished(parent: string): boolean {
    return !this.#finished.has(parent);
  }

  #retry(id: string): void {
    const { parent, retries = 0 } = this.jobs.get(id) ?? {};
    this.#change(id, { state: 'open', retries: retries + 1 });
    if (parent !== undefined && this.jobs.get(parent)?.state === 'open') this.unhandled.delete(id);
  }

  #remove(id: string): void {
    const { parent, number = 0 } = this.jobs.get(id) ?? {};
    this.#change(id, { isRemoved: true });
    this.handledEarly.delete(id);
    this.#world.check(!this.unhandled.has(id), `${id} is removed, and its failure was not reported.`);
    // A parent that has finished adds it again if it is retried. One that goes on must find it.
    if (parent !== undefined && (this.#finished.has(parent) || this.dismissed.has(id))) this.added.delete(number);
  }

  #handle(failed: string): void {
    const { parent } = this.jobs.get(failed) ?? {};
    this.#world.check(this.unhandled.delete(failed), `A job handles a failure of ${failed} that there was not.`);
    if (parent !== undefined && this.isUnfinished(parent)) this.handledEarly.add(failed);
  }

  #change(id: string, change: Partial<Entry>): void {
    this.#world.tell(`log: ${id} ${JSON.stringify(change)}`);
    Object.assign(this.jobs.get(id) ?? {}, change);
    if (change.state === 'cancelled') this.#finished.add(id);
  }

  #add([, id, , key, , addedAt, , args, options, unique]: Of<'add'>): void {
    const [world, number] = [this.#world, numberOf(args)];
    world.tell(`log: ${id} is added (number ${number}, key ${key}, unique ${unique})`);
    const {
      isParent = false,
      parent,
      id: failed,
    } = (unpack(args as Uint8Array) ?? {}) as Numbered & Partial<FailedJob>;
    const isHandler = failed !== undefined;
    const followsFailure = isHandler || this.jobs.get(parent ?? '')?.isHandler === true;
    if (isHandler) this.#handle(failed);
    else if (number === undefined) this.#occur(addedAt);
    else {
      world.check(!this.added.has(number), `The add ${number} has made two jobs.`);
      this.added.add(number);
    }
    this.jobs.set(id, {
      number,
      key,
      unique,
      isHandler,
      isReported: options?.onFailed !== undefined || (this.#settings.onFailed !== undefined && !followsFailure),
      isParent,
      ...(parent && { parent }),
      state: 'open',
      isRemoved: false,
      retries: 0,
      fence: 0,
      startedAt: -1,
    });
  }

  #occur(at: number): void {
    const [schedule] = this.#settings.schedules.values();
    const due = this.occurred === undefined ? at : schedule!.next(this.occurred)!;
    this.#world.check(schedule!.missed === 'all' ? at === due : at >= due, `The schedule gave ${at}, not ${due}.`);
    this.occurred = at;
  }

  #claim(id: string, [, runner, , at, , isGated]: Of<'start'>): void {
    const [world, entry, fence] = [this.#world, this.jobs.get(id), this.#claims.size + 1];
    world.tell(`log: ${id} goes to ${runner} as ${fence}`);
    if (entry?.state !== 'open') return world.check(false, `${id} starts, but is ${entry?.state}.`);
    Object.assign(entry, { fence, startedAt: world.clock.now() });
    this.#claims.set(fence, { id, runner, entry, isOver: false, hasBegun: false });
    if (isGated !== true) this.#permit(fence, at);
  }

  #permit(fence: number, at: number): void {
    const { entry } = this.#claims.get(fence)!;
    this.#count('the queue', this.#settings.rate, at);
    if (entry.key !== undefined) this.#count(entry.key, this.#settings.perKey.rate, at);
  }

  /** Rates go by the time of day, so they hold only while that is right. */
  #count(whose: string, rate: Rate | undefined, at: number): void {
    if (rate === undefined || !this.#world.isSteady) return;
    const times = this.#starts.get(whose) ?? [];
    this.#world.check(at - (times.at(-rate.max) ?? -Infinity) >= rate.ms, `The rate of ${whose} is exceeded.`);
    this.#starts.set(whose, [...times.slice(-rate.max), at]);
  }

  #end([, id, , outcome, next, result, error]: Of<'end'>): void {
    const [world, fence] = [this.#world, this.jobs.get(id)?.fence ?? 0];
    const claim = this.#claims.get(fence);
    world.tell(`log: ${fence} of ${id} has ended as ${outcome}`);
    if (claim === undefined) return world.check(false, `${id} ends, but has not started.`);
    claim.isOver = true;
    if (typeof next === 'string') claim.entry.state = next;
    if (typeof next === 'string') this.#finished.add(id);
    if (next === 'failed' && claim.entry.isReported) this.unhandled.add(id);
    world.check(!this.alive.has(fence), `The queue has given up ${fence} of ${id}, which still runs.`);
    // Of a runner that it has given up, the queue knows nothing.
    if (error?.code === 'down') return;
    const real = claim.hasBegun ? claim.outcome?.is : 'refused';
    world.check(outcome === real, `The queue has ${fence} of ${id} as ${outcome}, but it was ${real}.`);
    if (result !== undefined) world.check(numberOf(result) === fence, `${id} has the result of another attempt.`);
  }

  /** A job really begins. */
  begin({ id, fence }: Start, args: Uint8Array, runner: string): void {
    const [world, claim, { concurrency, perNode, perKey }] = [this.#world, this.#claims.get(fence), this.#settings];
    world.tell(`${runner}: ${fence} of ${id} begins`);
    if (claim?.id !== id || claim.runner !== runner || claim.isOver || claim.hasBegun)
      return world.check(false, `${fence} of ${id} begins, but the log does not have it at ${runner}.`);
    const { number, key, unique } = claim.entry;
    world.check(claim.entry.isHandler || numberOf(args) === number, `${id} begins with the arguments of another add.`);
    const limit = (max: number, of: string, counts: (other: Claim) => boolean): void =>
      world.check([...this.alive.values()].filter(counts).length < max, `More than ${max} of ${of} run at once.`);
    limit(1, id, (other) => other.id === id);
    // Parents lend their slots only to children.
    const takesSlot = ({ entry }: Claim): boolean => entry.isParent !== true || claim.entry.parent === undefined;
    const isBorrowing = ({ entry }: Claim): boolean => entry.parent !== undefined && claim.entry.parent === undefined;
    const slots = (max: number, of: string, counts: (other: Claim) => boolean): void =>
      limit(max, of, (other) => takesSlot(other) && !isBorrowing(other) && counts(other));
    slots(concurrency, 'the queue', () => true);
    slots(perNode, runner, (other) => other.runner === runner);
    if (key !== undefined) slots(perKey.concurrency, key, ({ entry }) => entry.key === key);
    if (unique !== undefined) limit(1, unique, ({ entry }) => entry.unique === unique);
    claim.hasBegun = true;
    this.alive.set(fence, claim);
    this.begun += 1;
  }

  /** Nothing of it runs any more. */
  die(fence: number, outcome: Outcome): void {
    this.#world.tell(`${fence} is dead: ${outcome.is}`);
    Object.assign(this.alive.get(fence) ?? {}, { outcome });
    this.alive.delete(fence);
  }
}
