import { CallerContext, ClusterError, hasTracer } from '@muster/base';
import type { BatchReply, MapPort, Settled } from '@muster/rexi';
import { batchPart, keyOfItem, MapStream, noticesOf, onlyBytes, withAttachments, withConversion } from '@muster/rexi';
import { repeatable } from '@muster/store';
import { checkRequest } from '../contract/check-options.ts';
import type { ByKey, CallOptions, MapOptions, QuorumOptions, RetryPolicy } from '../contract/options.ts';
import { inlineUpToOf } from '../contract/options.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import { asClusterError, exitError } from '../request/exit-error.ts';
import { isRefusal, isRepeatable } from '../request/repeats.ts';
import type { RequestTarget } from '../request/request-spec.ts';
import { ReleasePin } from '../session/release-pin.ts';
import { callAt } from './call.ts';
import { MapWindow } from './map-window.ts';
import { askReplicas } from './replies.ts';

// Implements `map`, which runs a job for each item. `Mapping` of rexi decides what is called when; this file turns its
// items and batches into calls.

/** Runs a job for each item. @throws ClusterError `bad_options` */
export function mapItems(
  coordinator: Coordinator,
  job: string,
  items: unknown,
  options: MapOptions & Partial<ByKey>,
): MapStream<unknown> {
  checkRequest('map', job, options);
  const pin = options.release === undefined ? undefined : new ReleasePin(options.release);
  const { retry: _, key, ...ofCalls } = { ...options, pin };
  const { clock, members } = coordinator.current();
  const window = new MapWindow(coordinator, job, options);
  const send = key === undefined ? callAt : callShard;
  const hasListeners = (options.onProgress ?? options.onLog) !== undefined;
  /** The options of the latest call. V8 gives each such copy a shape of its own, which makes every read of it slow. */
  let given: Omit<MapOptions, 'key'> | undefined;
  const callNow = (
    args: unknown,
    index: number,
    signal: AbortSignal,
    retry?: RetryPolicy,
    value?: Uint8Array,
  ): Promise<unknown> => {
    try {
      const target = key === undefined ? ofCalls : { key: keyOfItem(job, key, args), prefer: options.prefer ?? [] };
      const first = coordinator.placement.single(target);
      const best = (pin && coordinator.placement.onAllReleases([first])[0]) ?? first;
      const part = value === undefined ? best : { ...best, value };
      if (given?.signal !== signal || given.retry !== retry || hasListeners)
        given = { ...ofCalls, ...(hasListeners && noticesOf(options, index)), signal, ...(retry && { retry }) };
      if (options.concurrency !== undefined) return send(coordinator, job, args, given, { parts: [part] });
      const [placed, ofMap] = [window.place(part), window.mark];
      // The window counts the call for its node, so it must stay there.
      const result = send(coordinator, job, args, given, { parts: [{ ...placed, prefer: undefined }], ofMap });
      const ended = (): void => window.ended(placed, ofMap, clock.now());
      window.began(placed, ofMap);
      result.then(ended, ended);
      return result;
    } catch (error) {
      return Promise.reject(asClusterError(error, job));
    }
  };
  // Most calls begin when another one is answered, and belong to the map's caller all the same.
  const context = hasTracer() || coordinator.callers !== undefined ? new CallerContext() : undefined;
  const call: typeof callNow = context === undefined ? callNow : (...all) => context.run(() => callNow(...all));
  const port: MapPort = {
    clock,
    concurrency: () => window.running,
    window: () => window.size,
    call,
    async batch(all, index, signal, retry) {
      const reply = await call(all, index, signal, retry, batchPart);
      return outcomesOf(coordinator, { job, trace: options.trace }, reply, all.length);
    },
    mayRepeat: (error) => isRefusal(error) || isRepeatable({ job }, {}, members.jobs),
    pack(item) {
      const pack = (): Buffer => withAttachments(onlyBytes, () => coordinator.codec.large().pack(item, 'args'));
      return repeatable(() => withConversion(true, pack));
    },
    unpack: (item) => coordinator.codec.large().unpack(item),
    closed: coordinator.closed,
    hold: () => coordinator.hold(),
    release: coordinator.unread.release,
  };
  // A node would keep the values of a batch under one key, and items with keys go to different shards.
  const callOptions =
    key === undefined && inlineUpToOf(options.result) === undefined ? options : { ...options, batch: 1 };
  return new MapStream(job, items, callOptions, port);
}

/** A call that goes to every replica if its job writes. */
function callShard(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: CallOptions,
  target: RequestTarget,
): Promise<unknown> {
  const { shard, nodes = [] } = target.parts[0] ?? {};
  const atAll = async (): Promise<unknown> =>
    (await askReplicas(coordinator, job, args, { ...options, shard } as QuorumOptions<unknown>)).value;
  if (shard !== undefined && nodes.length > 1 && coordinator.current().members.jobs.writes(job)) return atAll();
  // The service may learn only during the call that the job writes, or that the shard has gained a replica.
  return callAt(coordinator, job, args, options, target).catch((error: ClusterError) => {
    if (error.code === 'bad_options' && error.detail === 'replicas') return atAll();
    throw error;
  });
}

/** @throws ClusterError `protocol_error`: the node has not checked what is inside the reply */
function outcomesOf(
  { codec, options: { httpErrors } }: Coordinator,
  about: Pick<ClusterError, 'job' | 'trace'>,
  reply: unknown,
  items: number,
): Settled[] {
  try {
    if (!Array.isArray(reply) || reply.length === 0 || reply.length > items)
      throw new Error('it is no list of outcomes');
    return (reply as BatchReply).map((one) =>
      one instanceof Uint8Array
        ? { value: codec.large().unpack(one) }
        : { error: exitError(one, { ...about, node: one.node, ref: one.ref }, { codec, known: [], httpErrors }) },
    );
  } catch (cause) {
    throw new ClusterError('protocol_error', `The reply to a batch cannot be read: ${String(cause)}`, {
      ...about,
      cause,
    });
  }
}
