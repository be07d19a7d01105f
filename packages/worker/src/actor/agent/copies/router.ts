import type { Timer } from '@muster/base';
import { messageOf, pause } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import type { ExecutorEvents, JobEntry, Task } from '../../../contract/executor.ts';
import type { JobView, SessionView } from '../../../contract/views.ts';
import type { ActorsOptions } from '../actors-options.ts';
import { isPinned, readAddress } from '../address.ts';
import type { MessageListener } from '../life/message.ts';
import type { Deadlocks } from './deadlocks.ts';
import type { Hosting, Place } from './hosting.ts';
import type { Post, Receipt, Word } from './post.ts';
import { RemoteExecutor } from './remote-executor.ts';
import type { Placed } from './roll.ts';
import type { Refused } from './visit.ts';
import { Visit } from './visit.ts';

interface RouterOptions extends Pick<ActorsOptions, 'clock' | 'fail' | 'answer' | 'nextTask' | 'logs'> {
  readonly hosting: Hosting;
  readonly post: Post;
  readonly deadlocks: Deadlocks;
  /** The actors of this node. */
  readonly enter: (job: JobView, told: MessageListener) => void;
  readonly leave: (job: JobView) => void;
  readonly entryOf: (job: string) => JobEntry | undefined;
}

/** A message of this node, or a visit, from when it arrives until it has entered an actor here or has ended. */
interface Trip extends Placed {
  readonly job: JobView;
  readonly told: MessageListener;
  readonly name: string;
  readonly joins: boolean;
  /** Of a visit: how far its sender had read the roll. */
  readonly seen?: number | undefined;
  /** How often it may still be repeated although it is in doubt. */
  repeats: number;
  /** The address of the node that has it. */
  at?: string | undefined;
  /** Of the letter that has brought it there. */
  receipt?: Receipt;
  /** It has begun there. */
  executor?: RemoteExecutor;
  /** Since when nothing but the database or a host is missing. */
  stuckAt?: number | undefined;
}

/** Milliseconds until a refused message is tried again, if the roll does not change before. */
const retryMs = 25;
/** A try looks at all messages that wait, so it comes later for each so many. */
const tripsPerRetry = 500;
/** Milliseconds for which a message waits for the database, or for any copy that hosts its kind. */
const patienceMs = 10_000;
/** Milliseconds for which the relay counts as failing. */
const restMs = 2_500;
/** Milliseconds for which the last letters of a node that has left the roll may still arrive. */
const lastLettersMs = 1_000;
const visitWords: ReadonlySet<string> = new Set(['start', 'credit', 'noted', 'answer', 'abort', 'cancel']);
const tooOld: Refused = {
  code: 'version_mismatch',
  text: 'One copy of the service runs Muster 0.5, and another runs a version that works only with 0.6 and later. Stop the copies of 0.5, or upgrade all to 0.6 first.',
  detail: 'copy',
};
const elsewhere: Refused = { code: 'maintenance', text: 'The actor is in another copy.', detail: 'moved' };

/**
 * Brings each message to the one node that may run its actor, in order. A message that has not begun follows the actor without a word to
 * its caller. One that may have begun is never repeated, unless that is harmless, as with an idempotency key.
 */
