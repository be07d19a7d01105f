// Polls the nodes for durable actors that are due, and delivers their reminders and their `ctx.send` messages. Runs in
// the coordinator, since a handler needs one to make requests.

import type { Clock, Timer } from '@muster/base';
import { messageOf, pause, Semaphore, within } from '@muster/base';
import type { Delivery, Receipt, WakeArgs } from '@muster/rexi';
import type { ActorName } from '@muster/coordinator';
import type { ActorHost } from './placement/actor-place.ts';

export interface WakeUpsOptions {
  readonly clock: Clock;
  /** The request `actors-due`. */
  readonly ask: (node: ActorHost, waitMs: number) => Promise<unknown>;
  /** Begins the next incarnation, if this one was declared dead. @throws ClusterError `closed` */
  readonly revive: () => void;
  /** Sends a message that keeps no process alive. */
  readonly send: (name: ActorName, message: '$wake' | '$remind', args?: WakeArgs) => Promise<unknown>;
  readonly deliver: (delivery: Delivery, message: Delivery['messages'][number]) => Promise<void>;
}

interface DueActors {
  readonly due: readonly (ActorName & { readonly isLive: boolean; readonly hasSent?: boolean })[];
}

/** The maximum and minimum ms between two polls of a node. */
const [pollMs, minPollMs] = [500, 10];
/**
 * A node is not polled while this many of its actors get their first reminder. The same limit applies separately to
 * further reminders.
 */
const maxWaking = 48;
/** Milliseconds for which a handle that is being closed waits for the reminders that it is delivering. */
const closingMs = 10_000;
/** The maximum number of receivers that get one sender's messages at a time. Each receipt starts the next receiver. */
const maxReceivers = 8;
/**
 * Milliseconds for which those deliveries count towards `maxWaking`, so that receivers that hang do not block others.
 */
const carryingMs = 250;
/** How often a receipt is offered to a sender that is starting or ending, and the pause between offers in ms. */
const [maxOffers, offerMs] = [300, 100];
const maxErrorLength = 500;

/** The state of polling one node. */
interface Watch {
  /** Undefined: a poll is under way. */
  timer: Timer | undefined;
  /** The node holds the poll open, so the next one is planned early enough. */
  asksAtOnce?: boolean;
  waking: number;
  /** Limits the deliveries of an actor's further reminders, which may never end. */
  readonly permits: Semaphore;
}

/**
 * Wakes durable actors whose reminder is due, or that may have expired. A reminder arrives as a message of this coordinator, so
 * its handler can make requests. Only nodes with such a kind are asked.
 *
 *     coordinator ── actors-due ──> node     names actors from its index, and holds an empty answer back until there are some
 *                 ── $wake ───────> home     expires the actor, corrects the index, or answers `due`
 *                 ── $remind ─────> home     runs `onReminder`; then `$wake` again
 *                 ── handler ─────> other    a message of `ctx.send` from the answer to `$wake`; then `$wake` with a receipt
 */
export class WakeUps {
  readonly #options: WakeUpsOptions;
  readonly #watches: Map<ActorHost, Watch> = new Map();
  readonly #waking: Set<string> = new Set();
  readonly #reminding: Set<Promise<unknown>> = new Set();
  /** The senders and receivers between which a message is on its way. */
  readonly #carrying: Set<string> = new Set();
  readonly #stopping: AbortController = new AbortController();

  constructor(options: WakeUpsOptions) {
    this.#options = options;
  }

