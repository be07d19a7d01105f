// Routes actor messages between the copies of a service.
//
// Outgoing: `enter` queues a message per actor, and `#route` delivers it here, sends it to the owner, or lets it wait.
// `heard` passes the owner's events to a `RemoteExecutor`. Incoming: `#accept` wraps another copy's message in an
// `InboundCall`, which is routed like a local one. `broke` retries or fails the calls that the relay may have lost.

import type { Timer } from '@muster/base';
import { messageOf, pause } from '@muster/base';
import { withoutAttachments } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { ExecutorEvents, JobEntry, JobView, SessionView, Task } from '@muster/worker/extension';
import type { ActorsOptions } from '../actors-options.ts';
import { isPinned, readAddress } from '../address.ts';
import type { MessageListener } from '../life/message.ts';
import type { DeadlockDetector } from './deadlock-detector.ts';
import type { ActorOwnership, Destination } from './actor-ownership.ts';
import type { RelayChannel, Receipt, RelayCall } from './relay-channel.ts';
import { RemoteExecutor } from './remote-executor.ts';
import type { ActorIdentity } from './actor-directory.ts';
import type { Refused } from './inbound-call.ts';
import { InboundCall } from './inbound-call.ts';

interface RouterOptions extends Pick<ActorsOptions, 'clock' | 'fail' | 'answer' | 'nextTask' | 'logs'> {
  readonly ownership: ActorOwnership;
  readonly channel: RelayChannel;
  readonly deadlocks: DeadlockDetector;
  /** Delivers a message to the actors of this node. */
  readonly enter: (job: JobView, told: MessageListener) => void;
  readonly leave: (job: JobView) => void;
  readonly entryOf: (job: string) => JobEntry | undefined;
}

/** A local or inbound message, from its arrival until it has entered an actor here or has ended. */
interface RoutedCall extends ActorIdentity {
  readonly job: JobView;
  readonly told: MessageListener;
  readonly name: string;
  readonly joins: boolean;
  /** For an inbound call: how far its sender had read the directory. */
  readonly seen?: number | undefined;
  /** How often it may still be retried while its outcome is unknown. */
  repeats: number;
  /** The address of the node that has it. */
  at?: string | undefined;
  /** Identifies the relay message that carried it there. */
  receipt?: Receipt;
  /** Set once it has begun there. */
  executor?: RemoteExecutor;
  /** Since when it has waited for the database or for a host. */
  stuckAt?: number | undefined;
}

/** Milliseconds until a refused message is tried again, if the directory does not change before. */
const retryMs = 25;
/** A retry scans all waiting messages, so it is delayed by another `retryMs` for each this many. */
const callsPerRetry = 500;
/** Milliseconds for which a message waits for the database, or for any copy that hosts its kind. */
const maxWaitMs = 10_000;
/** Milliseconds for which the relay counts as failing. */
const relayFailureMs = 2_500;
/** Milliseconds for which the last messages of a node that has left the directory may still arrive. */
const lateMessagesMs = 1_000;
const inboundMethods: ReadonlySet<string> = new Set(['start', 'credit', 'noted', 'answer', 'abort', 'cancel']);
const tooOld: Refused = {
  code: 'version_mismatch',
  text: 'One copy of the service runs Muster 0.5, and another runs a version that works only with 0.6 and later. Stop the copies of 0.5, or upgrade all to 0.6 first.',
  detail: 'copy',
};
const elsewhere: Refused = { code: 'maintenance', text: 'The actor is in another copy.', detail: 'moved' };

/**
 * Routes each message, in order, to the one node among a service's copies that may run its actor. A message that has
 * not begun follows a moving actor, unnoticed by its caller. One that may have begun is retried only if that is
 * harmless, as with an idempotency key.
 */
