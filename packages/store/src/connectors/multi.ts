// The `multi` connector: routes each object to one of several connectors, by their policies (policy.ts). Its keys have
// the form `multi:connector:key`, so that a read finds the right connector.

import { hostname } from 'node:os';
import { anObject, aText, checkOptions, ClusterError, isObject, systemClock, type Clock } from '@muster/base';
import { checkBytes, checkConnectorName, checkKey, type ConnectorSeams } from '../backend/backend-connector.ts';
import type {
  CallOptions,
  Capabilities,
  Connector,
  ConnectorConfig,
  ObjectStat,
  PutOptions,
  Reply,
} from '../connector.ts';
import { checkConnector, isListOf } from '../backend/connector-rules.ts';
import { StoreError } from '../errors.ts';
import { maxKeyBytes } from '../objects/object-key.ts';
import { openConnector } from './open-connector.ts';
import { bounded, refuseOver } from '../single-flight.ts';
import { accepts, checkPolicy, isOpenAt, type Policy } from './policy.ts';

/** One of the connectors of a multi connector. */
export interface Choice {
  /** Its `name` is part of keys, so it must never change and must be unique within the multi connector. */
  readonly config: ConnectorConfig;
  /** Default: accepts all objects on all machines. */
  readonly policy?: Policy;
}

/** Options of `multiConnector`. */
export interface MultiConnectorOptions extends ConnectorSeams {
  readonly connectors: readonly Choice[];
  /** Its name in keys and errors. Default: `multi`. */
  readonly name?: string;
  /** The name of this machine for the policies. Default: its host name. Not part of the config. */
  readonly host?: string;
  /** The zone of this process for the policies. Not part of the config. */
  readonly zone?: string;
}

/** A connector that is open here, or inactive. */
interface Branch extends Choice {
  readonly policy: Policy;
  /** The prefix of its keys. */
  readonly front: string;
  readonly connector: Connector | undefined;
}

/** The connector that holds a key's object, and the key within that connector. */
interface Found {
  readonly branch: Branch;
  readonly inner: string;
}

/**
 * Combines several connectors. An object is stored in the one with the highest priority whose policy accepts it. If
 * that is full, the next one is used; `full` if none is left. If the policy excludes this machine or zone, the
 * connector is inactive: its objects are unreachable here (`lost`), but its config is still passed on.
 * Keys that a connector made before it became one of them stay valid.
 * @throws ClusterError `bad_options`, e.g. for duplicate names; errors of the connectors
 */
export async function multiConnector(options: MultiConnectorOptions): Promise<Connector> {
  const some = { holds: (value: unknown) => isListOf(value, isObject), is: 'a list of connectors' };
  checkConnector('multi', options, { connectors: some, host: aText, zone: aText }, ['connectors']);
  for (const choice of options.connectors) checkChoice(choice);
  const { connectors, name = 'multi', host = hostname(), zone, ...seams } = options;
  checkConnectorName(name);
  const names = connectors.map(({ config }) => config.name);
  if (new Set(names).size < names.length)
    throw new ClusterError('bad_options', 'Of the connectors of a multi connector each needs a name of its own.');
  const place = { host, zone };
  const opened: Connector[] = [];
  try {
    const branches: Branch[] = [];
    for (const { config, policy = {} } of connectors) {
      const connector = isOpenAt(policy, place) ? await openConnector(config, seamsOf(seams)) : undefined;
      if (connector) opened.push(connector);
      branches.push({ config, policy, connector, front: `${name}:${config.name}:` });
    }
    return new MultiConnector(name, branches, place.host, seams.clock ?? systemClock);
  } catch (error) {
    await Promise.all(opened.map((connector) => connector.close()));
    throw error;
  }
}

/** @throws ClusterError `bad_options` */
function checkChoice(choice: Choice): void {
  checkOptions(choice, { config: anObject, policy: anObject }, { of: 'a choice of the multi connector' });
  if (choice.config === undefined)
    throw new ClusterError('bad_options', 'Each choice of a multi connector needs the config of a connector.');
  if (choice.policy !== undefined) checkPolicy(choice.policy);
}

/** Picks the seams from the options. The rest of the config is not passed on. */
function seamsOf({ clock, entropy, report }: ConnectorSeams): ConnectorSeams {
  return { clock, entropy, report };
}

class MultiConnector implements Connector {
  readonly name: string;
  readonly capabilities: Capabilities;
  readonly #branches: readonly Branch[];
  /** The open connectors, highest priority first. */
  readonly #open: readonly (Branch & { readonly connector: Connector })[];
  readonly #host: string;
  readonly #clock: Clock;
  #closed = false;

