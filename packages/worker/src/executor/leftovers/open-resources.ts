// Compares Node's counts of open resources after a job with a baseline, to find leftovers.

/** The number of open resources by kind, with Node's names. */
export type Open = ReadonlyMap<string, number>;

interface Lasting {
  readonly isOver: boolean;
}

/** Resources that libraries keep open between jobs. */
const connections: ReadonlySet<string> = new Set(['TCPSocketWrap', 'PipeWrap', 'UDPWrap']);

/**
 * Maximum number of connections beyond those of the jobs module, and of consecutive jobs that each opened another one.
 */
const limits = { connections: 64, growths: 8 };

/**
 * Whether the remaining resources may stay open. `left` names those that may not. `hasOpened`: the job opened some that
 * stay.
 */
export type CheckResult =
  { readonly left: ''; readonly hasOpened: boolean } | { readonly left: string; readonly hasOpened?: false };

/**
 * Tracks the baseline of resources that an idle executor may keep open. A connection pool belongs to it as soon as a
 * job has opened it, with the timers that close idle connections. Jobs that each open another connection without
 * closing it are detected.
 */
export class OpenResources {
  /** The resources of the jobs module and of values that stay loaded. */
  #own: Open = new Map();
  /** The same plus those that jobs have opened since. */
  #base: Open = new Map();
  #growths = 0;
  readonly #adopted: Map<Lasting, Open> = new Map();

  settle(open: Open): void {
    this.#own = this.#base = open;
  }

  /** Resources that were opened between two checks may stay, until their holder is over. */
  adopt(before: Open, after: Open, holder?: Lasting): void {
    const more = lasting(excess(after, before));
    if (holder !== undefined && more.size > 0) this.#adopted.set(holder, more);
    this.#own = sum(this.#own, more);
    this.#base = sum(this.#base, more);
  }

  /** Lets the resources stay that jobs have opened so far. Returns the number of those resources. */
  allow(open: Open): number {
    const more = lasting(excess(open, this.#own));
    this.#base = sum(this.#own, more);
    return [...more.values()].reduce((all, count) => all + count, 0);
  }

  /** Whether a value was closed since the last check. */
  get hasClosedValues(): boolean {
    return [...this.#adopted.keys()].some(({ isOver }) => isOver);
  }

  /** Whether there are connections that jobs have opened. */
  hasConnections(open: Open): boolean {
    return countOf(excess(open, this.#own)) > 0;
  }

  /** Describes what the running job has opened since `before`. `allowsPools`: not connections and their timers. It remembers nothing. */
  ofJob(before: Open, open: Open, allowsPools: boolean): string {
    const earlier = sum(this.#base, excess(before, this.#base));
    const more = excess(open, lasting(earlier));
    return allowsPools && this.#isWarm(open, more) ? '' : text(more);
  }

  #isWarm(open: Open, more: Open): boolean {
    return this.hasConnections(open) && [...more.keys()].every((kind) => kind === 'Timeout' || connections.has(kind));
  }

  /** Checks the open resources after a job. */
  find(open: Open): CheckResult {
    for (const [holder, adopted] of this.#adopted) {
      if (!holder.isOver) continue;
      this.#adopted.delete(holder);
      [this.#own, this.#base] = [excess(this.#own, adopted), excess(this.#base, adopted)];
    }
    const more = excess(open, this.#base);
    if (more.size === 0) {
      this.#growths = 0;
      return { left: '', hasOpened: false };
    }
    const opened = countOf(more);
    const all = countOf(excess(open, this.#own));
    if (!this.#isWarm(open, more) || all > limits.connections || (opened > 0 && this.#growths >= limits.growths))
      return { left: text(more) };
    if (opened > 0) this.#growths += 1;
    this.#base = sum(this.#base, more);
    return { left: '', hasOpened: opened > 0 };
  }
}

/**
 * Leaves out requests, such as the close of a module's file. They end soon, and in a baseline would hide a job's
 * request.
 */
function lasting(open: Open): Open {
  return new Map([...open].filter(([kind]) => !kind.includes('Req')));
}

function excess(open: Open, base: Open): Open {
  const more = new Map<string, number>();
  for (const [kind, count] of open) if (count > (base.get(kind) ?? 0)) more.set(kind, count - (base.get(kind) ?? 0));
  return more;
}

function sum(one: Open, other: Open): Open {
  const all = new Map(one);
  for (const [kind, count] of other) all.set(kind, count + (all.get(kind) ?? 0));
  return all;
}

function countOf(open: Open): number {
  let count = 0;
  for (const [kind, each] of open) if (connections.has(kind)) count += each;
  return count;
}

/** `2 Timeout, 1 TCPServerWrap` */
function text(open: Open): string {
  return Array.from(open, ([kind, count]) => `${count} ${kind}`).join(', ');
}