export class Router {
  readonly #options: RouterOptions;
  /** By the number of their task. */
  readonly #trips: Map<number, Trip> = new Map();
  /** By actor, oldest first: those that have not begun. */
  readonly #lines: Map<string, Trip[]> = new Map();
  /** The actors with messages that no node has. */
  readonly #held: Set<string> = new Set();
  /** By the address of their node. */
  readonly #guests: Map<string, { readonly session: SessionView; readonly visits: Map<number, Visit> }> = new Map();
  /** Nodes on the roll, and whether they have said that they read no more letters. */
  readonly #known: Map<string, boolean> = new Map();
  #retry: Timer | undefined;
  #restsUntil = -Infinity;
  #isJoining = false;
  #isClosed = false;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  /** @throws ClusterError `bad_options` for a cast without an actor */
  enter(job: JobView, told: MessageListener, seen?: number): void {
    const trip = this.#tripOf(job, told, seen);
    this.#line(trip);
    this.#route(trip.name);
    if (!this.#options.hosting.membership.hasJoined && !this.#isJoining) this.#join();
  }

  /** For a message that does not need the router. It still keeps its place if a new copy takes the actor before its turn. */
  enterAlone(job: JobView, told: MessageListener): void {
    const { enter, hosting } = this.#options;
    const tripOf = (): Trip | undefined =>
      hosting.membership.isAlone && hosting.membership.isHeld ? undefined : this.#tripOf(job, told);
    enter(job, this.#following(told, tripOf));
  }

  #tripOf(job: JobView, told: MessageListener, seen?: number): Trip {
    const { kind = '', order, concurrent, rules } = job.entry.actor ?? {};
    const {
      key,
      isKeyed,
      from,
      joins = order === 'exit' || order === 'down',
    } = readAddress(job.task.shard, job.entry.name);
    const pin = this.#options.hosting.hasSiblings && isPinned(job.task.shard) ? this.#options.logs.node : undefined;
    if (from !== undefined && concurrent === false && !(job instanceof Visit))
      this.#options.deadlocks.add(job, from, `${kind}/${key}`);
    // Messages to a run may arrive twice. Nobody else would repeat those to the list of runs, or keep their order.
    const repeats = isKeyed || (rules?.isOwn === true && concurrent === false) ? 3 : 0;
    return { job, told, kind, key, pin, joins, name: `${kind}/${key}`, repeats, seen };
  }

  /** False: a message may go straight into its actor, since there is no other copy, no earlier message waits, and no pin is to be noted. */
  get isNeeded(): boolean {
    const { hosting } = this.#options;
    return !hosting.isAlone || hosting.hasSiblings || this.#lines.size > 0;
  }

  /** The caller leaves. Another node may have begun its message without a word, and needs this one for the handler's requests. */
  follow(job: JobView): void {
    const trip = this.#trips.get(job.task.id);
    if (trip?.at !== undefined) this.#event(trip, 'taken', []);
  }

  leave(job: JobView): void {
    this.#options.deadlocks.delete(job);
    const trip = this.#trips.get(job.task.id);
    if (trip === undefined) return;
    this.#end(trip);
    if (trip.at !== undefined && trip.executor?.isOpen !== false)
      this.#send(trip.at, job.task.id, 'cancel', job.lost === undefined ? [] : [job.lost]);
    else if (trip.at === undefined) trip.told.refuse(new ClusterError('cancelled', 'The message was cancelled.'));
  }

  /** The roll has another entry. */
  changed(): void {
    const { hosting, clock } = this.#options;
    const { members } = hosting.membership.roll;
    for (const address of members.keys()) if (!this.#known.has(address)) this.#known.set(address, false);
    for (const address of this.#known.keys()) {
      if (members.has(address)) continue;
      this.#known.delete(address);
      clock.after(lastLettersMs, () => this.#known.has(address) || this.broke(address, 'it has ended or is cut off'));
    }
    this.#routeHeld();
    this.#options.deadlocks.check(hosting.membership.roll);
  }

  heard(from: string, { id, say, args }: Word): void {
    if (say === 'message') return this.#visit(from, id, args[0] as Task, args[1] as number | undefined);
    if (say === 'bye') return this.#left(from);
    const visit = visitWords.has(say) ? this.#guests.get(from)?.visits.get(id) : undefined;
    if (visit !== undefined) return (visit[say as 'abort'] as (...args: unknown[]) => void)(...args);
    const trip = visitWords.has(say) ? undefined : this.#trips.get(id);
    if (trip?.at !== from) return;
    if (say === 'refused') return this.#refused(trip, args[0] as Refused);
    if (say !== 'done') return this.#event(trip, say as keyof ExecutorEvents, args);
    this.#end(trip);
    this.#options.answer(trip.job, args[0] as Uint8Array);
  }

  /**
   * Words between this node and that one, or all others, may have been lost. `isUnsent`: none has ever left.
   * `read`: that node has read no letter with a higher number.
   */
  broke(address: string | undefined, why: string, isUnsent: boolean = false, read: number = Infinity): void {
    if (address === undefined && !isUnsent) this.#restsUntil = this.#options.clock.now() + restMs;
    for (const [from, { visits }] of this.#guests) {
      if (from !== (address ?? from)) continue;
      this.#guests.delete(from);
      for (const visit of visits.values()) visit.cancel(`The copy of its caller cannot be reached: ${why}.`);
    }
    if (address !== undefined) this.#options.post.forget(address);
    for (const trip of [...this.#trips.values()]) {
      if (trip.at === undefined || trip.at !== (address ?? trip.at)) continue;
      const text = `The copy of the service that runs actor ${trip.name} cannot be reached: ${why}.`;
      const isUnread = trip.executor === undefined && (trip.receipt?.letter ?? Infinity) > read;
      if (isUnread || (isUnsent && this.#options.hosting.isAlone)) this.#again(trip);
      else if (isUnsent) this.#fail(trip, { code: 'unavailable', text: `${text} Nothing was sent.`, detail: 'copy' });
      else if (trip.executor === undefined && (trip.repeats -= 1) >= 0) this.#again(trip);
      else
        this.#fail(trip, { code: 'executor_lost', text: `${text} The message may have taken effect.`, detail: 'copy' });
    }
  }

  /** This node closes. Runs and catalogs would wait for messages that are parked there, whose callers repeat them anyway. */
  endParked(): void {
    const text = 'The copy of the service that ran the actor is closing.';
    for (const visit of [...this.#guests.values()].flatMap(({ visits }) => [...visits.values()])) {
      const { rules, concurrent } = visit.entry.actor ?? {};
      if (rules?.isOwn === true && concurrent === true && !visit.hasReturned)
        visit.refuse({ code: 'executor_lost', text, detail: 'copy' });
    }
  }

  /**
   * The actors of this node have ended. After `bye`, the others repeat whatever it has not answered. So that waits for answers that are
   * still held back, as for the index of reminders.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    const { hosting, clock } = this.#options;
    for (const trip of [...this.#trips.values()]) if (trip.job instanceof Visit) this.#fail(trip, elsewhere);
    const open = (): Visit[] => [...this.#guests.values()].flatMap(({ visits }) => [...visits.values()]);
    const until = clock.now() + patienceMs;
    while (open().length > 0 && clock.now() < until) await pause(retryMs, { clock });
    const text = 'The copy of the service that ran the actor has closed. The message may have taken effect.';
    for (const visit of open()) visit.refuse({ code: 'executor_lost', text, detail: 'copy' });
    for (const address of hosting.others) this.#send(address, 0, 'bye', []);
  }

  #send(to: string, id: number, say: string, args: readonly unknown[]): Receipt {
    return this.#options.post.send(to, { id, say, args });
  }

  /** The first messages hear why the database cannot be used. */
  #join(): void {
    const failed = (cause: unknown): void => {
      for (const trip of [...this.#trips.values()]) {
        const text = `The actor ${trip.name} cannot run: its log cannot be used: ${messageOf(cause)}`;
        this.#fail(trip, cause instanceof ClusterError ? cause : new ClusterError('unavailable', text, { cause }));
      }
    };
    this.#isJoining = true;
    void this.#options.hosting.membership
      .announce()
      .catch(failed)
      .finally(() => (this.#isJoining = false));
  }

  #line(trip: Trip): void {
    const { id } = trip.job.task;
    const line = this.#lines.get(trip.name) ?? [];
    line.splice(line.findLastIndex(({ job }) => job.task.id < id) + 1, 0, trip);
    this.#lines.set(trip.name, line);
    this.#trips.set(id, trip);
  }

  #unline(trip: Trip): void {
    const line = this.#lines.get(trip.name) ?? [];
    if (line.includes(trip)) line.splice(line.indexOf(trip), 1);
    if (line.length === 0) this.#lines.delete(trip.name);
  }

  #end(trip: Trip): void {
    this.#trips.delete(trip.job.task.id);
    this.#unline(trip);
  }

  #fail(trip: Trip, { code, text, detail }: Refused): void {
    const error = new ClusterError(code, text, { detail });
    this.#end(trip);
    trip.executor?.close();
    if (trip.executor === undefined) trip.told.refuse(error);
    else this.#options.fail(trip.job, error);
  }

  #again(trip: Trip): void {
    trip.at = undefined;
    this.#hold(trip.name);
  }

  #hold(name: string): void {
    this.#held.add(name);
    if (this.#retry !== undefined) return;
    this.#retry = this.#options.clock.after(retryMs * (1 + Math.floor(this.#trips.size / tripsPerRetry)), () => {
      this.#retry = undefined;
      this.#routeHeld();
    });
  }

  #routeHeld(): void {
    for (const name of [...this.#held]) if (this.#held.delete(name)) this.#route(name);
  }

  /** No message passes an earlier one that waits, or that another node may still send back. */
  #route(name: string): void {
    const earlierAt = new Set<string>();
    let blocked: { readonly trip: Trip; readonly place: Place } | undefined;
    for (const trip of [...(this.#lines.get(name) ?? [])]) {
      if (trip.at !== undefined || !this.#trips.has(trip.job.task.id)) {
        if (trip.at !== undefined) earlierAt.add(trip.at);
        continue;
      }
      // Finding a place takes digests, and a burst must leave time for the renewal that it waits for.
      const isAlike = blocked?.trip.joins === trip.joins && blocked.trip.pin === trip.pin;
      const place = isAlike && blocked ? blocked.place : this.#placeOf(trip);
      const to = place === 'here' ? place : 'at' in place ? place.at : undefined;
      const isBehind = !trip.joins && (blocked !== undefined || [...earlierAt].some((at) => at !== to));
      if (to === undefined || isBehind || this.#known.get(to) === true) {
        blocked = { trip, place };
        this.#wait(trip, place);
      } else if (to === 'here') this.#enterHere(trip);
      else if (trip.job instanceof Visit) this.#fail(trip, elsewhere);
      else {
        earlierAt.add(to);
        trip.at = to;
        trip.receipt = this.#send(to, trip.job.task.id, 'message', [
          trip.job.task,
          this.#options.hosting.membership.position,
        ]);
      }
    }
  }

  /** A message waits while the relay fails, since one that was given to it is in doubt. */
  #placeOf(trip: Trip): Place {
    const { hosting, clock } = this.#options;
    const place = hosting.placeOf(trip, trip.joins);
    if (place === 'here' || !('at' in place)) return place;
    // With an older roll than its sender's, this node would send a visit back, and then take later ones.
    const isBehind = (trip.seen ?? 0) > hosting.membership.position;
    return isBehind || clock.now() < this.#restsUntil ? { waitsFor: 'database' } : place;
  }

  #wait(trip: Trip, place: Place): void {
    const lacks = typeof place === 'object' && 'waitsFor' in place ? place.waitsFor : 'move';
    const now = this.#options.clock.now();
    trip.stuckAt = lacks === 'move' ? undefined : (trip.stuckAt ?? now);
    const why =
      lacks === 'host'
        ? `No copy of the service hosts actors of "${trip.kind}". Start one without work: false.`
        : 'This copy of the service cannot reach the database, and so does not know where it runs.';
    const text = `The actor ${trip.name} cannot be reached. ${why}`;
    if (lacks === 'host' && trip.job instanceof Visit) this.#fail(trip, elsewhere);
    else if (now - (trip.stuckAt ?? now) < patienceMs) this.#hold(trip.name);
    else this.#fail(trip, lacks === 'upgrade' ? tooOld : { code: 'unavailable', text, detail: 'copy' });
  }

