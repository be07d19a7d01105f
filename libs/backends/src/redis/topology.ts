import { withoutSecrets, type Clock } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import type { RedisOptions } from './options.ts';
import { isRefusal } from './refusals.ts';
import { slotCount, slotOf } from './slot.ts';
import type { Argument } from './socket.ts';

// Discovers the addresses of Redis primaries, for `RedisServers`. `Sentinels` polls the sentinels and follows the
// latest failover. `Cluster` maps slots to members with CLUSTER SLOTS and redirections.
//
// The library has clients for Sentinel and Cluster. But they may send a command over any connection, while WAIT covers
// only the writes of its own; and they cannot replace the connection to one silent server.

/** Tells which server has a key. */
export interface Topology {
  /** Discovers the topology for the first time. @throws BackendError */
  open(): Promise<void>;
  addressOf(key: Argument): string;
  /** Which server has each slot now, if there are several. @throws BackendError, also while slots are moving */
  owners?(): Promise<readonly (string | undefined)[]>;
  /** The promise that a request waits for first, if the addresses may be out of date. It never fails. */
  catchingUp?(): Promise<void> | undefined;
  /** Checks that a server that has confirmed a write is not being replaced. @throws BackendError `unconfirmed` */
  vouch?(address: string): Promise<void>;
  /** Reports that a server has failed, and may be replaced. Does not wait for the new topology. */
  doubt(address: string): void;
  /** Records a redirection of a key to `host:port`. Returns the address. */
  moved?(key: Argument, to: string, from: string, isForGood: boolean): string;
}

export interface Asking {
  readonly clock: Clock;
  /** Sends a topology query. Often nobody waits for the answer, so this also reports a refusal. */
  readonly ask: <T>(address: string, ...args: readonly string[]) => Promise<T>;
  /** Sends any other command. */
  readonly send: <T>(address: string, ...args: readonly string[]) => Promise<T>;
  /** No request must go to this server any more. */
  readonly leave: (address: string, reason: BackendError) => void;
}

/** Minimum time between two questions about the topology, in ms. */
const minPause = 100;
/** In ms: the age of the topology at which a request waits for the sentinels, and the time limit for each of them. */
const [staleMs, timeoutMs] = [300, 500];

/** Milliseconds after which a cluster that is in use is asked again: a member that was removed goes on serving its own channels. */
const membersMs = 2_000;

export function topologyOf(options: RedisOptions, asking: Asking): Topology {
  const { url = 'redis://127.0.0.1:6379', cluster, sentinel } = options;
  if (sentinel) return new Sentinels(sentinel.name, sentinel.addresses, asking);
  if (cluster) return new Cluster(cluster, asking);
  return { open: () => Promise.resolve(), addressOf: () => url, doubt: () => {} };
}

/** Asks the sentinels again and again while it is used, since a primary that they have replaced goes on taking writes for a while. */
class Sentinels implements Topology {
  readonly #name: string;
  readonly #addresses: readonly string[];
  readonly #asking: Asking;
  readonly #pending = new Set<string>();
  /** The sentinels that answer, each with the primary that it is replacing. */
  readonly #present = new Map<string, string | undefined>();
  /** Sentinels that have timed out. They are not waited for until they answer again. */
  readonly #late = new Set<string>();
  /**
   * The number of the last failover, by sentinel. A partitioned one knows an earlier number; a new one counts from 0.
   */
  readonly #epochs = new Map<string, number>();
  #catchingUp: Promise<void> | undefined;
  #primary = '';
  #asked = -Infinity;

  constructor(name: string, addresses: readonly string[], asking: Asking) {
    this.#name = name;
    this.#addresses = addresses;
    this.#asking = asking;
  }

