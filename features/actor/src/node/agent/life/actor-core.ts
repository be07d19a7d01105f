// The pure state machine of one actor on its node: decides when messages run or are refused, and when the actor starts,
// moves and stops. `LiveActor` performs its effects.

import type { ErrorCode } from '@muster/rexi';
import type { ActorEnd } from '../../define/actor.ts';
import type { Envelope } from './mailbox.ts';
import { Mailbox } from './mailbox.ts';
import type { ActorRules } from '@muster/worker/extension';
import { ClusterError } from '@muster/rexi';

/** The state of an actor. */
export type ActorPhase = 'starting' | 'ready' | 'busy' | 'restarting' | 'passivating' | 'terminated';

/** Why a message is not handled. */
export interface Refusal {
  readonly code: Extract<
    ErrorCode,
    'overloaded' | 'unavailable' | 'maintenance' | 'executor_lost' | 'not_serializable'
  >;
  /** The reason as one word: `mailbox`, `listeners`, `dropped`, `executors`, `crashed`, `gave up`, `moved`, `closing`, `snapshot`. */
  readonly detail: string;
  /** The error of the actor, if it failed. */
  readonly cause?: string | undefined;
}

export type ActorEffect<M> =
  /** Start the actor with its own supervisor. */
  | { readonly do: 'start' }
  /** Handle this message now. */
  | { readonly do: 'run'; readonly message: M }
  | { readonly do: 'refuse'; readonly message: M; readonly refusal: Refusal }
  /** Let the actor secure its state for a move. */
  | { readonly do: 'prepare' }
  /** Let the actor try a snapshot, then call `checked`. */
  | { readonly do: 'check' }
  /** Stop the actor and its supervisor. */
  | { readonly do: 'stop'; readonly why: ActorEnd }
  /** Nothing is left of the actor, so it can be forgotten. */
  | { readonly do: 'forget' };

/**
 * The state machine and the mailbox of one actor. It gets events and the time, and returns effects. It does not know
 * the senders of messages, nor the process that runs the actor.
 *
 *     starting ──up──> ready <──turns──> busy ──crashed──> restarting ──up──> ready
 *                        │ idle or asked to end, and no message is running
 *                        └──> passivating ──over──> terminated ──(a message waits)──> starting
 *     starting, restarting ──over, with a cause──> terminated: waiting messages fail, and new ones for a while
 */
export class ActorCore<M extends Envelope> {
  #rules: ActorRules;
  readonly #mailbox: Mailbox<M>;
  /** The running message that excludes other non-concurrent ones. */
  #exclusive: M | undefined;
  /** The running concurrent messages. */
  readonly #concurrent: Set<M> = new Set();
  /** How many of the concurrent messages are listeners. */
  #listeners = 0;
  #phase: ActorPhase = 'starting';
  /** Why it should end as soon as no message is running. */
  #ending: ActorEnd | undefined;
  /** Since when no message is running or waiting. */
  #idleSince: number | undefined;
  /** New messages are refused until then. */
  #failed: { readonly until: number; readonly refusal: Refusal } | undefined;
  /** Whether it must not become idle, although it gets no messages. */
  #held = false;
  /** The stage of a move to another process. From `preparing` on, no message starts. */
  #move: 'none' | 'wanted' | 'preparing' | 'ready' = 'none';
  /** Whether a snapshot must succeed before it ends because it is idle. No message starts while that is `running`. */
  #check: 'none' | 'needed' | 'running' = 'none';
  /** Its snapshot fails, so only its memory has its state. `cause`: until a caller was told. */
  #unsaved: { readonly cause?: string } | undefined;

  constructor(rules: ActorRules) {
    this.#rules = rules;
    this.#mailbox = new Mailbox(rules.size, rules.overflow);
  }

  /** Sets the rules for the next start. They can change with the jobs module. */
  useRules(rules: ActorRules): void {
    this.#rules = rules;
    this.#mailbox.resize(rules.size, rules.overflow);
  }

  get phase(): ActorPhase {
    return this.#phase === 'ready' && this.running > 0 ? 'busy' : this.#phase;
  }

  /** Whether no message is running or waiting, and nothing else needs it. */
  get isIdle(): boolean {
    return this.#phase === 'ready' && this.#idleSince !== undefined && this.#ending === undefined;
  }

