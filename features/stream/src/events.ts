/**
 * The interfaces that an event system (memory, Redis, NATS or a user's own) implements: `Publisher` or
 * `DurablePublisher` for producers, and `Subscriber` with its `Subscription` for consumers.
 */

/** A message of a topic on its way into an event system. */
export interface Message {
  readonly bytes: Uint8Array;
  /**
   * Counts a producer's messages in a topic, from 1. A message that is published again keeps its number, so that an event system
   * that stores messages can accept it once.
   */
  readonly number: number;
  /** The message names an object in a store. The object is removed when no reader needs the message any more. */
  readonly hasObject: boolean;
  /** The draft that this message replaces. */
  readonly draft?: number | undefined;
}

/** An object that a producer is about to store. */
export interface Draft {
  /** A message that names the object. Readers get it if the object has to be removed. */
  readonly bytes: Uint8Array;
  /** Identifies the draft among those of its producer in a topic. A later draft with the same number replaces it. */
  readonly number: number;
}

/** Options of `publish` of a broker. */
export interface PublishOptions {
  /** The producer's id: unique among all producers, and new with each start of a process. */
  readonly producer: string;
  /** Ends a publish that waits for space. Some of the messages may have been accepted. */
  readonly signal?: AbortSignal | undefined;
  /** Call it when some of the messages were accepted and others wait for space. A producer that closes then goes on waiting. */
  readonly onProgress?: (() => void) | undefined;
  /**
   * Call it each time the event system answers that the topic is full. An outage after that gets the producer's whole `patience`.
   * Pass `unread` if the topic has neither group nor reader: the producer then waits only for its `patience`.
   */
  readonly onFull?: ((topicIs?: 'unread') => void) | undefined;
  /** Call it when `signal` ends a wait for space, or a publish is refused, with the last messages, which were certainly not accepted. Their objects are removed. */
  readonly onUnsent?: ((messages: readonly Message[]) => void) | undefined;
}

/**
 * Sends messages into an event system. This is all that a `StreamProducer` needs of one that broadcasts; one that
 * stores messages implements `DurablePublisher`. Test either with `eventsSuite`.
 */
export interface Publisher {
  /** Named in errors. */
  readonly name: string;
  /** Size limit of one message, in bytes. */
  readonly largest: number;
  /**
   * Publishes messages in order, and resolves when the event system has accepted them all.
   *
   * @returns the messages that no reader will ever get, as far as the event system knows
   * @throws ClusterError with `retryable` set if the same messages can be published again
   */
  publish(topic: string, messages: readonly Message[], options: PublishOptions): Promise<readonly Message[]>;
  /** Finishes what was accepted, then disconnects. May be called twice. */
  close(): Promise<void>;
}

/** The settings of a topic, which apply to all its producers. */
export interface TopicSettings {
  /** Consumer groups that must exist before the first event, so that no event is accepted without them. */
  readonly groups?: readonly string[] | undefined;
  /** Producers wait while this many events are stored that a group has not acknowledged, or that wait for the first group. Default 10,000. */
  readonly behind?: number | undefined;
  /**
   * Keeps acknowledged events and their values for replay, until they are `ms` old or exceed `bytes` in the event system, whichever
   * comes first. The topic remembers it; `{ ms: 0 }` ends it. Default: they go at once.
   * While such a topic has no group, a producer without `keep` or `groups` is refused.
   * Events that wait for the first group, also earlier ones, then stay only as long, and hold up no producer.
   *
   * `bytes` leaves out values in the store; on JetStream it includes unacknowledged events. Consumers remove expired values, and
   * producers do while the topic has neither group nor consumer.
   */
  readonly keep?: { readonly ms?: number | undefined; readonly bytes?: number | undefined } | undefined;
}

export interface OpenOptions extends TopicSettings {
  /** The topic does not end before this producer, or its successor, has ended it. */
  readonly producer?: string | undefined;
  /**
   * The producer succeeds the last one with this name. Without a name, it succeeds one without a name that has left, and those that
   * were last heard before it came and then stay silent for 30 s. The broker sends the heartbeats.
   */
  readonly name?: string | undefined;
}

/**
 * An event system that stores messages until all groups have acknowledged them. Messages that arrive while a topic has
 * no reader wait for its first group.
 */
export interface DurablePublisher extends Publisher {
  /** Prepares a topic. */
  open(topic: string, settings: OpenOptions): Promise<void>;
  /**
   * Remembers objects that a producer is about to store. The message for the object replaces the draft in one step. Drafts that are left
   * when the producer has ended the topic, or has not called this for an hour, go to a reader, which removes their objects. Absent: such
   * objects stay.
   */
  draft?(topic: string, drafts: readonly Draft[], options: PublishOptions): Promise<void>;
  /** The producer sends nothing more. When all registered producers have ended a topic, so do its readers. */
  end(topic: string, producer: string): Promise<void>;
  /** The producer sends nothing more, and the topic stays open for its successor. Its drafts go as with `end`. */
  leave?(topic: string, producer: string): Promise<void>;
  /** @internal The groups that have no live consumer, and are so far behind that the topic is full. */
  absentGroups?(topic: string): Promise<readonly string[]>;
  /** @internal While a topic has neither group nor reader: the deleted messages whose objects are still to be removed. */
  expired?(topic: string): Promise<readonly Delivery[]>;
  /** @internal The objects of these expired messages are removed. */
  removed?(topic: string, deliveries: readonly Delivery[]): Promise<void>;
}

