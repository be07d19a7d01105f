// Builds the step with which a scripted job requests a child job, as `ctx.cluster` would.
import type { ChildAnswer, ChildAsk, ChildBegin } from '@muster/rexi';
import { errorHook, ValueCodec } from '@muster/rexi';
import { joinAsk, splitAsk } from '@muster/worker';
import type { Step, StoreAnswer } from './script.ts';

const codec = new ValueCodec({ refs: errorHook({ encode: () => undefined, decode: (key) => key }) });

/** A request of a scripted job to its coordinator. */
export interface ChildOrder {
  readonly verb?: ChildBegin['verb'];
  readonly job: string;
  /** With the verb `actor.call`, where `job` is its handler. */
  readonly actor?: ChildBegin['actor'];
  readonly args?: unknown;
  readonly options?: ChildBegin['options'];
}

/**
 * Requests another job like `ctx.cluster`, and continues with the steps that `next` returns. Without `next`, it
 * continues at once.
 */
export function asksFor(order: ChildOrder, next?: (answer: ChildAnswer, body: Uint8Array) => readonly Step[]): Step {
  const { verb = 'call', job, actor, args, options = {} } = order;
  const news = { progress: false, log: false };
  const ask: ChildAsk = { do: 'begin', request: 1, verb, job, ...(actor && { actor }), options, news, explain: false };
  const payload = joinAsk({ head: codec.pack(ask), body: codec.pack(args) });
  const onAnswer = ({ ok, payload: answer }: StoreAnswer): readonly Step[] => {
    if (!ok) return [{ do: 'fail', message: Buffer.from(answer).toString() }];
    const { head, body } = splitAsk(answer);
    return next?.(codec.unpack(head) as ChildAnswer, body) ?? [];
  };
  return { do: 'ask', operation: 'ask', payload, next: onAnswer, ...(next === undefined && { aside: true }) };
}
