/** Makes a producer give up on a full topic when no consumer is there to free space. */
import { ClusterError, type Clock, type Timer } from '@muster/base';
import { isDurable, type Publisher } from '../events.ts';

/** Milliseconds between two checks for absent groups, at least. */
const minInterval = 100;

interface FullTopicOptions {
  readonly publisher: Publisher;
  readonly topic: string;
  readonly patience: number;
  readonly clock: Clock;
  readonly giveUp: (error: ClusterError) => void;
}

/** Limits a producer's wait for space in a topic if no consumer is there to make any. For a slow one it waits without limit. */
export class FullTopicWatch {
  readonly #options: FullTopicOptions;
  #timer: Timer | undefined;
  #isUnread = false;

  constructor(options: FullTopicOptions) {
    this.#options = options;
  }

  /** The topic is full. `isUnread`: it has neither group nor reader. */
  full(isUnread: boolean): void {
    if (this.#timer !== undefined && isUnread === this.#isUnread) return;
    const { clock, patience, topic, giveUp } = this.#options;
    this.stop();
    this.#isUnread = isUnread;
    if (isUnread) this.#timer = clock.after(patience, () => giveUp(nobodyReads(topic, patience)));
    else if (patience < Infinity) this.#checkGroups([]);
  }

  /** The wait is over. */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** A group must be absent at two checks in a row, since its consumer may just be restarting. */
  #checkGroups(absentBefore: readonly string[]): void {
    const { publisher, topic, clock, patience, giveUp } = this.#options;
    if (!isDurable(publisher) || publisher.absentGroups === undefined) return;
    const check = async (): Promise<void> => {
      const absent = (await publisher.absentGroups?.(topic).catch(() => undefined)) ?? []; // The publish reports an outage.
      if (this.#timer !== timer) return;
      const gone = absent.filter((group) => absentBefore.includes(group));
      if (gone.length > 0) giveUp(groupsAreGone(topic, patience, gone));
      else this.#checkGroups(absent);
    };
    const timer = clock.after(Math.max(minInterval, patience / 2), () => void check());
    this.#timer = timer;
  }
}

function nobodyReads(topic: string, ms: number): ClusterError {
  const todo = 'Start a consumer with a group, or give the producer "keep: { ms: 1000 }" to let unread events expire';
  return fullFor(topic, ms, `and has neither group nor consumer. ${todo}`);
}

function groupsAreGone(topic: string, ms: number, groups: readonly string[]): ClusterError {
  const names = groups.map((group) => `"${group}"`).join(', ');
  const todo = 'Start one, or run "muster topics remove-group" for a group that is gone for good';
  return fullFor(topic, ms, `since these groups have no consumer: ${names}. ${todo}`);
}

function fullFor(topic: string, ms: number, why: string): ClusterError {
  const text = `The topic "${topic}" has been full for ${ms} ms, ${why}. To wait instead, give the producer "patience: Infinity". Events that were sent together may have been accepted in part.`;
  return new ClusterError('timeout', text, { detail: topic });
}
