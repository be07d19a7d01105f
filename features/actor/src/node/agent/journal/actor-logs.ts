// A node's access to the log store of its durable actors. Opens the store, verifies that it is the one that the node
// has used before (`#identify`), and says whether an actor's log is here. Refuses a changed, restored or incomplete
// store until an operator accepts it (`accept`).

import type { Entropy } from '@muster/base';
import { ClusterError, systemEntropy } from '@muster/base';
import type { Log, LogStore, LogStoreConfig } from '@muster/log';
import { openLogs } from '@muster/log';
import type { Roster } from '@muster/rexi';
import { sharedStoreOf } from '@muster/rexi';
import { isSharedKind } from '../../log-code.ts';
import { bringLogs } from '../archive/move-logs.ts';
import type { Holding } from '../placement/log-handover.ts';
import { LogHandover } from '../placement/log-handover.ts';
import { StoredRoster } from '../placement/stored-roster.ts';
import { BoundedMap } from '../bounded-map.ts';
import { hasLogsOf, identify, sealOf, unseal } from './store-identity.ts';
import { ActivationLimiter } from './activation-limiter.ts';
import type { StoreMemory } from './store-memory.ts';
import { KeyedMutex } from '../keyed-mutex.ts';
import { expectFinished, finish } from './unfinished-store.ts';
import { allowDeletions, VanishedLogs } from './vanished-logs.ts';

export interface ActorLogsOptions {
  /** Default: the node does not remember its store, and no roster names it. */
  readonly memory?: StoreMemory | undefined;
  /** Default: the kernel's. */
  readonly entropy?: Entropy;
}

const startsPerConnection = 2;

/** A store whose identity has been verified. */
interface Checked {
  readonly store: LogStore;
  readonly given: LogHandover;
  /** The store's identity. Undefined: its logs end with the node by design, so nobody misses them. */
  readonly id: string | undefined;
}

/**
 * Gives a node access to the logs of its durable actors. The store is opened on first use, and again after an error.
 * The node refuses any store other than the one with its actors, since they would begin anew there. It copies logs on
 * its own disk to a new store.
 */
export class ActorLogs {
  /** The node's ID. */
  readonly node: string;
  /** By actor. Anything that creates, moves or removes a log, or checks that it exists, holds the lock. */
  readonly locks: KeyedMutex = new KeyedMutex();
  /** The node's copy of the roster. If the node has its own store, the roster is complete once that store is open. */
  readonly roster: StoredRoster;
  /** Whether other nodes can use the same logs. */
  readonly isShared: boolean;
  /** Whether no other node can have the store open. Nodes of one machine may share a directory that they were given. */
  readonly isAlone: boolean;
  /** Whether the logs outlive the node, and it remembers where they are. */
  readonly lasts: boolean;
  readonly vanished: VanishedLogs;
  /** Set only for PostgreSQL, which takes one request at a time on each connection. */
  readonly activationLimiter: ActivationLimiter | undefined;
  readonly #closing = new AbortController();
  readonly #config: LogStoreConfig | LogStore;
  readonly #memory: StoreMemory | undefined;
  readonly #entropy: Entropy;
  /** Actors that may begin in a shared store although other nodes hold logs of their kind. */
  readonly #begun: BoundedMap<true> = new BoundedMap();
  /** Actors that were refused because a shared store has only a part of their logs. */
  readonly #incompleteLogs: Set<string> = new Set();
  #store: Promise<LogStore> | undefined;
  #checked: Promise<Checked> | undefined;
  #bringing: Promise<unknown> | undefined;
  /** The store identity in `memory`, once it has been read. */
  #remembered: string | undefined;

  constructor(
    node: string,
    config: LogStoreConfig | LogStore,
    { memory, entropy = systemEntropy }: ActorLogsOptions = {},
  ) {
    this.node = node;
    this.roster = new StoredRoster(node);
    this.vanished = new VanishedLogs(node);
    this.isShared = 'kind' in config ? isSharedKind(config.kind) : config.reach === 'network';
    this.isAlone = 'kind' in config ? config.kind === 'memory' || config['alone'] === true : config.reach === 'process';
    this.lasts = memory !== undefined && !('kind' in config && config.kind === 'memory');
    if ('kind' in config && config.kind === 'postgres')
      this.activationLimiter = new ActivationLimiter(startsPerConnection * Number(config['connections'] ?? 4));
    this.#config = config;
    this.#memory = memory;
    this.#entropy = entropy;
  }

