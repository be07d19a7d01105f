// A lazy stand-in for a cluster while a framework builds the service. The build loads the
// service's modules, and most of them only create a cluster and some handles, so no node needs to start.
import { ClusterError } from '@muster/base';
import { Cluster } from '../cluster/cluster.ts';
import type { SharedOptions } from './options.ts';

type Members = Record<PropertyKey, unknown>;
/** Resolves with the real value in a wrapper object, since awaiting a bare stream or promise would consume it. */
type Find = () => Promise<{ readonly value: unknown; readonly owner?: unknown }>;

/** Returns a proxy for a cluster, which starts the real one when a result is first awaited or iterated. */
export function deferredCluster({ shards = [] }: SharedOptions, start: () => Promise<Cluster>): Cluster {
  let starting: Promise<Cluster> | undefined;
  let started: Members | undefined;
  const later = deferred(async () => {
    started = (await (starting ??= start().then(refuseWaits))) as unknown as Members;
    return { value: started };
  });
  const close = async (): Promise<void> => (await starting)?.close();
  const known: Members = {
    // oxlint-disable-next-line unicorn/no-thenable -- it says that this is no promise
    then: undefined,
    nodes: () => [],
    shards: 'shards' in shards ? shards.shards : shards,
    close,
    [Symbol.asyncDispose]: close,
    // For `dashboard`, which nobody opens during a build.
    [Symbol.for('muster.observer')]: { observer: { close: async () => undefined } },
  };
  return new Proxy(Object.create(Cluster.prototype) as Cluster, {
    get(_, name) {
      // A shutdown would wait for the queued jobs, which do not run.
      if (name === 'shutdown') return () => close().then(() => true);
      const member = (started ?? (name in known ? known : later))[name];
      return started && typeof member === 'function' ? (member as () => unknown).bind(started) : member;
    },
  });
}

/** A build runs no queued job, so a wait for one would never end. */
function refuseWaits(cluster: Cluster): Cluster {
  const queueOf = cluster.queue.bind(cluster);
  const refuse = (id: string): never => {
    throw new ClusterError(
      'unavailable',
      `A build runs no queued job, so it cannot wait for job ${id}. Call the job by cluster.jobs, or do not prerender this page.`,
    );
  };
  const waits = { result: async (id: string) => refuse(id), watch: refuse };
  cluster.queue = (...given) => Object.assign(queueOf(...given), waits);
  return cluster;
}

/** Records members and calls, and replays them on the real value once somebody waits for the result. */
function deferred(find: Find): Members {
  let found: ReturnType<Find> | undefined;
  const once: Find = () => (found ??= find());
  const result = async (): Promise<unknown> => (await once()).value;
  const waits: Members = {
    async *[Symbol.asyncIterator]() {
      yield* (await once()).value as AsyncIterable<unknown>;
    },
  };
  const member = (name: PropertyKey): Members =>
    deferred(async () => {
      const { value } = await once();
      return { value: (value as Members)[name], owner: value };
    });
  return new Proxy((() => undefined) as unknown as Members, {
    get(_, name) {
      if (typeof name === 'symbol') return waits[name];
      if (name !== 'then' && name !== 'catch' && name !== 'finally') return member(name);
      return (...listeners: unknown[]) => Reflect.apply(Promise.prototype[name], result(), listeners) as unknown;
    },
    apply: (_, _this, given) =>
      deferred(async () => {
        const { value, owner } = await once();
        return { value: Reflect.apply(value as () => unknown, owner, given) };
      }),
  });
}