  constructor(name: string, branches: readonly Branch[], host: string, clock: Clock) {
    this.name = name;
    this.#branches = branches;
    this.#host = host;
    this.#clock = clock;
    this.#open = branches
      .filter((branch): branch is Branch & { connector: Connector } => branch.connector !== undefined)
      .sort((a, b) => (b.policy.priority ?? 0) - (a.policy.priority ?? 0));
    const all = this.#open.map(({ connector }) => connector.capabilities);
    this.capabilities = Object.freeze({
      reach: (['instance', 'machine'] as const).find((reach) => all.some((one) => one.reach === reach)) ?? 'network',
      durable: all.every(({ durable }) => durable),
      deferrable: all.some(({ deferrable }) => deferrable),
      largest: Math.max(0, ...all.map(({ largest }) => largest)),
    });
  }

  async put(bytes: Uint8Array, options: PutOptions = {}): Promise<string> {
    const { signal, timeout, deadline } = options;
    checkBytes([bytes]);
    // The call cannot be cancelled or time out between two connectors, so nothing has to be undone.
    if (signal === undefined && timeout === undefined && deadline === undefined) return this.#put(bytes, options);
    const [reply] = await this.putBatch([bytes], options);
    if (reply?.ok) return reply.value;
    throw reply?.error ?? new StoreError('full', { store: this.name });
  }

  get(key: string, options?: CallOptions): Promise<Uint8Array | undefined> {
    return this.#callHolder(key, options, undefined, (connector, inner) => connector.get(inner, options));
  }

  exists(key: string, options?: CallOptions): Promise<boolean> {
    return this.#callHolder(key, options, false, (connector, inner) => connector.exists(inner, options));
  }

  stat(key: string, options?: CallOptions): Promise<ObjectStat | undefined> {
    return this.#callHolder(key, options, undefined, (connector, inner) => connector.stat(inner, options));
  }

  evict(key: string, options?: CallOptions): Promise<void> {
    return this.#callHolder(key, options, undefined, (connector, inner) => connector.evict(inner, options));
  }