  /** Whether reads of one turn share a request to the store. */
  get joinsReads(): boolean {
    return 'kind' in this.#config && this.#config.kind === 'postgres';
  }

  /** Whether the node has never had a store. */
  get isUnused(): boolean {
    return this.#store === undefined && this.#memory?.isUnused() === true;
  }

  /** Whether the node's logs were given up, and must not be used. */
  get isGivenUp(): boolean {
    return this.roster.own?.state === 'given-up';
  }

  /** The log for a new activation of the actor. @throws ClusterError `bad_options`, `unavailable`; LogError */
  async of(actor: string): Promise<Log> {
    const [{ store, id }, isHalf] = await Promise.all([
      this.#checkAgain(),
      this.isShared && this.given().then((given) => given.isHalf(actor)),
    ]);
    if (isHalf) {
      this.#incompleteLogs.add(actor);
      throw half(this.node, actor);
    }
    if (this.lasts && this.vanished.has(actor)) await this.vanished.check(store, actor);
    if (!this.isGivenUp) await this.#remember(id);
    return store.open(actor);
  }

  /** Whether the store is shared, and no actor of this node has used it. */
  async isNew(): Promise<boolean> {
    return this.isShared && this.#memory !== undefined && (await this.#memory.read()) === undefined;
  }

  /** The log for reading, unless no durable actor has used this node. Then its store is left alone. @throws like `of` */
  async ifUsed(actor: string): Promise<Log | undefined> {
    return (await this.isNew()) || this.isUnused ? undefined : (await this.#open()).open(actor);
  }

  /** @throws like `of` */
  async given(): Promise<LogHandover> {
    return (await this.#check()).given;
  }

  /** Logs that are this node's alone; undefined: all nodes share them. @throws like `of` */
  async own(): Promise<LogHandover | undefined> {
    await this.#bringing;
    return this.isShared ? undefined : this.given();
  }

  /**
   * Begins at once to copy the logs of an earlier store. After a failure, the next use retries and reports the error.
   */
  bringAlong(): void {
    const bring = async (): Promise<unknown> => (await this.#memory?.earlier?.()) && this.#check();
    if (this.lasts) this.#bringing = bring().catch(() => undefined);
  }

  async holding(actor: string): Promise<Holding> {
    const given = await this.given();
    if (this.isGivenUp || this.roster.isRestored) return 'none';
    return this.#begun.get(actor) ? 'here' : given.holding(actor);
  }

  /**
   * Whether the actor can start here: its log is on this node, or in a store that all nodes share. While a node has logs
   * of its own, no node creates one by itself, because that node may have it.
   */
  async has(actor: string): Promise<boolean> {
    const { store } = await this.#check();
    if (this.lasts && this.vanished.has(actor)) await this.#checkAgain().then(() => this.vanished.check(store, actor));
    const kind = kindOf(actor);
    if (this.isShared && !this.roster.entries.some(({ kinds }) => kinds.includes(kind))) return true;
    return (await this.holding(actor)) === 'here';
  }

  /** Call it after a shared store was listed. @throws like `of` if the node knows that logs of the kind are lost */
  async expectAll(kind: string): Promise<void> {
    if (!this.lasts || !this.isShared) return;
    const { store } = await this.#checkAgain();
    for (const actor of this.vanished.ofKind(kind)) await this.vanished.check(store, actor);
  }

  /** No other node has the log of the actor, so it may start here. */
  async begin(actor: string): Promise<void> {
    if (this.isShared && (await this.holding(actor)) !== 'given') return this.#begun.set(actor, true);
    await (await this.receiving(actor)).begin(actor);
  }

  /** Prepares the store for a new log: remembers the store, and adds the actor's kind to the roster. */
  async receiving(actor: string): Promise<LogHandover> {
    const { id, given } = await this.#checkAgain();
    await this.#remember(id);
    const { kinds = [], node } = this.roster.own ?? {};
    if (node !== this.node || !kinds.includes(kindOf(actor))) await this.roster.become('holds', [kindOf(actor)]);
    return given;
  }

  /** The actor may be deleted when this resolves. Undefined: at once. */
  willDelete(actor: string): Promise<void> | undefined {
    if (!this.lasts || !this.isShared) return undefined;
    return this.store().then((store) => allowDeletions(store, actor));
  }

  /** Merges the roster of other nodes, and adds this node's own entry. `kinds`: the durable kinds among its jobs. */
  async learn(other: Roster, kinds: ReadonlySet<string>): Promise<void> {
    const { roster } = this;
    await roster.merge(other);
    const shared = sharedStoreOf(this.node);
    if (!this.isShared && roster.entries.some(({ store }) => store === shared))
      await roster.become('drained', [], shared);
    if (!this.lasts || !roster.entries.some((entry) => entry.kinds.some((kind) => kinds.has(kind)))) return;
    if (this.isShared) await roster.become('holds', [], shared);
    await this.#retireCopied(await this.store());
  }

  /** Retires the stores whose logs were copied to this one, so that no node waits for them. */
  async #retireCopied(store: LogStore): Promise<void> {
    for (const entry of this.roster.entries)
      if (entry.kinds.length > 0 && entry.store !== this.roster.id && (await hasLogsOf(store, entry.store)))
        await this.roster.merge([{ ...entry, state: 'given-up' }]);
  }

  /**
   * Forgets the store's identity, so that the node may start with any store. Call it when the store has no valid logs.
   */
  forget(): Promise<void> {
    return this.#remember(undefined);
  }

  /**
   * Accepts the store as it is, on an operator's command. Returns what was missing: an earlier store, or single logs.
   */
  async accept(): Promise<'store' | 'logs' | undefined> {
    const [store, used] = [await this.#open(), await this.#memory?.read()];
    if (this.roster.isRestored) {
      await this.roster.countMove();
      this.#checked = undefined;
      return this.#check().then(() => 'store');
    }
    const wasUnfinished = (await finish(store)) || this.#incompleteLogs.size > 0;
    for (const actor of this.#incompleteLogs) await new LogHandover(store, this.node).dropHalf(actor);
    this.#incompleteLogs.clear();
    if ((await sealOf(store)) !== undefined) await unseal(store);
    else if (used === undefined || (await hasLogsOf(store, used)))
      return this.vanished.clear(false) || wasUnfinished ? 'logs' : undefined;
    this.vanished.clear(true);
    await (this.#checked = this.#identify(true).catch((error: unknown) => this.#uncheck(error)));
    return 'store';
  }

  /** The store, for operations on many actors. @throws like `of` */
  async store(): Promise<LogStore> {
    return (await this.#check()).store;
  }

  /** The store without the check of its identity. Use it only for reading, since it may be the wrong one. */
  unchecked(): Promise<LogStore> {
    return this.#open();
  }

  /** Aborted when the logs begin to close. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await (await this.#store?.catch(() => undefined))?.close();
  }

  async #remember(id: string | undefined): Promise<void> {
    if (this.#remembered === id && !this.locks.has('')) return;
    await this.locks.take('', async () => {
      if (this.#remembered !== id) await this.#memory?.write(id);
      this.#remembered = id;
    });
  }

  #check(): Promise<Checked> {
    return (this.#checked ??= this.#identify().catch((error: unknown) => this.#uncheck(error)));
  }

  #uncheck(error: unknown): never {
    this.#checked = undefined;
    throw error;
  }

  /** Verifies a shared store again, since a server can lose its data at any time. */
  async #checkAgain(): Promise<Checked> {
    const checking = this.#check();
    const checked = await checking;
    if (!this.isShared || checked.id === undefined || (await hasLogsOf(checked.store, checked.id))) return checked;
    if (this.#checked === checking) this.#checked = undefined;
    return this.#check();
  }

  async #identify(isAccepted = false): Promise<Checked> {
    const { roster } = this;
    const store = await this.#open();
    const used = (this.#remembered = await this.#memory?.read());
    const target = this.lasts ? await sealOf(store) : undefined;
    if (target !== undefined) throw moved(this.node, target);
    if (this.lasts) await expectFinished(store, this.node);
    const isOther = used !== undefined && !isAccepted && !(await hasLogsOf(store, used));
    const brought = isOther ? await this.#bring(used, store) : undefined;
    const given = new LogHandover(store, this.node);
    const id = this.lasts ? await this.#identityOf(store) : undefined;
    if (id !== undefined && !this.isShared) {
      await roster.open(store, id);
      // Earlier builds create logs without updating the roster. A node that has drained is back.
      const kinds = [...new Set(given.actors().map(kindOf))];
      if (kinds.length > 0 || roster.own !== undefined || used !== undefined) await roster.become('holds', kinds);
    }
    await roster.merge(brought ?? (used === undefined ? await this.#earlierRoster() : []));
    await this.#retireCopied(store);
    // Its logs were copied or given up, so they are outdated from now on.
    if (used !== undefined && used !== id) await roster.become('given-up', [], used);
    if (this.isGivenUp) await this.forget();
    else if (used !== undefined || roster.own?.kinds.length) await this.#remember(id);
    return { store, given, id };
  }

  #identityOf(store: LogStore): Promise<string> {
    return identify(store, Buffer.from(this.#entropy.bytes(12)).toString('hex'));
  }

  /**
   * Copies the logs of the node's earlier store, and resolves with that store's roster.
   * @throws ClusterError `unavailable` if that is not on this node
   */
  async #bring(used: string, store: LogStore): Promise<Roster> {
    const roster = await this.#withEarlier(async (earlier) => {
      const label = `the store "${store.name}" (${await this.#identityOf(store)})`;
      return bringLogs(this.node, used, earlier, { store, label });
    });
    if (roster === undefined) throw anotherStore(this.node, store);
    return roster;
  }

  /** A node that has drained has no logs to bring, but it may be the only one that knows where they went. */
  async #earlierRoster(): Promise<Roster> {
    const roster = new StoredRoster(this.node);
    await this.#withEarlier((earlier) => roster.open(earlier, '')).catch(() => undefined);
    return roster.entries.filter(({ node, state }) => node !== this.node || state !== 'holds');
  }

  async #withEarlier<T>(work: (store: LogStore) => Promise<T>): Promise<T | undefined> {
    const config = this.lasts ? await this.#memory?.earlier?.() : undefined;
    const store = config && (await opened(config));
    return store && work(store).finally(() => store.close());
  }

  #open(): Promise<LogStore> {
    this.#store ??= opened(this.#config).catch((error: unknown) => {
      this.#store = undefined;
      throw error;
    });
    return this.#store;
  }
}

async function opened(config: LogStoreConfig | LogStore): Promise<LogStore> {
  return 'kind' in config ? openLogs(config) : config;
}

function kindOf(actor: string): string {
  return actor.slice(0, actor.indexOf('/'));
}

function anotherStore(node: string, { name }: LogStore): ClusterError {
  return new ClusterError(
    'unavailable',
    `Node ${node} has kept durable actors in a log store, but its store "${name}" does not have their logs: --logs has changed, or the store ` +
      `has lost its data. Bring the earlier store back, or move its logs with "muster actors move". To let the actors begin anew, run: muster actors accept ${node}`,
    { detail: 'log' },
  );
}

function half(node: string, actor: string): ClusterError {
  const text =
    `Only a part of the log of actor ${actor} has arrived in the store. Bring back the node that was handing it over. ` +
    `To let the actor begin anew, run: muster actors accept ${node}`;
  return new ClusterError('unavailable', text, { detail: 'log' });
}

function moved(node: string, target: string): ClusterError {
  const text =
    `The logs of node ${node} were moved to ${target}. Start the node with that store as --logs. ` +
    `To go on with the old logs, and lose what was recorded since, run: muster actors accept ${node}`;
  return new ClusterError('unavailable', text, { detail: 'log' });
}

export function restored(node: string): ClusterError {
  const text =
    `The logs of node ${node} are an older copy, such as a restored backup: logs have left it or arrived there since. Bring its newest data back. ` +
    `To go on with this copy for the actors that no other node has, run: muster actors accept ${node}`;
  return new ClusterError('unavailable', text, { detail: 'log' });
}