  #enterHere(trip: Trip): void {
    const { job, told } = trip;
    const { hosting, enter } = this.#options;
    this.#end(trip);
    if (trip.pin !== undefined && job.entry.actor?.order === undefined) hosting.pin(trip.name);
    const listener = this.#following(told, () => (job instanceof Visit ? undefined : trip));
    try {
      enter(job, listener);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      listener.refuse(error);
    }
  }

  /** Puts a message back in line if its actor leaves. Without a trip, its caller hears of that. */
  #following(told: MessageListener, tripOf: () => Trip | undefined): MessageListener {
    let isOver = false;
    const refuse = (error: ClusterError): void => {
      if (isOver) return;
      const trip = error.code === 'maintenance' && error.detail === 'moved' ? tripOf() : undefined;
      if (trip === undefined || trip.joins) return told.refuse(error);
      // The actor is in the middle of a step, and would report the message as cancelled.
      isOver = true;
      this.#line(trip);
      this.#hold(trip.name);
      void Promise.resolve().then(() => this.#options.leave(trip.job));
    };
    return { turn: told.turn, refuse };
  }

  #refused(trip: Trip, refusal: Refused): void {
    const hasMoved = refusal.code === 'maintenance' && /^(moved|closing|home .+|)$/.test(refusal.detail ?? '');
    const missesRun = trip.joins && trip.job.entry.actor?.order === undefined;
    if (hasMoved && trip.executor === undefined && !missesRun) this.#again(trip);
    else this.#fail(trip, refusal);
  }

  /** A message gets its turn here with the first news of it. */
  #event(trip: Trip, event: keyof ExecutorEvents, args: readonly unknown[]): void {
    const { job, told, at = '' } = trip;
    if (trip.executor === undefined) {
      const send = (say: string, ...given: unknown[]): void => void this.#send(at, job.task.id, say, given);
      trip.executor = new RemoteExecutor(this.#options.clock, send);
      this.#unline(trip);
      told.turn({ executor: trip.executor, actor: 0, failed: () => undefined });
    }
    try {
      if (event !== 'taken') trip.executor.heard(event, args);
    } catch (error) {
      this.#send(at, job.task.id, 'cancel', []);
      this.#fail(trip, { code: 'protocol_error', text: `Another copy has sent ${messageOf(error)}`, detail: '' });
    }
  }

  #left(address: string): void {
    if (this.#known.has(address)) this.#known.set(address, true);
    for (const trip of this.#trips.values()) if (trip.at === address && trip.executor === undefined) this.#again(trip);
    this.broke(address, 'it has closed');
  }

  /** The actor may be on its way to a copy that has the handler. */
  #lacks({ job, shard }: Task): Refused {
    const { hosting, logs } = this.#options;
    const [kind = '', handler] = job.split('.');
    const actor = { kind, key: readAddress(shard, job).key, pin: isPinned(shard) ? logs.node : undefined };
    if (hosting.placeOf(actor) !== 'here') return elsewhere;
    const text = `The actor ${kind}/${actor.key} runs in another copy of the service, whose code has no handler "${handler}". Try again when that copy has been replaced.`;
    return { code: 'unknown_job', text, detail: 'copy' };
  }

  #visit(from: string, id: number, task: Task, seen: number | undefined): void {
    const { entryOf, nextTask, clock, leave, hosting } = this.#options;
    if (this.#isClosed) return;
    const entry = entryOf(task.job);
    const tell = (say: string, ...args: unknown[]): void => void this.#send(from, id, say, args);
    // Only a copy of 0.5 does not say how far it has read the roll.
    if (seen === undefined) return tell('refused', tooOld);
    if (entry?.actor === undefined || !hosting.shares(entry.actor.rules)) return tell('refused', this.#lacks(task));
    const guest = this.#guests.get(from) ?? {
      session: { incarnation: from, isGuest: true, supports: () => false, lostBy: undefined },
      visits: new Map<number, Visit>(),
    };
    this.#guests.set(from, guest);
    const over = (): void => {
      guest.visits.delete(id);
      const trip = this.#trips.get(visit.task.id);
      if (trip !== undefined) this.#end(trip);
      // The actor may be in the middle of a step.
      void Promise.resolve().then(() => leave(visit));
    };
    const visit: Visit = new Visit({ ...guest, entry, task: { ...task, id: nextTask() }, clock, tell, over });
    guest.visits.set(id, visit);
    this.enter(visit, visit, seen);
  }
}
