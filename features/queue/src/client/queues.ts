// Implements `cluster.queue(name)`: creates and caches queue handles, and lists the queues that nodes have.
import { checkOptions, ClusterError, shown } from '@muster/base';
import type { Queued } from '@muster/rexi';
import { aSchema } from '../inbox/insert.ts';
import { milliseconds, orInfinity } from '../job-options.ts';
import { workHandler } from '../protocol.ts';
import { Link, type QueueHost } from './link.ts';
import { inNameOf, Parent, type Kin } from './parent.ts';
import { Queue, type QueueHandleOptions } from './queue.ts';

const defaultTimeout = 30_000;
const rules = { timeout: orInfinity(milliseconds(1)), schema: aSchema };

/** Creates the queue handles of one service or job. Handles of one name share their messages, so callers need not keep one. */
export class Queues {
  readonly #host: QueueHost;
  readonly #handles: Map<string, Queue> = new Map();
  readonly #parent: Kin | undefined;

  constructor(host: QueueHost) {
    this.#host = host;
    const { ancestor } = host;
    const parentOf = (queued: Queued | undefined): Parent | undefined =>
      queued && new Parent(queued, () => new Link(host, queued.queue, defaultTimeout));
    this.#parent = parentOf(host.queued) ?? (ancestor && inNameOf((queue) => ancestor(queue).then(parentOf)));
  }

  /** @throws ClusterError `bad_options` */
  get(name: string, options: QueueHandleOptions = {}): Queue {
    if (typeof name !== 'string' || !/^[^./]+$/.test(name))
      throw new ClusterError('bad_options', `A queue has the name of its export, like 'uploads'; got ${shown(name)}.`);
    checkOptions(options, rules, { of: 'cluster.queue' });
    const { timeout = defaultTimeout, schema } = options;
    const known = `${name}/${timeout}/${schema ?? ''}`;
    if (!this.#handles.has(known))
      this.#handles.set(known, new Queue(new Link(this.#host, name, timeout), schema, this.#parent));
    return this.#handles.get(known) as Queue;
  }
}

/** The names of the queues that these nodes have, sorted. */
export function queuesAt(nodes: readonly { readonly jobs: readonly string[] }[]): string[] {
  const handlers = nodes.flatMap(({ jobs }) => jobs.filter((job) => job.endsWith(`.${workHandler}`)));
  return [...new Set(handlers.map((job) => job.slice(0, -workHandler.length - 1)))].sort();
}