export class Router {
  readonly #options: RouterOptions;
  /** By the number of their task. */
  readonly #calls: Map<number, RoutedCall> = new Map();
  /** The messages that have not begun, by actor, oldest first. */
  readonly #queues: Map<string, RoutedCall[]> = new Map();
  /** The actors with messages that wait to be routed. */
  readonly #held: Set<string> = new Set();
  /** Inbound calls, by the address of the caller's node. */
  readonly #guests: Map<string, { readonly session: SessionView; readonly inboundCalls: Map<number, InboundCall> }> =
    new Map();
  /** The nodes in the directory, and whether each has said `bye`. */
  readonly #known: Map<string, boolean> = new Map();
  #retry: Timer | undefined;
  #relayFailsUntil = -Infinity;
  #isJoining = false;
  #isClosed = false;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  /** @throws ClusterError `bad_options` for a cast without an actor */
  enter(job: JobView, told: MessageListener, seen?: number): void {
    const call = this.#callOf(job, told, seen);
    this.#enqueue(call);
    this.#route(call.name);
    if (!this.#options.ownership.membership.hasJoined && !this.#isJoining) this.#join();
  }

  /**
   * For a message that needs no routing. It keeps its position in the queue if a new copy takes the actor before it
   * starts.
   */
  enterAlone(job: JobView, told: MessageListener): void {
    const { enter, ownership } = this.#options;
    const callOf = (): RoutedCall | undefined =>
      ownership.membership.isAlone && ownership.membership.isHeld ? undefined : this.#callOf(job, told);
    enter(job, this.#following(told, callOf));
  }

  #callOf(job: JobView, told: MessageListener, seen?: number): RoutedCall {
    const { kind = '', order, concurrent, rules } = job.entry.actor ?? {};
    const {
      key,
      isKeyed,
      from,
      joins = order === 'exit' || order === 'down',
    } = readAddress(job.task.shard, job.entry.name);
    const pin = this.#options.ownership.hasSiblings && isPinned(job.task.shard) ? this.#options.logs.node : undefined;
    if (from !== undefined && concurrent === false && !(job instanceof InboundCall))
      this.#options.deadlocks.add(job, from, `${kind}/${key}`);
    // Messages to a workflow may arrive twice. Nothing else would retry those to the list of workflows, or keep their
    // order.
    const repeats = isKeyed || (rules?.isOwn === true && concurrent === false) ? 3 : 0;
    return { job, told, kind, key, pin, joins, name: `${kind}/${key}`, repeats, seen };
  }

  /** False: a message may go straight into its actor, since there is no other copy, no earlier message waits, and no pin is to be noted. */
  get isNeeded(): boolean {
    const { ownership } = this.#options;
    return !ownership.isAlone || ownership.hasSiblings || this.#queues.size > 0;
  }

  /**
   * Called when the caller stops waiting. Another node may have silently begun its message, and needs this node for the
   * handler's requests.
   */
  follow(job: JobView): void {
    const call = this.#calls.get(job.task.id);
    if (call?.at !== undefined) this.#event(call, 'taken', []);
  }

  leave(job: JobView): void {
    this.#options.deadlocks.delete(job);
    const call = this.#calls.get(job.task.id);
    if (call === undefined) return;
    this.#end(call);
    if (call.at !== undefined && call.executor?.isOpen !== false)
      this.#send(call.at, job.task.id, 'cancel', job.lost === undefined ? [] : [job.lost]);
    else if (call.at === undefined) call.told.refuse(new ClusterError('cancelled', 'The message was cancelled.'));
  }

  /** Called after each new entry of the directory. */
  changed(): void {
    const { ownership, clock } = this.#options;
    const { members } = ownership.membership.directory;
    for (const address of members.keys()) if (!this.#known.has(address)) this.#known.set(address, false);
    for (const address of this.#known.keys()) {
      if (members.has(address)) continue;
      this.#known.delete(address);
      clock.after(lateMessagesMs, () => this.#known.has(address) || this.broke(address, 'it has ended or is cut off'));
    }
    this.#routeHeld();
    this.#options.deadlocks.check(ownership.membership.directory);
  }

  heard(from: string, { id, say, args }: RelayCall): void {
    if (say === 'message') return this.#accept(from, id, taskIn(args), args[1] as number | undefined);
    if (say === 'bye') return this.#left(from);
    const inbound = inboundMethods.has(say) ? this.#guests.get(from)?.inboundCalls.get(id) : undefined;
    if (inbound !== undefined) return (inbound[say as 'abort'] as (...args: unknown[]) => void)(...args);
    const call = inboundMethods.has(say) ? undefined : this.#calls.get(id);
    if (call?.at !== from) return;
    if (say === 'refused') return this.#refused(call, args[0] as Refused);
    if (say !== 'done') return this.#event(call, say as keyof ExecutorEvents, args);
    this.#end(call);
    this.#options.answer(call.job, args[0] as Uint8Array);
  }

  /**
   * Calls between this node and that one, or all others, may have been lost. `isUnsent`: none was ever sent. `read`:
   * that node has read no relay message with a higher number.
   */
  broke(address: string | undefined, why: string, isUnsent: boolean = false, read: number = Infinity): void {
    if (address === undefined && !isUnsent) this.#relayFailsUntil = this.#options.clock.now() + relayFailureMs;
    for (const [from, { inboundCalls }] of this.#guests) {
      if (from !== (address ?? from)) continue;
      this.#guests.delete(from);
      for (const inbound of inboundCalls.values()) inbound.cancel(`The copy of its caller cannot be reached: ${why}.`);
    }
    if (address !== undefined) this.#options.channel.forget(address);
    for (const call of [...this.#calls.values()]) {
      if (call.at === undefined || call.at !== (address ?? call.at)) continue;
      const text = `The copy of the service that runs actor ${call.name} cannot be reached: ${why}.`;
      const isUnread = call.executor === undefined && (call.receipt?.sequenceNumber ?? Infinity) > read;
      if (isUnread || (isUnsent && this.#options.ownership.isAlone)) this.#retryLater(call);
      else if (isUnsent) this.#fail(call, { code: 'unavailable', text: `${text} Nothing was sent.`, detail: 'copy' });
      else if (call.executor === undefined && (call.repeats -= 1) >= 0) this.#retryLater(call);
      else
        this.#fail(call, { code: 'executor_lost', text: `${text} The message may have taken effect.`, detail: 'copy' });
    }
  }

  /** This node closes. Workflows and catalogs would wait for their parked messages, whose callers retry anyway. */
  endParked(): void {
    const text = 'The copy of the service that ran the actor is closing.';
    for (const inbound of [...this.#guests.values()].flatMap(({ inboundCalls }) => [...inboundCalls.values()])) {
      const { rules, concurrent } = inbound.entry.actor ?? {};
      if (rules?.isOwn === true && concurrent === true && !inbound.hasReturned)
        inbound.refuse({ code: 'executor_lost', text, detail: 'copy' });
    }
  }

  /**
   * Call it after the actors of this node have ended. After `bye`, other nodes retry whatever is unanswered. So `bye`
   * waits for answers that are still held back, for example until the index of reminders is written.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    const { ownership, clock } = this.#options;
    for (const call of [...this.#calls.values()]) if (call.job instanceof InboundCall) this.#fail(call, elsewhere);
    const open = (): InboundCall[] =>
      [...this.#guests.values()].flatMap(({ inboundCalls }) => [...inboundCalls.values()]);
    const until = clock.now() + maxWaitMs;
    while (open().length > 0 && clock.now() < until) await pause(retryMs, { clock });
    const text = 'The copy of the service that ran the actor has closed. The message may have taken effect.';
    for (const inbound of open()) inbound.refuse({ code: 'executor_lost', text, detail: 'copy' });
    for (const address of ownership.others) this.#send(address, 0, 'bye', []);
  }

  #send(to: string, id: number, say: string, args: readonly unknown[]): Receipt {
    return this.#options.channel.send(to, { id, say, args });
  }

  /** Joins the directory. If that fails, the waiting messages get the error. */
  #join(): void {
    const failed = (cause: unknown): void => {
      for (const call of [...this.#calls.values()]) {
        const text = `The actor ${call.name} cannot run: its log cannot be used: ${messageOf(cause)}`;
        this.#fail(call, cause instanceof ClusterError ? cause : new ClusterError('unavailable', text, { cause }));
      }
    };
    this.#isJoining = true;
    void this.#options.ownership.membership
      .announce()
      .catch(failed)
      .finally(() => (this.#isJoining = false));
  }

  #enqueue(call: RoutedCall): void {
    const { id } = call.job.task;
    const queue = this.#queues.get(call.name) ?? [];
    queue.splice(queue.findLastIndex(({ job }) => job.task.id < id) + 1, 0, call);
    this.#queues.set(call.name, queue);
    this.#calls.set(id, call);
  }

  #dequeue(call: RoutedCall): void {
    const queue = this.#queues.get(call.name) ?? [];
    if (queue.includes(call)) queue.splice(queue.indexOf(call), 1);
    if (queue.length === 0) this.#queues.delete(call.name);
  }

  #end(call: RoutedCall): void {
    this.#calls.delete(call.job.task.id);
    this.#dequeue(call);
  }

  #fail(call: RoutedCall, { code, text, detail }: Refused): void {
    const error = new ClusterError(code, text, { detail });
    this.#end(call);
    call.executor?.close();
    if (call.executor === undefined) call.told.refuse(error);
    else this.#options.fail(call.job, error);
  }

  #retryLater(call: RoutedCall): void {
    call.at = undefined;
    this.#hold(call.name);
  }

  #hold(name: string): void {
    this.#held.add(name);
    if (this.#retry !== undefined) return;
    this.#retry = this.#options.clock.after(retryMs * (1 + Math.floor(this.#calls.size / callsPerRetry)), () => {
      this.#retry = undefined;
      this.#routeHeld();
    });
  }

  #routeHeld(): void {
    for (const name of [...this.#held]) if (this.#held.delete(name)) this.#route(name);
  }

  /** No message overtakes an earlier one that waits, or that another node may still send back. */
  #route(name: string): void {
    const earlierAt = new Set<string>();
    let blocked: { readonly call: RoutedCall; readonly destination: Destination } | undefined;
    for (const call of [...(this.#queues.get(name) ?? [])]) {
      if (call.at !== undefined || !this.#calls.has(call.job.task.id)) {
        if (call.at !== undefined) earlierAt.add(call.at);
        continue;
      }
      // Finding a destination computes digests, and a burst must leave time for the renewal that it waits for.
      const isAlike = blocked?.call.joins === call.joins && blocked.call.pin === call.pin;
      const destination = isAlike && blocked ? blocked.destination : this.#destinationOf(call);
      const to = destination === 'here' ? destination : 'at' in destination ? destination.at : undefined;
      const isBehind = !call.joins && (blocked !== undefined || [...earlierAt].some((at) => at !== to));
      if (to === undefined || isBehind || this.#known.get(to) === true) {
        blocked = { call, destination };
        this.#wait(call, destination);
      } else if (to === 'here') this.#enterHere(call);
      else if (call.job instanceof InboundCall) this.#fail(call, elsewhere);
      else {
        earlierAt.add(to);
        call.at = to;
        call.receipt = this.#send(
          to,
          call.job.task.id,
          'message',
          messageOfTask(call.job.task, this.#options.ownership.membership.position),
        );
      }
    }
  }

  /** A message waits while the relay fails, since the outcome of a message that is sent then would be unknown. */
  #destinationOf(call: RoutedCall): Destination {
    const { ownership, clock } = this.#options;
    const destination = ownership.destinationOf(call, call.joins);
    if (destination === 'here' || !('at' in destination)) return destination;
    // With an older directory than the sender's, this node would send an inbound call back, and then accept later ones.
    const isBehind = (call.seen ?? 0) > ownership.membership.position;
    return isBehind || clock.now() < this.#relayFailsUntil ? { waitsFor: 'database' } : destination;
  }

  #wait(call: RoutedCall, destination: Destination): void {
    const lacks = typeof destination === 'object' && 'waitsFor' in destination ? destination.waitsFor : 'move';
    const now = this.#options.clock.now();
    call.stuckAt = lacks === 'move' ? undefined : (call.stuckAt ?? now);
    const why =
      lacks === 'host'
        ? `No copy of the service hosts actors of "${call.kind}". Start one without work: false.`
        : 'This copy of the service cannot reach the database, and so does not know where it runs.';
    const text = `The actor ${call.name} cannot be reached. ${why}`;
    if (lacks === 'host' && call.job instanceof InboundCall) this.#fail(call, elsewhere);
    else if (now - (call.stuckAt ?? now) < maxWaitMs) this.#hold(call.name);
    else this.#fail(call, lacks === 'upgrade' ? tooOld : { code: 'unavailable', text, detail: 'copy' });
  }

  #enterHere(call: RoutedCall): void {
    const { job, told } = call;
    const { ownership, enter } = this.#options;
    this.#end(call);
    if (call.pin !== undefined && job.entry.actor?.order === undefined) ownership.pin(call.name);
    const listener = this.#following(told, () => (job instanceof InboundCall ? undefined : call));
    try {
      enter(job, listener);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      listener.refuse(error);
    }
  }

  /** Requeues a message if its actor moves. If `callOf` returns nothing, the caller gets the error. */
  #following(told: MessageListener, callOf: () => RoutedCall | undefined): MessageListener {
    let isOver = false;
    const refuse = (error: ClusterError): void => {
      if (isOver) return;
      const call = error.code === 'maintenance' && error.detail === 'moved' ? callOf() : undefined;
      if (call === undefined || call.joins) return told.refuse(error);
      // The actor is in the middle of a step, and would report the message as cancelled.
      isOver = true;
      this.#enqueue(call);
      this.#hold(call.name);
      void Promise.resolve().then(() => this.#options.leave(call.job));
    };
    return { turn: told.turn, refuse };
  }

  #refused(call: RoutedCall, refusal: Refused): void {
    const hasMoved = refusal.code === 'maintenance' && /^(moved|closing|home .+|)$/.test(refusal.detail ?? '');
    const missesRun = call.joins && call.job.entry.actor?.order === undefined;
    if (hasMoved && call.executor === undefined && !missesRun) this.#retryLater(call);
    else this.#fail(call, refusal);
  }