  /** Starts to poll a node that has announced its jobs, if it has a kind with reminders. */
  watch(node: ActorHost): void {
    if (this.#watches.has(node) || !hasReminders(node)) return;
    const watch: Watch = { timer: undefined, waking: 0, permits: new Semaphore(maxWaking) };
    this.#watches.set(node, watch);
    this.#schedulePoll(node, watch, pollMs);
  }

  /**
   * Wakes no more actors. Resolves when the running reminders have ended, or have had their time. Undefined: none runs.
   * Their handlers need this coordinator, and no caller would hear that they were cut off.
   */
  stop(): Promise<unknown> | undefined {
    this.#stopping.abort();
    if (this.#reminding.size === 0) return undefined;
    return within(Promise.allSettled(this.#reminding), { ms: closingMs, clock: this.#options.clock });
  }

  #schedulePoll(node: ActorHost, watch: Watch, ms: number): void {
    watch.timer?.cancel();
    watch.timer = this.#options.clock.after(ms, () => void this.#poll(node, watch));
  }

  /** An actor whose wake-up fails here stays in the index, and is named again. */
  async #poll(node: ActorHost, watch: Watch): Promise<void> {
    watch.timer = undefined;
    if (this.#stopping.signal.aborted) return;
    if (node.state === 'closed' || !hasReminders(node)) return this.#leave(node);
    const isAsked = (node.state === 'up' || node.state === 'suspect') && watch.waking < maxWaking;
    const answer = isAsked ? await this.#options.ask(node, pollMs).catch(() => undefined) : undefined;
    const { due = [] } = (answer ?? {}) as Partial<DueActors>;
    watch.asksAtOnce = answer !== undefined;
    if (watch.asksAtOnce) this.#schedulePoll(node, watch, due.every(({ hasSent }) => hasSent) ? 0 : minPollMs);
    else this.#schedulePoll(node, watch, pollMs);
    for (const { kind, key, isLive, hasSent = false } of due)
      // An actor that runs may be pinned to its node.
      this.#attend({ kind, key, node: isLive ? node.name : undefined }, hasSent, node, watch).catch(() => undefined);
  }

  async #attend(name: ActorName, hasSent: boolean, node: ActorHost, watch: Watch): Promise<void> {
    const actor = `${name.kind}/${name.key}`;
    // New messages wait neither for earlier ones to other receivers, nor for a reminder.
    if (this.#waking.has(actor) && !(hasSent && (await this.#counted(node, watch, this.#isDue(name))))) return;
    if (this.#waking.has(actor)) return;
    this.#waking.add(actor);
    await this.#wake(name, node, watch).finally(() => this.#waking.delete(actor));
  }

  async #counted(node: ActorHost, watch: Watch, work: Promise<boolean>): Promise<boolean> {
    watch.waking += 1;
    const isDue = await work.finally(() => (watch.waking -= 1));
    if (watch.timer !== undefined && !watch.asksAtOnce && watch.waking % (maxWaking / 2) === 0)
      this.#schedulePoll(node, watch, minPollMs);
    return isDue;
  }

  /** A service that only waits makes no request, which would dial the nodes again after it was declared dead. */
  #leave(node: ActorHost): void {
    this.#watches.delete(node);
    try {
      this.#options.revive();
    } catch {
      // The handle is closed.
    }
  }

  async #wake(name: ActorName, node: ActorHost, watch: Watch): Promise<void> {
    const first = async (): Promise<boolean> => (await this.#isDue(name)) && this.#deliver(name);
    let isDue = await this.#counted(node, watch, first());
    while (isDue) {
      await watch.permits.take(this.#stopping.signal);
      isDue = await this.#deliver(name).finally(() => watch.permits.give());
    }
  }

  /** Whether a reminder is due. Also begins to deliver the messages that the actor has sent. */
  async #isDue(name: ActorName): Promise<boolean> {
    const { reason, deliveries } = await this.#sendWake(name, maxReceivers);
    if (deliveries !== undefined) {
      const carried = Promise.allSettled(deliveries.map((delivery) => this.#carry(name, delivery)));
      this.#reminding.add(carried);
      void carried.then(() => this.#reminding.delete(carried));
      if (reason !== 'due') await within(carried, { ms: carryingMs, clock: this.#options.clock });
    }
    return reason === 'due';
  }

  /**
   * Sends `$wake`, and retries if it carries a receipt. A receipt must arrive, since a receiver that was deleted
   * meanwhile would not recognize a repetition.
   */
  async #sendWake(
    name: ActorName,
    max: number,
    receipt?: Receipt,
  ): Promise<{ reason: string; deliveries?: Delivery[] }> {
    for (let offers = 1; ; offers += 1) {
      const takes = this.#stopping.signal.aborted ? 0 : max;
      const answer = (await this.#options.send(name, '$wake', { takes, ...(receipt && { receipt }) })) as {
        reason: string;
      };
      if (answer.reason !== 'later' || receipt === undefined || offers === maxOffers) return answer;
      await pause(offerMs, this.#options);
    }
  }

  /** Without a receipt, the sender hands the messages out again, and their receiver ignores those that it has had. */
  async #carry(sender: ActorName, first: Delivery): Promise<void> {
    for (let next: Delivery | undefined = first; next !== undefined;) {
      const pair: string = `${next.from} ${next.to}`;
      const receipt: Receipt | undefined = this.#carrying.has(pair)
        ? undefined
        : await this.#deliverInOrder(pair, next);
      next = (await this.#sendWake(sender, 1, receipt)).deliveries?.[0];
    }
  }

  /** Delivers the messages one at a time, since a receiver remembers only the highest number. */
  async #deliverInOrder(pair: string, delivery: Delivery): Promise<Receipt> {
    const receipt = { from: delivery.from, to: delivery.to, done: 0 };
    this.#carrying.add(pair);
    try {
      for (const message of delivery.messages) {
        await this.#options.deliver(delivery, message);
        receipt.done = message.number;
        if (this.#stopping.signal.aborted) break;
      }
      return receipt;
    } catch (error) {
      const { code, detail } = error as { readonly code?: string; readonly detail?: string };
      const hasSaved = code === 'job_failed' && detail === 'interrupted';
      const failed = hasSaved ? delivery.messages.find(({ number }) => number > receipt.done)?.number : undefined;
      return { ...receipt, why: messageOf(error).slice(0, maxErrorLength), code, failed };
    } finally {
      this.#carrying.delete(pair);
    }
  }

  /** Delivers one reminder. Returns whether the next one is due. */
  async #deliver(name: ActorName): Promise<boolean> {
    if (this.#stopping.signal.aborted) return false;
    await this.#remind(name);
    return this.#isDue(name);
  }

  async #remind(name: ActorName): Promise<void> {
    const sent = this.#options.send(name, '$remind');
    this.#reminding.add(sent);
    try {
      await sent;
    } catch (error) {
      // A failed handler has put its reminder off, and the next one is due. Other failures would repeat.
      if ((error as { readonly code?: string }).code !== 'job_failed') throw error;
    } finally {
      this.#reminding.delete(sent);
    }
  }
}

const woken: WeakMap<ActorHost['jobs'], boolean> = new WeakMap();

function hasReminders({ jobs }: ActorHost): boolean {
  if (!woken.has(jobs))
    woken.set(
      jobs,
      [...jobs.keys()].some((job) => job.endsWith('.$remind')),
    );
  return woken.get(jobs) === true;
}