  open(): Promise<void> {
    this.#asked = this.#asking.clock.now();
    return firstOf(this.#addresses.map((address) => this.#ask(address))).catch((cause: unknown) => {
      if (!isRefusal(cause, 'NOAUTH', 'WRONGPASS')) throw cause;
      const text = `a sentinel refuses the login, which for sentinels belongs into sentinel.addresses: ${cause.detail}`;
      throw new BackendError('denied', text, { cause });
    });
  }

  addressOf(): string {
    const now = this.#asking.clock.now();
    if (now - this.#asked < minPause) return this.#primary;
    if (now - this.#asked >= staleMs) this.#catchingUp ??= this.#catchUp();
    for (const address of this.#addresses) if (!this.#pending.has(address)) this.#ask(address).catch(() => {});
    this.#asked = now;
    return this.#primary;
  }

  catchingUp(): Promise<void> | undefined {
    this.addressOf();
    return this.#catchingUp;
  }

  /** The other replicas go on confirming writes after one was promoted. Only the sentinel that leads the failover knows of it. */
  async vouch(address: string): Promise<void> {
    const questions = this.#askAll(this.#addresses.filter((one) => this.#present.has(one) || this.#pending.has(one)));
    await Promise.all([this.#briefly(questions), firstOf([...questions.values()])]).catch((cause: BackendError) => {
      throw new BackendError('unconfirmed', `no sentinel confirms the primary: ${cause.detail}`, { cause });
    });
    if (address !== this.#primary || [...this.#present.values()].includes(address))
      throw new BackendError('unconfirmed', 'the sentinels are replacing the primary that has taken the write');
  }

  /** Forgets the epochs if the primary has failed, since the sentinels that named it may be gone for good. */
  doubt(address: string): void {
    if (address === this.#primary) this.#epochs.clear();
  }

  async #catchUp(): Promise<void> {
    await this.#briefly(this.#askAll(this.#addresses));
    this.#catchingUp = undefined;
  }

  #askAll(some: readonly string[]): Map<string, Promise<void>> {
    const timely = some.filter((sentinel) => !this.#late.has(sentinel));
    const sentinels = timely.length > 0 ? timely : this.#addresses;
    return new Map(sentinels.map((sentinel) => [sentinel, this.#ask(sentinel)]));
  }

  /** Waits up to `timeoutMs` for the answers, and marks the sentinels that are late. */
  async #briefly(questions: ReadonlyMap<string, Promise<void>>): Promise<void> {
    const { clock } = this.#asking;
    const late = new Set(questions.keys());
    await new Promise<void>((resolve) => {
      // The answers may have waited while this process was busy.
      const timer = clock.after(timeoutMs, () => clock.soon(resolve));
      const answers = [...questions].map(([sentinel, question]) =>
        question.catch(() => this.#present.delete(sentinel)).then(() => late.delete(sentinel)),
      );
      void Promise.allSettled(answers).then(() => (timer.cancel(), resolve()));
    });
    for (const sentinel of late) {
      this.#present.delete(sentinel);
      this.#late.add(sentinel);
    }
  }

  async #ask(sentinel: string): Promise<void> {
    const { ask, leave } = this.#asking;
    this.#pending.add(sentinel);
    const [facts, [host, port]] = await Promise.all([
      ask<unknown[]>(sentinel, 'SENTINEL', 'MASTER', this.#name),
      // During a failover, only this has the new address.
      ask<unknown[]>(sentinel, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', this.#name),
    ]).finally(() => this.#pending.delete(sentinel));
    const fact = (name: string): string =>
      String(facts.find((_, at) => at % 2 === 1 && String(facts[at - 1]) === name) ?? '');
    // In `wait_start` it only asks for votes.
    const isReplacing = !['', 'wait_start'].includes(fact('failover-state'));
    this.#present.set(sentinel, isReplacing ? addressAt(fact('ip'), fact('port'), sentinel) : undefined);
    const epoch = Number(fact('config-epoch'));
    this.#late.delete(sentinel);
    this.#epochs.set(sentinel, epoch);
    if (epoch < Math.max(...this.#epochs.values())) return;
    const before = this.#primary;
    this.#primary = addressAt(String(host), String(port), sentinel);
    if (before !== this.#primary) leave(before, new BackendError('unreachable', 'the sentinels name another primary'));
  }
}

export type SlotRange = readonly [first: number, last: number, ...members: (readonly [Buffer | null, number])[]];

class Cluster implements Topology {
  readonly #seeds: readonly string[];
  readonly #asking: Asking;
  readonly #owners: (string | undefined)[] = Array.from({ length: slotCount });
  /** The addresses to ask: seeds and known members. `#named` has those that the cluster itself has named. */
  #members: readonly string[] = [];
  #named: Set<string> = new Set();
  #turn = 0;
  #asked = -Infinity;

  constructor(seeds: readonly string[], asking: Asking) {
    this.#seeds = seeds;
    this.#asking = asking;
  }

  open(): Promise<void> {
    return firstOf(this.#seeds.map((address) => this.#ask(address)));
  }

  addressOf(key: Argument): string {
    if (this.#asking.clock.now() - this.#asked >= membersMs) this.doubt('');
    return this.#owners[slotOf(key)] ?? this.#next();
  }

  async owners(): Promise<readonly (string | undefined)[]> {
    await firstOf(this.#members.map((address) => this.#ask(address)));
    const owners = [...this.#owners];
    await Promise.all(
      [...new Set(owners)]
        .filter((address) => address !== undefined)
        .map((address) => this.#checkSettled(address, owners.filter((owner) => owner === address).length)),
    );
    return owners;
  }

  /** Keys leave a member before their slot does, and only that member says so. */
  async #checkSettled(member: string, expected: number): Promise<void> {
    const lines = String(await this.#asking.send(member, 'CLUSTER', 'NODES')).split('\n');
    const own = lines.map((line) => line.split(' ')).find(([, , flags]) => flags?.includes('myself')) ?? [];
    let count = 0;
    for (const range of own.slice(8)) {
      // A slot that moves is in brackets, and gives NaN.
      const [first = NaN, last = first] = range.split('-').map(Number);
      count += last - first + 1;
    }
    if (count === expected) return;
    const todo = 'if that does not end, run redis-cli --cluster fix';
    throw new BackendError('unreachable', `slots are moving to or from ${withoutSecrets(member)} (${todo})`);
  }

  doubt(address: string): void {
    if (this.#asking.clock.now() - this.#asked < minPause) return;
    const member = this.#next();
    this.#ask(member === address ? this.#next() : member).catch(() => {});
  }

  moved(key: Argument, to: string, from: string, isForGood: boolean): string {
    const colon = to.lastIndexOf(':');
    const address = addressAt(to.slice(0, colon), to.slice(colon + 1), from);
    this.#named.add(address);
    if (isForGood) this.#owners[slotOf(key)] = address;
    return address;
  }

  /** Picks members round-robin, so that a silent or partitioned one is not asked for ever. */
  #next(): string {
    this.#turn += 1;
    return this.#members[this.#turn % this.#members.length] ?? '';
  }

  async #ask(member: string): Promise<void> {
    this.#asked = this.#asking.clock.now();
    const ranges = await this.#asking.ask<SlotRange[]>(member, 'CLUSTER', 'SLOTS');
    if (ranges.length === 0)
      throw new BackendError(
        'unreachable',
        `the server at ${withoutSecrets(member)} knows no slots: it was removed from its cluster, or that is not set up`,
      );
    const named = new Set<string>();
    for (const [first, last, ...own] of ranges) {
      const addresses = own.map(([host, port]) => addressAt(String(host ?? ''), `${port}`, member));
      this.#owners.fill(addresses[0], first, last + 1);
      for (const address of addresses) named.add(address);
    }
    const gone = [...this.#named].filter((address) => !named.has(address));
    [this.#named, this.#members] = [named, [...new Set([...this.#seeds, ...named])]];
    for (const address of gone)
      this.#asking.leave(address, new BackendError('unreachable', 'a member has left the cluster'));
  }
}

/** Builds a server's URL. A server that does not know its own host means the one at which it was asked. */
function addressAt(host: string, port: string, asked: string): string {
  const { protocol, hostname } = new URL(asked);
  return `${protocol}//${host.includes(':') ? `[${host}]` : host.replace('?', '') || hostname}:${port}`;
}

/** Resolves with the first success. If all fail, prefers a refusal, which says more than an unreachable server. */
async function firstOf(attempts: readonly Promise<void>[]): Promise<void> {
  await Promise.any(attempts).catch(({ errors }: { errors: BackendError[] }) => {
    throw errors.find(({ retryable }) => !retryable) ?? errors[0];
  });
}