  /** A remote message counts as started here when its first event arrives. */
  #event(call: RoutedCall, event: keyof ExecutorEvents, args: readonly unknown[]): void {
    const { job, told, at = '' } = call;
    if (call.executor === undefined) {
      const send = (say: string, ...given: unknown[]): void => void this.#send(at, job.task.id, say, given);
      call.executor = new RemoteExecutor(this.#options.clock, send);
      this.#dequeue(call);
      told.turn({ executor: call.executor, actor: 0, failed: () => undefined });
    }
    try {
      if (event !== 'taken') call.executor.heard(event, args);
    } catch (error) {
      this.#send(at, job.task.id, 'cancel', []);
      this.#fail(call, { code: 'protocol_error', text: `Another copy has sent ${messageOf(error)}`, detail: '' });
    }
  }

  #left(address: string): void {
    if (this.#known.has(address)) this.#known.set(address, true);
    for (const call of this.#calls.values())
      if (call.at === address && call.executor === undefined) this.#retryLater(call);
    this.broke(address, 'it has closed');
  }

  /** The refusal for a handler that this node lacks. The actor may be moving to a copy that has it. */
  #refusalOfUnknown({ job, shard }: Task): Refused {
    const { ownership, logs } = this.#options;
    const [kind = '', handler] = job.split('.');
    const actor = { kind, key: readAddress(shard, job).key, pin: isPinned(shard) ? logs.node : undefined };
    if (ownership.destinationOf(actor) !== 'here') return elsewhere;
    const text = `The actor ${kind}/${actor.key} runs in another copy of the service, whose code has no handler "${handler}". Try again when that copy has been replaced.`;
    return { code: 'unknown_job', text, detail: 'copy' };
  }