  /** Whether messages wait for its start. */
  get isWanted(): boolean {
    return this.#phase === 'starting' && this.waiting > 0;
  }

  /** Whether it would lose state if it ended. */
  get isUnsaved(): boolean {
    return this.#unsaved !== undefined;
  }

  /** Whether its state is secured, and it is about to start in another process. */
  get isMoving(): boolean {
    return this.#move === 'ready' && this.#ending === 'reloaded';
  }

  /**
   * Whether a message that came now would be for the next activation. A snapshot probe before an idle stop can still be
   * cancelled.
   */
  get isPast(): boolean {
    const goesOn = this.#phase === 'ready' || this.#phase === 'starting';
    return !goesOn || (this.#ending !== undefined && this.#ending !== 'idle');
  }

  /**
   * Whether messages wait for its next activation, which running ones hold up. After a deletion, running messages have
   * a limit of their own.
   */
  get isAwaited(): boolean {
    return this.#ending !== undefined && this.#ending !== 'deleted' && this.waiting > 0 && this.running > 0;
  }

  /** Whether it waits for its running messages, and will then run again, here or elsewhere. */
  get isLeaving(): boolean {
    return this.#ending !== undefined && this.#ending !== 'deleted' && this.running > 0;
  }

  get waiting(): number {
    return this.#mailbox.length;
  }

  get running(): number {
    return this.#concurrent.size + (this.#exclusive === undefined ? 0 : 1);
  }

  /** When `tick` must be called. Infinity: never. */
  get nextAt(): number {
    if (this.#failed !== undefined) return this.#failed.until;
    const { idleMs } = this.#rules;
    return this.#phase === 'ready' && this.#idleSince !== undefined && idleMs > 0 ? this.#idleSince + idleMs : Infinity;
  }

  /** Starts the actor for the first time. */
  begin(): ActorEffect<M>[] {
    return [{ do: 'start' }];
  }

  /**
   * `joins`: the running message may wait for this concurrent one, so a stop that waits for the running message must
   * not hold this one back.
   */
  arrive(message: M, joins: boolean = false): ActorEffect<M>[] {
    if (this.#failed !== undefined) return [refuse(message, this.#failed.refusal)];
    if (joins && this.#mayJoin(message)) return [this.#run(message)];
    // It has missed the activation that it was for, and the next one may be elsewhere.
    if (joins && this.#phase === 'terminated') return [refuse(message, { code: 'maintenance', detail: 'moved' })];
    if (this.#ending !== undefined && !restartsHere.has(this.#ending))
      return [refuse(message, { code: 'maintenance', detail: this.#ending })];
    const cause = this.#unsaved?.cause;
    if (cause !== undefined) {
      this.#unsaved = {};
      return [refuse(message, { code: 'not_serializable', detail: 'snapshot', cause })];
    }
    const { size, overflow } = this.#rules;
    // Listeners also get the capacity of the mailbox, in which they would wait for ever.
    if (message.isListener === true && this.#listeners >= 2 * size && overflow !== 'wait')
      return [refuse(message, { code: 'overloaded', detail: 'listeners' })];
    this.#idleSince = undefined;
    // A message that can start at once needs no space in the mailbox.
    if (this.#mayRun(message)) return [this.#run(message)];
    const left = this.#mailbox.put(message);
    if (left === undefined) return [];
    return [refuse(left, { code: 'overloaded', detail: left === message ? 'mailbox' : 'dropped' })];
  }

  /** Treats a waiting message as one that `joins`. */
  join(message: M): ActorEffect<M>[] {
    return this.#mayJoin(message) && this.#mailbox.remove(message) ? [this.#run(message)] : [];
  }

  /** The message has ended or was cancelled. */
  left(message: M, now: number): ActorEffect<M>[] {
    if (this.#exclusive === message) this.#exclusive = undefined;
    else if (this.#concurrent.delete(message)) this.#listeners -= Number(message.isListener === true);
    else if (!this.#mailbox.remove(message)) return [];
    return this.#next(now);
  }

  /** The actor has its state. `checks`: it can try a snapshot. */
  up(now: number, checks: boolean = false): ActorEffect<M>[] {
    if (this.#phase !== 'starting' && this.#phase !== 'restarting') return [];
    this.#phase = 'ready';
    this.#check = checks ? 'needed' : 'none';
    this.#unsaved = undefined;
    return this.#next(now);
  }

  /**
   * The result of the effect `check`. `cause`: why the snapshot has failed. Then the actor stays, and the next caller
   * is told, once.
   */
  checked(cause: string | undefined, now: number): ActorEffect<M>[] {
    if (this.#phase !== 'ready' || this.#check !== 'running') return [];
    this.#check = 'needed';
    if (cause === undefined && !this.#held) return this.#stop();
    this.#unsaved = cause === undefined ? undefined : (this.#unsaved ?? { cause });
    if (this.#ending === 'idle') this.#ending = undefined;
    return this.#next(now);
  }

  /** A snapshot has succeeded. */
  saved(): void {
    this.#unsaved = undefined;
  }

  /** The actor has crashed and is being restarted. Running messages report this themselves. */
  crashed(cause: string): ActorEffect<M>[] {
    if (this.#phase !== 'ready') return [];
    this.#phase = 'restarting';
    if (this.#check === 'running' && this.#ending === 'idle') this.#ending = undefined;
    this.#move = 'none';
    this.#idleSince = undefined;
    if (this.#rules.waiting === 'keep') return [];
    return this.#mailbox.empty().map((message) => refuse(message, { code: 'executor_lost', detail: 'crashed', cause }));
  }

  /** While held, the actor is not idle, even without messages. */
  hold(held: boolean, now: number): ActorEffect<M>[] {
    if (held === this.#held) return [];
    this.#held = held;
    return this.#next(now);
  }

  /**
   * Ends the actor when no message is running. Waiting messages are refused, so that they reach its next node. If it
   * restarts here, they wait for that.
   */
  end(why: Exclude<ActorEnd, 'crashed'>, now: number): ActorEffect<M>[] {
    if (this.#ending !== undefined && !restartsHere.has(this.#ending)) return [];
    this.#ending = why;
    if (restartsHere.has(why)) return this.#next(now);
    const refused = this.#mailbox.empty().map((message) => refuse(message, { code: 'maintenance', detail: why }));
    return [...refused, ...this.#next(now)];
  }

  /**
   * Prepares to start the actor again as soon as no message is running. Until then messages begin as usual, since a running one may wait for them.
   * While it is held, it stays: the other actor of a link would end with it.
   */
  move(now: number): ActorEffect<M>[] {
    // The offer of an activation that has crashed meanwhile does not hold for the next one, which would never answer.
    if (this.#move === 'none' && this.#phase === 'ready') this.#move = 'wanted';
    return this.#next(now);
  }

  /**
   * The result of the effect `prepare`. If its state could not be secured, or it was linked meanwhile, it stays and
   * goes on.
   */
  prepared(isSafe: boolean, now: number): ActorEffect<M>[] {
    if (this.#move !== 'preparing') return [];
    this.#move = isSafe && !this.#held ? 'ready' : 'none';
    if (this.#move === 'ready') this.#ending ??= 'reloaded';
    return this.#next(now);
  }

  /**
   * The actor and its supervisor have ended. `cause`: the error, if that was not intended. `isCrowdedOut`: it only found no
   * free executor, so the next message tries again.
   */
  over(cause: string | undefined, now: number, isCrowdedOut: boolean = false): ActorEffect<M>[] {
    const isNeeded = this.isMoving || this.#held;
    this.#phase = 'terminated';
    this.#ending = undefined;
    this.#move = 'none';
    if (cause === undefined) return this.#restartOrForget(isNeeded);
    const refusal: Refusal = isCrowdedOut
      ? { code: 'overloaded', detail: 'executors', cause }
      : { code: 'unavailable', detail: 'gave up', cause };
    const refused = this.#mailbox.empty().map((message) => refuse(message, refusal));
    if (isCrowdedOut && this.running === 0) return [...refused, { do: 'forget' }];
    this.#failed = { until: isCrowdedOut ? now : now + this.#rules.withinMs, refusal };
    return refused;
  }

  /** `nextAt` has passed. */
  tick(now: number): ActorEffect<M>[] {
    if (now < this.nextAt) return [];
    if (this.#failed !== undefined) {
      this.#failed = undefined;
      return this.#restartOrForget();
    }
    this.#ending = 'idle';
    return this.#next(now);
  }

  #restartOrForget(isNeeded: boolean = false): ActorEffect<M>[] {
    if (!isNeeded && this.running === 0 && this.#mailbox.length === 0) return [{ do: 'forget' }];
    this.#phase = 'starting';
    return [{ do: 'start' }];
  }

  #next(now: number): ActorEffect<M>[] {
    const isFree = this.#phase === 'ready' && this.running === 0 && !this.#held && this.#ending === undefined;
    if (this.#move === 'wanted' && isFree) {
      this.#move = 'preparing';
      this.#idleSince = undefined;
      return [{ do: 'prepare' }];
    }
    const effects = [...this.#turns()];
    const isIdle = this.#phase === 'ready' && this.running === 0 && this.waiting === 0 && !this.#held;
    // The check before an idle end must not overlap with the preparation of a move.
    this.#idleSince = isIdle && this.#move !== 'preparing' ? now : undefined;
    if (this.#ending === undefined || this.running > 0 || !mayStop.has(this.#phase)) return effects;
    if (this.#ending !== 'idle' || this.#phase !== 'ready' || this.#check === 'none')
      return [...effects, ...this.#stop()];
    if (this.#check === 'running') return effects;
    this.#check = 'running';
    return [...effects, { do: 'check' }];
  }

  #stop(): ActorEffect<M>[] {
    this.#phase = 'passivating';
    return [{ do: 'stop', why: this.#ending ?? 'idle' }];
  }

  *#turns(): Generator<ActorEffect<M>> {
    for (const concurrent of [true, false]) {
      while (this.#mayRun({ concurrent })) {
        const message = this.#mailbox.take(concurrent);
        if (message === undefined) break;
        yield this.#run(message);
      }
    }
  }

  #run(message: M): ActorEffect<M> {
    if (message.isListener === true) this.#listeners += 1;
    if (message.concurrent) this.#concurrent.add(message);
    else this.#exclusive = message;
    return { do: 'run', message };
  }

  #mayJoin({ concurrent }: Envelope): boolean {
    const isBesideOne = this.#phase === 'ready' && this.#exclusive !== undefined && concurrent;
    const goesOn = this.#ending !== undefined && this.#ending !== 'deleted';
    return isBesideOne && goesOn && this.#hasFreeSlot;
  }

  get #hasFreeSlot(): boolean {
    return this.#concurrent.size - this.#listeners < this.#rules.size;
  }

  /** One non-concurrent message at a time, and as many concurrent calls as the mailbox can hold. */
  #mayRun({ concurrent, isListener = false }: Envelope): boolean {
    if (this.#move === 'preparing' || this.#move === 'ready' || this.#check === 'running') return false;
    // No message starts in an actor that should end.
    if (this.#phase !== 'ready' || (this.#ending !== undefined && this.#ending !== 'idle')) return false;
    return concurrent ? isListener || this.#hasFreeSlot : this.#exclusive === undefined;
  }
}

/** After these ends, the next message restarts the actor here. */
const restartsHere: ReadonlySet<ActorEnd> = new Set(['idle', 'linked', 'reloaded', 'deleted']);

/** States from which it can be stopped. */
const mayStop: ReadonlySet<ActorPhase> = new Set(['starting', 'ready', 'restarting']);

function refuse<M>(message: M, refusal: Refusal): ActorEffect<M> {
  return { do: 'refuse', message, refusal };
}

/** The error for the sender of a message that the actor does not handle. `fatal`: the error after which it was last given up. */
export function errorFor(
  name: string,
  { size }: ActorRules,
  { code, detail, cause }: Refusal,
  fatal?: Error,
): ClusterError {
  const says: Readonly<Record<string, string>> = {
    mailbox: `The mailbox of actor ${name} is full: ${size} messages are waiting.`,
    listeners: `The actor ${name} has ${2 * size} open streams, which is twice its mailbox.size. Raise that, or try again later.`,
    dropped: `The message was dropped from the full mailbox of actor ${name} for a newer one.`,
    executors: `The actor ${name} cannot start now: ${cause}`,
    crashed: `The actor ${name} crashed while the message was waiting: ${cause}`,
    'gave up': `The actor ${name} cannot run: ${cause}`,
    snapshot: `The actor ${name} has refused this one message to report a problem. It stays in memory, and a crash or a restart would lose its changes, because its snapshot fails: ${cause}`,
    moved: `The actor ${name} is moving to another node.`,
    closing: `The node of actor ${name} is closing.`,
  };
  return new ClusterError(code, says[detail] ?? detail, { detail, cause: detail === 'gave up' ? fatal : undefined });
}