  /** Uses the connectors by priority: each gets all remaining objects that it accepts. */
  async putBatch(objects: readonly Uint8Array[], options: PutOptions = {}): Promise<Reply<string>[]> {
    const about = { store: this.name };
    checkBytes(objects);
    this.#check(options);
    const kept: string[] = [];
    const { tags = [], timeout, deadline } = options;
    const put = async ({ signal }: { readonly signal: AbortSignal }): Promise<Reply<string>[]> => {
      const replies: (Reply<string> | undefined)[] = objects.map(() => undefined);
      for (const { connector, policy } of this.#open) {
        const mine = [...objects.keys()].filter(
          (at) => needsConnector(replies[at]) && accepts(policy, objects[at]?.length, tags),
        );
        if (mine.length === 0) continue;
        const given = mine.map((at) => objects[at] ?? new Uint8Array());
        const announce = this.#announcing(connector, options);
        const answers = await connector.putBatch(given, { tags, signal, timeout, deadline, announce });
        for (const [n, at] of mine.entries()) replies[at] = this.#keyed(connector.name, answers[n]);
        for (const at of mine) if (replies[at]?.ok) kept.push(replies[at].value);
        signal.throwIfAborted();
      }
      return replies.map((reply, at) => reply ?? this.#refused(objects[at]?.length, tags));
    };
    try {
      return await bounded(options, { clock: this.#clock, about }, put);
    } catch (error) {
      // If the call ended early, nothing is kept. Connectors undo their own running writes.
      await Promise.allSettled(kept.map((key) => this.evict(key)));
      throw error;
    }
  }

  async getBatch(keys: readonly string[], options: CallOptions = {}): Promise<Reply<Uint8Array | undefined>[]> {
    this.#check(options);
    const replies: Reply<Uint8Array | undefined>[] = keys.map(() => ({ ok: true, value: undefined }));
    const parsed = await Promise.all(
      keys.map(async (key, at) => {
        const failed = (error: StoreError): undefined => void (replies[at] = { ok: false, error });
        return this.#parse(key) ?? this.#search(key, options).catch(failed);
      }),
    );
    for (const [at, found] of parsed.entries()) {
      if (found && !found.branch.connector)
        replies[at] = { ok: false, error: this.#dormantError(keys[at] ?? '', found) };
    }
    const ask = async ({ connector, config }: Branch): Promise<void> => {
      const mine = [...keys.keys()].filter((at) => parsed[at]?.branch.config.name === config.name);
      if (connector === undefined || mine.length === 0) return;
      const inner = mine.map((at) => parsed[at]?.inner ?? '');
      for (const [n, reply] of (await connector.getBatch(inner, options)).entries()) replies[mine[n] ?? -1] = reply;
    };
    await Promise.all(this.#open.map(ask));
    return replies;
  }

  /** Uses the first connector that supports such keys and has no size limits, because the size is unknown. */
  async newKey(options: PutOptions = {}): Promise<string> {
    this.#check(options);
    const { tags = [] } = options;
    const branch = this.#open.find(
      ({ connector, policy }) => connector.newKey !== undefined && accepts(policy, undefined, tags),
    );
    if (!branch?.connector.newKey) throw this.#noConnectorError('an object of unknown size', tags);
    return this.#keyOf(branch.connector.name, await branch.connector.newKey(options));
  }

  async set(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<void> {
    const set = async (connector: Connector, inner: string): Promise<true> => {
      await connector.set?.(inner, bytes, options);
      return true;
    };
    if (await this.#callHolder(key, options, false, set)) return;
    throw new StoreError('bad_key', { key, store: this.name, detail: 'newKey() did not make it' });
  }

  config(): ConnectorConfig {
    const connectors = this.#branches.map(({ config, policy }) => ({ config, policy }));
    return { kind: 'multi', name: this.name, connectors };
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all(this.#open.map(({ connector }) => connector.close()));
  }

  /** Uses the first connector that accepts the object and has space. */
  async #put(bytes: Uint8Array, options: PutOptions): Promise<string> {
    this.#check(undefined);
    const { tags = [] } = options;
    let full: StoreError | undefined;
    for (const { connector, policy } of this.#open) {
      if (!accepts(policy, bytes.length, tags)) continue;
      try {
        const announce = this.#announcing(connector, options);
        return this.#keyOf(connector.name, await connector.put(bytes, { tags, announce }));
      } catch (error) {
        if (!(error instanceof StoreError) || error.code !== 'full') throw error;
        full = error;
      }
    }
    throw full ?? this.#noConnectorError(`${bytes.length} bytes`, tags);
  }

  /** Wraps `announce`, so that it gets the keys of an inner connector with this connector's prefix. */
  #announcing({ name }: Connector, { announce }: PutOptions): PutOptions['announce'] {
    return announce && ((inner) => announce(this.#keyOf(name, inner)));
  }

  /** Runs `work` on the connector that holds the key. `nothing` is the result if none does. */
  #callHolder<T>(
    key: string,
    options: CallOptions | undefined,
    nothing: T,
    work: (connector: Connector, inner: string) => Promise<T>,
  ): Promise<T> {
    try {
      this.#check(options, key);
      const use = (found: Found | undefined): Promise<T> => {
        if (found === undefined) return Promise.resolve(nothing);
        if (found.branch.connector === undefined) throw this.#dormantError(key, found);
        return work(found.branch.connector, found.inner);
      };
      const parsed = this.#parse(key);
      return parsed === undefined ? this.#search(key, options).then(use) : use(parsed);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #check(options: CallOptions | undefined, key?: string): void {
    const about = { key, store: this.name };
    if (this.#closed) throw new StoreError('closed', { ...about, detail: 'it was closed' });
    if (options !== undefined) refuseOver(options, { clock: this.#clock, about });
  }

  #keyed(connector: string, reply: Reply<string> | undefined): Reply<string> | undefined {
    return reply?.ok ? { ok: true, value: this.#keyOf(connector, reply.value) } : reply;
  }

  #keyOf(connector: string, inner: string): string {
    const key = `${this.name}:${connector}:${inner}`;
    if (key.length <= maxKeyBytes) return key;
    throw new StoreError('bad_key', { key, store: this.name, detail: 'the names in it are too long together' });
  }

  #parse(key: string): Found | undefined {
    checkKey(key, this.name);
    const branch = this.#branches.find(({ front }) => key.startsWith(front));
    if (branch !== undefined) return { branch, inner: key.slice(branch.front.length) };
    const maker = this.#branches.find(({ config }) => key.startsWith(`${config.name}.`));
    return maker && { branch: maker, inner: key };
  }

  /**
   * Asks all connectors for a key that does not name its connector, as those of servers and custom connectors. If none
   * has the object and one has failed, that error is thrown.
   */
  async #search(key: string, options: CallOptions | undefined): Promise<Found | undefined> {
    const answers = await Promise.allSettled(this.#open.map(({ connector }) => connector.exists(key, options)));
    const branch = this.#open[answers.findIndex((answer) => answer.status === 'fulfilled' && answer.value)];
    if (branch !== undefined) return { branch, inner: key };
    for (const answer of answers)
      if (answer.status === 'rejected' && (answer.reason as StoreError).code !== 'bad_key') throw answer.reason;
    return undefined;
  }

  #dormantError(key: string, { branch }: { readonly branch: Branch }): StoreError {
    const detail = `its connector ${branch.config.name} is dormant on ${this.#host}`;
    return new StoreError('lost', { key, store: this.name, detail });
  }

  #refused(size: number | undefined, tags: readonly string[]): Reply<string> {
    return { ok: false, error: this.#noConnectorError(`${size} bytes`, tags) };
  }

  #noConnectorError(what: string, tags: readonly string[]): StoreError {
    const detail = `no connector takes ${what} with the tags [${tags.join(', ')}]`;
    return new StoreError('full', { store: this.name, detail });
  }
}

/** Whether an object still needs a connector. */
function needsConnector(reply: Reply<string> | undefined): boolean {
  return reply === undefined || (!reply.ok && reply.error.code === 'full');
}
