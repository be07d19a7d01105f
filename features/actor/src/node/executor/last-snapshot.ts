// Takes and sends the snapshots of a plain actor in its executor. `SnapshotProbe` tries one before an idle actor is
// stopped, so that an actor whose snapshot fails stays in memory.

import { ClusterError } from '@muster/rexi';
import { withVersion } from '../agent/journal/state-version.ts';
import { described, maxObjectBytes } from '@muster/worker/extension';
import { withoutAddedNaN } from './added-field.ts';
import type { Mutex } from './mutex.ts';
import type { HostedTask } from '@muster/worker/extension';
import type { StepLimit } from './shared-deadlines.ts';
import { isShared, SharedDeadlines, tell } from './shared-deadlines.ts';
import { survey } from './shared-objects.ts';
import { packWithRefs, passingRefRemedy } from './storing-codec.ts';
import { strayProperty } from './stray-properties.ts';

const empty = new Uint8Array(0);

/**
 * Tells the agent that packing begins or ends. The agent waits for it, since a large state may take longer than
 * `stopMs`.
 */
export function reportPacking(actor: HostedTask, begins: boolean): void {
  tell(actor, 'packing', begins ? Uint8Array.of(1) : empty);
  actor.host.flush();
}

/**
 * Sends a snapshot to be stored. Without a value, it is removed. NaN in a field that the `restored` snapshot lacked is
 * left out, and its path returned.
 * @throws ClusterError `not_serializable`
 */
export function sendSnapshot(actor: HostedTask, value: unknown, restored: Uint8Array = empty): string | undefined {
  const bytes = packed(actor, value);
  const mended = withoutAddedNaN(actor.host.snapshotCodec, restored, bytes);
  tell(actor, 'snapshot', mended === undefined ? bytes : packed(actor, mended.value));
  return mended?.path;
}

function packed(actor: HostedTask, value: unknown): Uint8Array {
  if (value === undefined) return empty;
  const { host, job } = actor;
  const { packed: plain, passing } = packWithRefs(host.snapshotCodec, value, 'snapshot');
  // No message could fail in its place, and a refusal would lose the rest of the state.
  const warn = (what: string, why: string): void => {
    const once = `The actor "${job.actor?.kind}" ${what}`;
    host.send({ type: 'warning', text: `${once} ${why}`, once });
  };
  if (passing.length > 0)
    warn(
      'stores a reference to an object that ends with its node, session or owner, so it will be gone after a restart.',
      passingRefRemedy,
    );
  const { stray } = survey(value);
  if (stray !== undefined)
    warn('loses a property at a restart, unless "restore" derives it.', strayProperty(value, 'snapshot', stray).text);
  const bytes = withVersion(plain, job.actor?.rules.version);
  if (bytes.length <= maxObjectBytes) return bytes;
  const text = `The snapshot has ${bytes.length} bytes, more than ${maxObjectBytes}. Make the actor durable, or divide its state among several keys.`;
  throw new ClusterError('not_serializable', text);
}

/**
 * Waits for work up to a time limit. Undefined: it timed out. Time that other actors of the process use does not count.
 */
export function atMost<T>(
  actor: HostedTask,
  limit: Omit<StepLimit, 'late'>,
  work: () => Promise<T>,
): Promise<T | undefined> {
  const { host } = actor;
  return new Promise((resolve, reject) => {
    const late = (): void => resolve(undefined);
    const timer = isShared(actor) ? undefined : host.clock.after(limit.ms, late);
    const watched = SharedDeadlines.of(host).watch(actor, { ...limit, late }, work);
    void watched.then(resolve, reject).then(() => timer?.cancel());
  });
}

/**
 * Tries a snapshot before the agent stops an idle actor, so that an actor whose snapshot fails can stay. The last
 * snapshot comes after the actor's signal is aborted, which is too late for that. A probe that is taken between the
 * actor's steps is stored, in case the last snapshot fails.
 */
export class SnapshotProbe {
  readonly #actor: HostedTask;
  readonly #mutex: Mutex;
  readonly #snapshot: () => unknown;
  readonly #stopMs: number;
  /** The try that will be stored, while it is under way. */
  #storing: { readonly began: number; readonly cause: Promise<string> } | undefined;
  /** Its state may be damaged. */
  #hasCrashed = false;

  constructor(actor: HostedTask, mutex: Mutex, snapshot: () => unknown) {
    this.#actor = actor;
    this.#mutex = mutex;
    this.#snapshot = snapshot;
    this.#stopMs = actor.job.actor?.rules.stopMs ?? 0;
  }

  /** Each request carries the error of the last try, and its answer asks for the next one. The agent refuses it at the end. */
  async answer(): Promise<void> {
    const actor = this.#actor;
    let cause = '';
    const isAsked = (): Promise<boolean> =>
      actor.host.ask(actor, 'check', Buffer.from(cause)).then(
        () => actor.state === 'open',
        () => false,
      );
    while (await isAsked()) {
      cause = await this.#failure();
      this.#storing = undefined;
      this.#mutex.leave(this);
    }
  }

  /** The actor ends. Resolves with true if a try has just stored its state, and has left no time for another snapshot. */
  async end(isCrash: boolean): Promise<boolean> {
    const storing = isCrash ? undefined : this.#storing;
    this.#hasCrashed = isCrash;
    const isStored = storing !== undefined && (await storing.cause) === '';
    this.#mutex.leave(this);
    return isStored && this.#actor.host.clock.now() - storing.began > this.#stopMs / 2;
  }

  /** Tries a snapshot, and returns why it has failed. Empty: it has succeeded. */
  async #failure(): Promise<string> {
    const [actor, mutex, half] = [this.#actor, this.#mutex, this.#stopMs / 2];
    await SharedDeadlines.of(actor.host).turn(actor);
    if (actor.state !== 'open') return '';
    const entered = new Promise<void>((resolve) => mutex.enter(this, resolve));
    if (mutex.isWaiting(this)) {
      // A running timer may last until the signal is aborted, so only a failure waits for it. It may leave half of the time.
      const cause = await this.#try(half, 'half of stopMs beside a running timer', packed);
      if (cause !== '') await atMost(actor, { ms: half, divides: false }, () => entered);
      if (mutex.isWaiting(this) || actor.state !== 'open') return cause;
    }
    this.#storing = { began: actor.host.clock.now(), cause: this.#try(this.#stopMs, 'stopMs', sendSnapshot) };
    return this.#storing.cause;
  }

  /** Takes and packs a snapshot, and returns why that has failed. Packing does not count towards `ms`. */
  async #try(ms: number, limit: string, pack: (actor: HostedTask, value: unknown) => unknown): Promise<string> {
    const actor = this.#actor;
    const { host } = actor;
    const take = async () => {
      const began = host.clock.now();
      const taking = host.inside(actor, this.#snapshot);
      // No timer fires while a snapshot blocks.
      return { hasBlocked: host.clock.now() - began > ms, value: await taking };
    };
    try {
      const taken = await atMost(actor, { ms, divides: true }, take);
      if (taken === undefined || taken.hasBlocked) return `it takes longer than ${limit} (${ms} ms)`;
      if (this.#hasCrashed) return 'it has crashed';
      reportPacking(actor, true);
      try {
        pack(actor, taken.value);
      } finally {
        reportPacking(actor, false);
      }
      return '';
    } catch (error) {
      return described(error).message || 'it throws';
    }
  }
}
