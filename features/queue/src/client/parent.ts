// What a queued job tells queues about the jobs that it adds and waits for.
import type { Queued } from '@muster/rexi';
import { QueueError } from '../errors.ts';
import type { NewJob, ParentName, WaitQuestion } from '../protocol.ts';
import { comparable } from '../values.ts';
import type { Link } from './link.ts';

/** The waits for the jobs of one queue. */
interface Awaited {
  readonly link: Link;
  /** The number of open waits, by id. */
  readonly open: Map<string, number>;
  /** The ids that the queue has heard of, and that have not finished. */
  readonly told: Set<string>;
  /** The message that has not left yet. */
  next: Promise<void> | undefined;
}

const idLength = 24;

/** One attempt of a queued job, as the parent of other jobs. */
export class Parent {
  readonly #queued: Queued;
  readonly #own: () => Link;
  /** How often this attempt has added each job with the same arguments, or with the same id. */
  readonly #counts: Map<string, number> = new Map();
  readonly #queues: Map<string, Awaited> = new Map();
  /** The messages about waits are changes, so each follows the one before. */
  #last: Promise<unknown> = Promise.resolve();

  /** `own` gives the link to the job's queue. */
  constructor(queued: Queued, own: () => Link) {
    this.#queued = queued;
    this.#own = own;
  }

  /** Gives a job the id that it has in every attempt of its parent. */
  childOf(queue: string, added: NewJob): NewJob {
    const job = this.descendantOf(added);
    const { id, addedAt } = this.#queued;
    const kind = job.isOwnId ? digestOf([queue, job.id]) : digestOf([queue, job.job], comparable(job.args));
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    const parent = this.#nameAt(queue);
    // Only the first `add` of an attempt tries a failed child again.
    if (job.isOwnId) return count === 1 ? { ...job, parent, retrying: { ...job.retrying, parent } } : job;
    // An own id may be used again when its job is gone, so the time tells such parents apart.
    return { ...job, parent, id: digestOf([parent, id, addedAt, kind, count]) };
  }

  /** Marks what descends from the job of `onFailed`, which would otherwise trigger that again without end. */
  descendantOf(job: NewJob): NewJob {
    const { followsFailure } = this.#queued;
    return followsFailure ? { ...job, retrying: { ...job.retrying, followsFailure } } : job;
  }

  /** Runs a wait for a job, during which the parent lends its slot. @throws QueueError `deadlock` */
  async waiting<T>(link: Link, id: string, wait: () => Promise<T>): Promise<T> {
    const awaited = this.#queues.get(link.name) ?? { link, open: new Map(), told: new Set(), next: undefined };
    this.#queues.set(link.name, awaited);
    const { open, told } = awaited;
    open.set(id, (open.get(id) ?? 0) + 1);
    try {
      await this.#tellSoon(awaited);
      const finished = await wait();
      told.delete(id);
      return finished;
    } finally {
      open.set(id, (open.get(id) ?? 1) - 1);
      if (open.get(id) === 0) open.delete(id);
      // A queue sees for itself when its own jobs finish.
      const isNews = told.has(id) || (open.size === 0 && link.name !== this.#queued.queue);
      if (isNews) await this.#tellSoon(awaited).catch(() => undefined);
    }
  }

  #tellSoon(awaited: Awaited): Promise<void> {
    if (awaited.next !== undefined) return awaited.next;
    const next = this.#last.then(async () => {
      await new Promise<void>((resolve) => awaited.link.host.clock.soon(resolve));
      awaited.next = undefined;
      await this.#tell(awaited);
    });
    this.#last = next.catch(() => undefined);
    return (awaited.next = next);
  }

  async #tell({ link, open, told }: Awaited): Promise<void> {
    const { queue } = this.#queued;
    const begun = [...open.keys()].filter((id) => !told.has(id));
    const ended = [...told].filter((id) => !open.has(id));
    const waitsElsewhere = [...this.#queues].some(([name, other]) => name !== queue && other.open.size > 0);
    if (link.name === queue) await this.#send(link, { begun, ended, waitsElsewhere });
    else {
      const own = await this.#send(this.#own(), { begun: [], ended: [], waitsElsewhere });
      const chain = (own ?? [`/${this.#queued.id}`]).map((name) => renamed(name, queue, link.name));
      if (begun.length + ended.length > 0) await this.#send(link, { begun, ended, chain });
    }
    for (const id of begun) told.add(id);
    for (const id of ended) told.delete(id);
  }

  /** Undefined: the queue runs on a node of 0.6, where a wait is only a wait. */
  async #send(link: Link, change: Omit<WaitQuestion, 'op' | 'parent' | 'fence'>): Promise<ParentName[] | undefined> {
    const question = { op: 'wait', parent: this.#nameAt(link.name), fence: this.#queued.fence, ...change } as const;
    try {
      return (await link.send('ask', question)) as ParentName[];
    } catch (error) {
      if (error instanceof QueueError && error.code === 'unsupported') return undefined;
      throw error;
    }
  }

  #nameAt(queue: string): ParentName {
    return renamed(`/${this.#queued.id}`, this.#queued.queue, queue);
  }
}

/** What a handle needs of the job that has it. */
export interface Kin extends Pick<Parent, 'waiting'> {
  childOf(queue: string, job: NewJob): NewJob | Promise<NewJob>;
}

/**
 * For a job that a queued job has called. It waits in that job's name, or the slot that both hold could block what it waits for. It adds
 * ordinary jobs, since calls that run at once have no order by which a further attempt could find them.
 */
export function inNameOf(findParent: (queue: string) => Promise<Parent | undefined>): Kin {
  let finding: Promise<Parent | undefined> | undefined;
  return {
    childOf: async (queue, job) => (await (finding ??= findParent(queue)))?.descendantOf(job) ?? job,
    async waiting(link, id, wait) {
      const parent = await (finding ??= findParent(link.name));
      return parent === undefined ? wait() : parent.waiting(link, id, wait);
    },
  };
}

/** The name by which the queue `to` knows a job that `from` knows by this one. */
function renamed(name: ParentName, from: string, to: string): ParentName {
  const whole = name.startsWith('/') ? from + name : name;
  return whole.startsWith(`${to}/`) ? whole.slice(to.length) : whole;
}

function digestOf(names: readonly unknown[], value: Uint8Array | string = ''): string {
  // oxlint-disable-next-line no-restricted-globals -- every executor loads this file, and few need a hash
  const hash = process.getBuiltinModule('node:crypto').createHash('sha256');
  return hash.update(JSON.stringify(names)).update(value).digest('hex').slice(0, idLength);
}
