import { randomUUID } from 'node:crypto';
import { ClusterError } from 'muster';

/** Fetching pauses while so many bytes wait for `read`. */
const maxBytes = 16 * 2 ** 20;
/** The group is changing its members. The next owner of the partition gets the messages again. */
const rebalancing = new Set(['REBALANCE_IN_PROGRESS', 'ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID']);

/** One reader of a topic. kafkajs pushes batches, and Muster pulls messages, so a queue stands between them. */
export class KafkaSubscription {
  #consumer;
  #options;
  #queue = [];
  #bytes = 0;
  /** By partition: the next offset to take, and the deliveries that are not acknowledged, in order. */
  #partitions = new Map();
  #wake = () => {};
  #failure;
  #closing;

  constructor(kafka, options) {
    this.#options = options;
    // A reader without a group has a Kafka group of its own, and commits nothing.
    this.#consumer = kafka.consumer({ ...options.settings, groupId: options.group ?? `muster-${randomUUID()}` });
    for (const { partition, high } of options.ends) this.#partition(partition).next = BigInt(high);
  }

  async start() {
    const consumer = this.#consumer;
    consumer.on(consumer.events.GROUP_JOIN, () => this.#joined());
    consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
      if (!restart) this.#failure = error;
      this.#wake();
    });
    try {
      await consumer.connect();
      await consumer.subscribe({ topic: this.#options.topic, fromBeginning: true });
      await consumer.run({ autoCommit: false, eachBatch: async ({ batch }) => this.#take(batch) });
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async read(most) {
    while (this.#queue.length === 0 && !this.#closing && !this.#failure)
      await new Promise((resolve) => (this.#wake = resolve));
    if (this.#failure) throw this.#failure;
    if (this.#closing) return undefined;
    const deliveries = this.#queue.splice(0, most);
    for (const { bytes } of deliveries) this.#bytes -= bytes.length;
    this.#regulate();
    return deliveries;
  }

  /** Kafka has one offset for each partition. It must not pass a message that is still being handled. */
  async acknowledge(deliveries) {
    const { topic, group } = this.#options;
    const changed = deliveries.filter((delivery) => this.#partition(delivery.partition).open.delete(delivery));
    if (group === undefined || changed.length === 0) return [];
    const offsets = [...new Set(changed.map(({ partition }) => partition))].map((partition) => {
      const { open, next } = this.#partition(partition);
      const [first] = open;
      return { topic, partition, offset: String(first?.offset ?? next) };
    });
    await this.#consumer.commitOffsets(offsets).catch((error) => {
      if (!rebalancing.has(error.type ?? error.cause?.type)) throw error;
    });
    return []; // Other groups may still need the values.
  }

  async close({ removeGroup = false } = {}) {
    this.#closing ??= this.#consumer.disconnect().finally(this.#options.closed);
    this.#wake();
    await this.#closing;
    if (removeGroup)
      throw new ClusterError('bad_options', 'The group still exists: remove it with the tools of Kafka.');
    return [];
  }

  /** The whole event system closes. That must not look like the end of the topic. */
  interrupt() {
    this.#failure ??= new ClusterError('closed', 'The event system "kafka" was closed.');
    return this.close();
  }

  #joined() {
    const { topic, group } = this.#options;
    if (group === undefined) {
      for (const [partition, { next }] of this.#partitions)
        if (next > 0n) this.#consumer.seek({ topic, partition, offset: String(next) });
      return;
    }
    // The partitions were dealt anew, and each goes on at its committed offset.
    this.#partitions.clear();
    this.#queue = [];
    this.#bytes = 0;
    this.#regulate();
  }

  #take({ partition, messages }) {
    const known = this.#partition(partition);
    for (const message of messages) {
      const [offset, bytes] = [BigInt(message.offset), message.value ?? Buffer.alloc(0)];
      if (offset < known.next) continue;
      const delivery = { bytes, position: `${partition}:${offset}`, attempt: 1, partition, offset };
      known.next = offset + 1n;
      known.open.add(delivery);
      this.#queue.push(delivery);
      this.#bytes += bytes.length;
    }
    this.#regulate();
    this.#wake();
  }

  #regulate() {
    const [isFull, isPaused] = [this.#bytes >= maxBytes, this.#consumer.paused().length > 0];
    if (isFull !== isPaused) this.#consumer[isFull ? 'pause' : 'resume']([{ topic: this.#options.topic }]);
  }

  #partition(partition) {
    if (!this.#partitions.has(partition)) this.#partitions.set(partition, { next: 0n, open: new Set() });
    return this.#partitions.get(partition);
  }
}
