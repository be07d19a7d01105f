import { ClusterError } from '@muster/rexi';
import { maxObjectBytes } from '../wire/inbox.ts';
import { described } from './failure.ts';
import type { Gate } from './gate.ts';
import type { Host, HostedTask } from './host.ts';

const empty = new Uint8Array(0);

/** Empty: the snapshot is to be removed. @throws ClusterError `not_serializable` */
export function packSnapshot({ snapshotCodec }: Host, value: unknown): Uint8Array {
  const packed = value === undefined ? empty : snapshotCodec.pack(value, 'snapshot');
  if (packed.length <= maxObjectBytes) return packed;
  const text = `The snapshot has ${packed.length} bytes, more than ${maxObjectBytes}. Make the actor durable, or divide its state among several keys.`;
  throw new ClusterError('not_serializable', text);
}

/** Stands for the trial in an actor's gate. */
export const trial: object = {};

/**
 * Tries a snapshot whenever the agent wants to end an idle actor. The last one comes when the actor's signal is aborted, which is too late
 * to stay. Each request carries the error of the last try, and its answer asks for the next one. The agent refuses it at the end.
 */
export async function answerChecks(actor: HostedTask, gate: Gate, snapshot: () => unknown): Promise<void> {
  let cause = '';
  const isAsked = (): Promise<boolean> =>
    actor.host.ask(actor, 'check', Buffer.from(cause)).then(
      () => actor.state === 'open',
      () => false,
    );
  while (await isAsked()) {
    cause = await failureOfTrial(actor, gate, snapshot);
    gate.leave(trial);
  }
}

/** Empty: the snapshot succeeds. One that was taken between the actor's steps is stored, in case the last one fails. */
async function failureOfTrial(actor: HostedTask, gate: Gate, snapshot: () => unknown): Promise<string> {
  const { host, job } = actor;
  const { stopMs = 0 } = job.actor?.rules ?? {};
  const entered = new Promise<void>((resolve) => gate.enter(trial, resolve));
  if (gate.isWaiting(trial)) {
    // A running timer may last until the signal is aborted, so only a failure waits for it. It may leave half of the time.
    const beside = await tried(actor, snapshot, stopMs / 2, 'half of stopMs beside a running timer');
    if (typeof beside === 'string') await atMost(host, stopMs / 2, entered);
    if (gate.isWaiting(trial)) return typeof beside === 'string' ? beside : '';
  }
  if (actor.state !== 'open') return '';
  const payload = await tried(actor, snapshot, stopMs, 'stopMs');
  if (typeof payload === 'string') return payload;
  if (actor.state === 'open')
    host.send({ type: 'request', task: actor.id, request: 0, operation: 'snapshot', payload });
  return '';
}

/** The packed snapshot, or why there is none. Packing does not count as its time. */
async function tried(
  actor: HostedTask,
  snapshot: () => unknown,
  ms: number,
  limit: string,
): Promise<Uint8Array | string> {
  const { host } = actor;
  const began = host.clock.now();
  try {
    const take = async () => ({ value: await host.inside(actor, snapshot) });
    const taken = await atMost(host, ms, take());
    // No timer fires while a snapshot blocks.
    if (taken === undefined || host.clock.now() - began > ms) return `it takes longer than ${limit} (${ms} ms)`;
    return packSnapshot(host, taken.value);
  } catch (error) {
    return described(error).message || 'it throws';
  }
}

/** Undefined: the time is over. */
export function atMost<T>({ clock }: Host, ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(ms, () => resolve(undefined));
    void work.then(resolve, reject).then(() => timer.cancel());
  });
}
