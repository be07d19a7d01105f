/**
 * `MemoryEvents`, the event system for producers and consumers within one process. `Topic` and `Group` hold the state;
 * this file adds the waiting and the timers.
 */
import { aText, ClusterError, onAbort, systemClock, wallClock, type Clock, type Timer } from '@muster/base';
import { aClock, checkKnown } from '../arguments.ts';
import { awaitsFirstGroup, badPosition, brokerClosed, keepRemains, limitsOf } from '../brokers.ts';
import type {
  CloseOptions,
  Delivery,
  Draft,
  DurablePublisher,
  From,
  Message,
  OpenOptions,
  PublishOptions,
  Subscriber,
  SubscribeOptions,
  Subscription,
} from '../events.ts';
import { holding, orUnsent } from '../pause.ts';
import type { StoredMessage, Group } from './group.ts';
import { Topic } from './topic.ts';

/** Options of `new MemoryEvents`. */
export interface MemoryEventsOptions {
  /** Named in errors. Default `memory`. */
  readonly name?: string | undefined;
  readonly clock?: Clock | undefined;
}

/** The size limit of a message, in bytes. Nothing is copied, so the limit only catches mistakes. */
const largest = 2 ** 30;
/** `publish` yields to the event loop once in this many calls, or a fast producer would starve timers and signals. */
const inARow = 64;

/**
 * An event system within one process. It stores messages like a broker does, and loses them with its process. Use one instance for
 * all producers and consumers.
 */
export class MemoryEvents implements DurablePublisher, Subscriber {
  readonly name: string;
  readonly largest: number = largest;
  readonly #clock: Clock;
  readonly #topics = new Map<string, Topic>();
  /** The callers that wait for a change, by topic. */
  readonly #waiting = new Map<Topic, Set<() => void>>();
  /** The readers that remove objects whose `keep` is over. */
  readonly #removers = new Map<Topic, Map<object, (deliveries: readonly Delivery[]) => void>>();
  readonly #expiries = new Map<Topic, Timer>();
  #publishes = 0;
  #isClosed = false;

  constructor(options: MemoryEventsOptions = {}) {
    checkKnown(options, { name: aText, clock: aClock }, 'MemoryEvents');
    const { name = 'memory', clock = systemClock } = options;
    this.name = name;
    this.#clock = clock;
  }

  async open(name: string, options: OpenOptions = {}): Promise<void> {
    const { groups = [], behind, keep, producer, name: role } = options;
    const topic = this.#topic(name);
    if (awaitsFirstGroup(options) && topic.keeps && !topic.hasGroup) throw keepRemains(name);
    if (behind !== undefined) topic.behind = behind;
    const start = topic.startOfGroup;
    for (const group of groups) if (!topic.groups.has(group)) topic.join(group, start);
    if (producer !== undefined) topic.register(producer, role);
    if (keep !== undefined) topic.setKeep(limitsOf(keep));
    this.#changed(topic);
  }