/** Where a new group, or a reader of its own, begins: with new events, the oldest stored one, a position or a time. */
export type From = 'new' | 'oldest' | { readonly position: string } | { readonly time: Date };

/** Options of `subscribe` of a broker. */
export interface SubscribeOptions {
  /**
   * Consumers with the same group share the events. Without a group, a subscription gets every event, and is forgotten when it is
   * closed.
   */
  readonly group?: string | undefined;
  /** Where to begin. An existing group continues where it was. Default `new`, but a topic's first group gets what was stored while it had none. */
  readonly from?: From | undefined;
}

/** A message that has arrived. */
export interface Delivery {
  readonly bytes: Uint8Array;
  /** The position of the message in its topic; empty if the event system stores nothing. */
  readonly position: string;
  /**
   * 1 plus the attempts that have counted: each `retry`, and each death of a reader that had called `begin`. A `handBack`, a `close`,
   * a reconnection and a restart of the broker do not count. Neither does the first death, so a message that kills its readers is
   * tried once more than others.
   */
  readonly attempt: number;
  /**
   * A reader has vanished while it held this message. Call `begin`, and handle no other message beside it. It stays a suspect until
   * it is acknowledged or retried.
   */
  readonly isSuspect?: boolean | undefined;
}

/** Options of `close` of a consumer or subscription. */
export interface CloseOptions {
  readonly removeGroup?: boolean | undefined;
}

/** One reader of a topic. */
export interface Subscription {
  /**
   * Waits for messages, and returns 1 to `max` of them, in order. Returns undefined when the topic has ended and its
   * group has acknowledged everything, or when the subscription was closed.
   * @throws ClusterError `closed` if the event system was closed first
   */
  read(max: number): Promise<readonly Delivery[] | undefined>;
  /**
   * Tells the event system that messages are done with. Where it stores messages, it returns those that no reader needs any more.
   * Absent if it stores nothing.
   */
  acknowledge?(deliveries: readonly Delivery[]): Promise<readonly Delivery[]>;
  /**
   * The objects of these messages are removed. An event system that remembers them until then returns them again, to another reader,
   * if the first one has died in between.
   */
  removed?(deliveries: readonly Delivery[]): Promise<void>;
  /** Counts a failed attempt, and delivers the message again after `ms` milliseconds. */
  retry?(delivery: Delivery, ms: number): Promise<void>;
  /**
   * Gives messages back without counting an attempt, also after `begin`. After `ms` milliseconds, by default 0, they are delivered in
   * their order, before messages that no `read` has asked for yet.
   */
  handBack?(deliveries: readonly Delivery[], ms?: number): Promise<void>;
  /** Stores that a suspect is handled now: if this reader dies before it has settled the message, that counts as an attempt. */
  begin?(delivery: Delivery): Promise<void>;
  /** Calls `remove` with messages whose objects are to be removed, because their `keep` is over or their remover has died. */
  onAbandoned?(remove: (deliveries: readonly Delivery[]) => void): void;
  /** How many messages of the topic this reader or its group has not acknowledged. */
  behind?(): Promise<number>;
  /** @internal Where nothing is stored: the events that have arrived, and that no `read` has returned. */
  unread?(): number;
  /** @internal Where nothing is stored: whether it was cut off from its broker at some time since the last call. */
  wasCutOff?(): boolean;
  /** Whether all producers have ended the topic, also while messages are not acknowledged. It lets a consumer finish its last batch. */
  hasEnded?(): Promise<boolean>;
  /**
   * Stops reading, and hands back what is not acknowledged. Without a group, nobody reads them any more: those that
   * no other reader needs are returned. The same holds with `removeGroup`, which forgets a group for good; none of its other members may
   * run then. Ends within 5 s, also if the broker is unavailable; it rejects if a group could not be removed.
   */
  close(options?: CloseOptions): Promise<readonly Delivery[]>;
}

/** Receives messages from an event system. */
export interface Subscriber {
  readonly name: string;
  /**
   * Resolves when the subscription is in place: it gets everything that is published afterwards.
   * @throws ClusterError `bad_options` if the event system cannot do what the options ask for
   */
  subscribe(topic: string, options?: SubscribeOptions): Promise<Subscription>;
  close(): Promise<void>;
}

/** Whether an event system stores messages. */
export function isDurable(publisher: Publisher): publisher is DurablePublisher {
  return 'open' in publisher && 'end' in publisher;
}
