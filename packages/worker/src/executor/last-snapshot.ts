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

/**
 * Tries a snapshot whenever the agent wants to end an idle actor. The real one comes when the actor's signal is aborted, which is too late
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
    const leave = await afterOwnWork(actor, gate);
    if (actor.state === 'open') cause = await failureOf(actor, snapshot);
    leave();
  }
}

/**
 * Waits for a running timer, which may be half way through a change, and holds back others. One that lasts longer leaves half of
 * `stopMs` for the snapshot. Resolves with the function that lets them go on.
 */
export function afterOwnWork({ host, job }: HostedTask, gate: Gate): Promise<() => void> {
  const { stopMs = 0 } = job.actor?.rules ?? {};
  return new Promise((resolve) => {
    const goOn = (): void => (timer.cancel(), resolve(() => gate.leave(timer)));
    const timer = host.clock.after(stopMs / 2, goOn);
    gate.enter(timer, goOn);
  });
}

/** Empty: the snapshot succeeds. */
function failureOf(actor: HostedTask, snapshot: () => unknown): Promise<string> {
  const { host, job } = actor;
  const { stopMs = 0 } = job.actor?.rules ?? {};
  const attempt = async (): Promise<void> => void packSnapshot(host, await host.inside(actor, snapshot));
  return new Promise((resolve) => {
    const timer = host.clock.after(stopMs, () => resolve(`it takes longer than stopMs (${stopMs} ms)`));
    void attempt()
      .then(
        () => resolve(''),
        (error: unknown) => resolve(described(error).message || 'it throws'),
      )
      .then(() => timer.cancel());
  });
}