  #accept(from: string, id: number, task: Task, seen: number | undefined): void {
    const { entryOf, nextTask, clock, leave, ownership } = this.#options;
    if (this.#isClosed) return;
    const entry = entryOf(task.job);
    const tell = (say: string, ...args: unknown[]): void => void this.#send(from, id, say, args);
    // Only a copy of 0.5 does not say how far it has read the directory.
    if (seen === undefined) return tell('refused', tooOld);
    if (entry?.actor === undefined || !ownership.shares(entry.actor.rules))
      return tell('refused', this.#refusalOfUnknown(task));
    const guest = this.#guests.get(from) ?? {
      session: { incarnation: from, isGuest: true, supports: () => false, lostBy: undefined },
      inboundCalls: new Map<number, InboundCall>(),
    };
    this.#guests.set(from, guest);
    const over = (): void => {
      guest.inboundCalls.delete(id);
      const call = this.#calls.get(inbound.task.id);
      if (call !== undefined) this.#end(call);
      // The actor may be in the middle of a step.
      void Promise.resolve().then(() => leave(inbound));
    };
    const inbound: InboundCall = new InboundCall({
      ...guest,
      entry,
      task: { ...task, id: nextTask() },
      clock,
      tell,
      over,
    });
    guest.inboundCalls.set(id, inbound);
    this.enter(inbound, inbound, seen);
  }
}

/** The other copy may run 0.6. It reads a Uint8Array only as a Buffer, and ignores the real arguments at the end. */
function messageOfTask(task: Task, seen: number): unknown[] {
  const args = withoutAttachments(task.args) ?? task.args;
  return args === task.args ? [task, seen] : [{ ...task, args }, seen, task.args];
}

function taskIn([task, , args]: readonly unknown[]): Task {
  return args === undefined ? (task as Task) : { ...(task as Task), args: args as Uint8Array };
}