  async publish(
    name: string,
    messages: readonly Message[],
    { producer, signal, onProgress, onFull, onUnsent }: PublishOptions,
  ): Promise<readonly Message[]> {
    const topic = this.#topic(name);
    let hasNews = false;
    for (const message of messages) {
      while (topic.isFull) {
        // Readers must hear of what was accepted so far. Other publishers need not: they would wake each other for ever.
        if (hasNews) this.#changed(topic);
        if (hasNews) onProgress?.();
        hasNews = false;
        onFull?.(topic.groups.size === 0 ? 'unread' : undefined);
        await orUnsent(this.#change(topic, signal), messages.slice(messages.indexOf(message)), { signal, onUnsent });
        this.#mustBeOpen();
      }
      topic.accept(message, producer, wallClock(), this.#clock.now());
      hasNews = true;
    }
    this.#changed(topic);
    // Another clock may stand still until the publish is over.
    if ((this.#publishes += 1) % inARow === 0 && this.#clock === systemClock)
      await new Promise<void>((resolve) => systemClock.soon(resolve));
    return [];
  }

  async draft(name: string, drafts: readonly Draft[], { producer }: PublishOptions): Promise<void> {
    const topic = this.#topic(name);
    for (const draft of drafts) topic.draft(producer, draft);
  }

  async end(name: string, producer: string): Promise<void> {
    const topic = this.#topic(name);
    topic.end(producer);
    this.#changed(topic);
  }

  async leave(name: string, producer: string): Promise<void> {
    const topic = this.#topic(name);
    topic.leave(producer);
    this.#changed(topic);
  }

  async subscribe(name: string, { group, from }: SubscribeOptions = {}): Promise<Subscription> {
    const topic = this.#topic(name);
    const own = group ?? Symbol('reader');
    const isDefault = from === undefined && group !== undefined;
    const joined = topic.groups.get(own) ?? topic.join(own, isDefault ? topic.startOfGroup : cursorOf(topic, from));
    this.#changed(topic);
    return this.#subscription(topic, joined, own, group === undefined);
  }

  /** @internal */
  async absentGroups(name: string): Promise<readonly string[]> {
    const topic = this.#topic(name);
    const absent = [...topic.groups].filter(
      ([, group]) => group.readers === 0 && topic.behindOf(group) >= topic.behind,
    );
    return absent.map(([group]) => String(group));
  }

  /** @internal */
  async expired(name: string): Promise<readonly Delivery[]> {
    const { groups, spent } = this.#topic(name);
    return groups.size === 0 ? [...spent] : [];
  }

  /** @internal */
  async removed(name: string, deliveries: readonly Delivery[]): Promise<void> {
    const [{ spent }, gone] = [this.#topic(name), new Set(deliveries)];
    for (const one of spent.splice(0)) if (!gone.has(one)) spent.push(one);
  }

  /** @internal */
  async describe(name: string): Promise<{ readonly groups: readonly string[] }> {
    const groups = [...this.#topic(name).groups.keys()];
    return { groups: groups.filter((group) => typeof group === 'string') };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const topic of this.#topics.values()) this.#changed(topic);
  }

  #subscription(topic: Topic, group: Group, name: string | symbol, isTemporary: boolean): Subscription {
    const reader = { isClosed: false };
    group.readers += 1;
    return {
      read: async (max) => {
        while (!reader.isClosed) {
          if (!topic.isOverFor(group)) this.#mustBeOpen();
          if (topic.groups.get(name) !== group && !topic.isOverFor(group)) throw removed(String(name), this.name);
          const found = this.#take(topic, group, reader, max);
          if (found.length > 0) return found;
          if (topic.isOver && group.size === 0) return undefined;
          await this.#change(topic, undefined, group.waits(this.#clock.now()));
        }
        return undefined;
      },
      acknowledge: async (deliveries) => {
        const over = deliveries.flatMap(({ position }) => {
          const at = Number(position);
          return (group.acknowledge(at) && topic.release(at)) || [];
        });
        this.#changed(topic);
        return over;
      },
      retry: async ({ position }, ms) => {
        group.handBack(Number(position), reader, this.#clock.now() + ms, 1);
        this.#changed(topic);
      },
      handBack: async (deliveries, ms = 0) => {
        const due = this.#clock.now() + ms;
        for (const { position } of deliveries) group.handBack(Number(position), reader, due, 0);
        this.#changed(topic);
      },
      onAbandoned: (remove) => {
        this.#removers.set(topic, (this.#removers.get(topic) ?? new Map()).set(reader, remove));
        this.#expire(topic);
      },
      behind: async () => topic.behindOf(group),
      hasEnded: async () => topic.isOver,
      close: async ({ removeGroup = false }: CloseOptions = {}): Promise<readonly Delivery[]> => {
        if (reader.isClosed) return [];
        reader.isClosed = true;
        group.readers -= 1;
        group.leave(reader, this.#clock.now());
        const over = removeGroup || isTemporary ? topic.remove(name) : [];
        this.#removers.get(topic)?.delete(reader);
        this.#changed(topic);
        return [...over, ...topic.spent.splice(0)];
      },
    };
  }

  #take(topic: Topic, group: Group, reader: object, max: number): StoredMessage[] {
    const found: StoredMessage[] = [];
    while (found.length < max) {
      const entry = group.due(this.#clock.now()) ?? topic.next(group);
      if (entry === undefined) break;
      found.push(group.take(entry, reader));
    }
    return found;
  }

  #topic(name: string): Topic {
    this.#mustBeOpen();
    const known = this.#topics.get(name);
    if (known) return known;
    const topic = new Topic();
    this.#topics.set(name, topic);
    return topic;
  }

  #mustBeOpen(): void {
    if (this.#isClosed) throw brokerClosed(this.name);
  }

  #expire(topic: Topic): void {
    this.#expiries.get(topic)?.cancel();
    const ms = topic.expire(this.#clock.now());
    if (ms < Infinity && !this.#isClosed)
      this.#expiries.set(
        topic,
        this.#clock.after(Math.min(ms, 2 ** 30), () => this.#expire(topic)),
      );
    const [remove] = this.#removers.get(topic)?.values() ?? [];
    if (remove && topic.spent.length > 0) remove(topic.spent.splice(0));
  }

  #changed(topic: Topic): void {
    this.#expire(topic);
    const waiting = this.#waiting.get(topic);
    if (waiting === undefined) return;
    this.#waiting.delete(topic);
    for (const wake of waiting) wake();
  }

  /** Resolves when something in the topic has changed, or `ms` have passed. @throws ClusterError `cancelled`, `closed` */
  async #change(topic: Topic, signal?: AbortSignal, ms?: number): Promise<void> {
    if (signal?.aborted) throw cancelled(signal);
    await new Promise<void>((resolve) => {
      const waiting = this.#waiting.get(topic) ?? new Set();
      this.#waiting.set(topic, waiting);
      const wake = (): void => {
        forget?.();
        timer?.cancel();
        waiting.delete(wake);
        resolve();
      };
      waiting.add(wake);
      const forget = signal && onAbort(signal, wake);
      const timer = ms === undefined ? undefined : holding(this.#clock, ms, wake);
    });
    if (signal?.aborted) throw cancelled(signal);
  }
}

function cursorOf(topic: Topic, from: From = 'new'): number | undefined {
  if (from === 'new') return undefined;
  if (from === 'oldest') return topic.before(() => true);
  if ('position' in from && !/^\d+$/.test(from.position)) throw badPosition(from.position);
  if ('position' in from) return topic.before(({ at }) => at >= Number(from.position));
  return topic.before(({ time }) => time >= from.time.getTime());
}

function removed(group: string, system: string): ClusterError {
  return new ClusterError('bad_options', `The group "${group}" was removed from "${system}": open the consumer again.`);
}

function cancelled(signal: AbortSignal): ClusterError {
  return new ClusterError('cancelled', 'The caller cancelled.', { cause: signal.reason });
}
