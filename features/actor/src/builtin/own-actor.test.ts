import { ClusterError } from '@muster/base';
import { virtualClock } from '@muster/base/testing';
import { expect, it } from 'vitest';
import { callWithRetry, isRetryable, ownActor } from './index.ts';

interface Options extends Record<'init' | 'restore' | 'apply', (...args: unknown[]) => object> {
  readonly handlers: { run(state: object, work: () => unknown, ctx?: object): Promise<unknown> };
}

const { options } = ownActor({
  init: () => ({}),
  restore: () => ({}),
  apply: () => undefined,
  handlers: { run: (_: object, work: () => unknown) => work() },
}) as { options: Options };
const lost = new ClusterError('unavailable', 'Another life has the log.');
const backoff = { first: 10, max: 10 };

it('A replaced life gives no answer for which it has written nothing, and asks the log only then', async () => {
  const ctx = { saved: () => Promise.reject(lost) };
  for (const state of [options.init('key', ctx), options.restore('key', {}, ctx)]) {
    await expect(options.handlers.run(state, () => options.apply(state))).resolves.toBeUndefined();
    await expect(options.handlers.run(state, () => 'stale')).rejects.toBe(lost);
  }
});

it('A message whose caller has left ends without an answer, however slow the log is', async () => {
  const [state, left] = [options.init('key', { saved: () => new Promise(() => undefined) }), new AbortController()];
  const answer = options.handlers.run(state, () => 'unchecked', { signal: left.signal });
  left.abort(new Error('cancelled'));
  await expect(answer).rejects.toThrow('cancelled');
});

it('A call whose last attempt runs out of time fails with the error before it', async () => {
  const clock = virtualClock();
  const send = (attempt: number) => Promise.reject(attempt < 2 ? lost : new ClusterError('deadline', 'Too late.'));
  const failure = callWithRetry(send, { clock, backoff, isTemporary: isRetryable }).catch((error: unknown) => error);
  await clock.pass(20);
  expect(await failure).toBe(lost);
});

it("A call that is cancelled between two attempts fails at once, with its sender's error", async () => {
  const [clock, stop] = [virtualClock(), new AbortController()];
  const send = () => Promise.reject(stop.signal.aborted ? new Error('cancelled') : lost);
  const calling = callWithRetry(send, { clock, backoff, signal: stop.signal, isTemporary: isRetryable });
  await clock.pass(1);
  stop.abort();
  await expect(calling).rejects.toThrow('cancelled');
});
