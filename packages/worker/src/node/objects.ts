import { dirname, join, resolve, sep } from 'node:path';
import { pause } from '@muster/base';
import type { Clock, Constants, Entropy, Identity, Message, Transport } from '@muster/rexi';
import { Channel, CloseCode, ClusterError } from '@muster/rexi';
import type { ObjectName, ObjectOwner, ObjectPort, PassedPort } from '@muster/store';
import {
  blameAnotherCopy,
  ByteCache,
  channelPort,
  chunkFor,
  formatObjectKey,
  isObjectAsk,
  isServiceKey,
  ObjectClient,
  ObjectService,
  ObjectTable,
  parseObjectKey,
  PeerResolver,
  StoreError,
} from '@muster/store';
import type { FileCommand } from '../executor/agent-connector.ts';
import { maxObjectBytes } from '../wire/inbox.ts';
import type { Draining, HandOver } from '../contract/hand-over.ts';
import type { Job } from './jobs/job.ts';
import { KeptFiles } from './kept-files.ts';
import type { LinkId, Session } from './sessions.ts';

export interface ObjectsOptions {
  readonly identity: Identity;
  /** The address of this node for other nodes. */
  readonly address: string;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly constants: Constants;
  readonly transport: Transport;
  readonly secret: Uint8Array;
  /** Maximum bytes of stored objects. Default 1 GiB. */
  readonly budget?: number;
  /** Other copies of the service have nodes of the same names. Default: no. */
  readonly hasCopies?: boolean;
}

/** The transfers of one link. */
interface Transfers {
  readonly service: ObjectService;
  readonly send: Channel['send'];
  /** For the objects that the coordinator at its other end holds. */
  fetching?: { readonly client: ObjectClient; readonly port: PassedPort } | undefined;
}

/** Interval for checking whether objects are still being read, in ms. */
const pollMs = 20;
/** Milliseconds for which a draining node keeps an object after it was read last. */
const rereadMs = 5_000;

/** Serves a node's stored objects to its jobs and coordinators, and fetches objects from other nodes. */
export class Objects implements HandOver {
  readonly name = 'objects';
  readonly table: ObjectTable;
  /** Bytes of objects that have come from other nodes and services, and that have gone to nodes and services. */
  readonly transferred: { in: number; out: number } = { in: 0, out: 0 };
  readonly #options: ObjectsOptions;
  readonly #resolver: PeerResolver;
  readonly #files: KeptFiles;
  /** For the pieces of files, which are not worth a cache. */
  readonly #pieces: PeerResolver;
  readonly #services: Map<LinkId, Transfers> = new Map();

  constructor(options: ObjectsOptions) {
    const { identity, entropy, clock, budget } = options;
    this.#options = options;
    this.table = new ObjectTable({
      incarnation: identity.incarnation,
      entropy,
      now: () => clock.now(),
      ...(budget === undefined ? {} : { budget }),
    });
    const local = { node: identity.id, table: this.table };
    this.#resolver = new PeerResolver({ clock, local, dial: (address, node) => this.#dial(address, node) });
    this.#files = new KeptFiles(clock, entropy);
    this.#pieces = new PeerResolver({
      clock,
      local,
      cacheBytes: 0,
      dial: (address, node) => this.#dial(address, node),
    });
  }

  linked(link: LinkId, send: Channel['send']): void {
    this.#services.set(link, { service: this.#service(send), send });
  }

  /** The link now belongs to a session, which may drop its objects. */
  opened(link: LinkId, session: Session): void {
    const known = this.#services.get(link);
    if (known === undefined) return;
    this.unlinked(link);
    const { send } = known;
    this.#services.set(link, { send, service: this.#service(send, nameOf(session)) });
  }

  unlinked(link: LinkId): void {
    this.#services.get(link)?.service.closed();
    this.#services.get(link)?.fetching?.port.over('the session with the service is over');
    this.#services.delete(link);
  }

  message(link: LinkId, message: Message): void {
    const transfers = this.#services.get(link);
    if (isObjectAsk(message)) return transfers?.service.receive(message);
    if (transfers?.fetching?.port.pass(message) === true && message.type === 'object-chunk')
      this.transferred.in += message.bytes.length;
  }

  /** The coordinator has dropped an object of its own. */
  forget(session: Session | undefined, key: string): void {
    this.#transfersOf(session)?.fetching?.client.forget(key);
  }

  /** Ignores invalid keys, so that an executor cannot gain anything by inventing them. */
  adopt(session: Session, keys: readonly string[]): void {
    if (keys.length > 0) this.table.adopt(keys.filter(isKey), nameOf(session));
  }

  endJob(task: number): void {
    this.table.endJob(task);
  }

  killed(session: Session, counters: readonly number[]): void {
    if (this.#files.count > 0) this.#files.drop(nameOf(session), counters);
  }

  countOf(session: Session): number {
    return this.table.countOf(nameOf(session));
  }

  /** All objects, each with the incarnation that owns it. */
  list(): { readonly key: string; readonly coordinator: string }[] {
    const { identity, address } = this.#options;
    return this.table.list().map(({ id, size, session }) => ({
      key: formatObjectKey({ node: identity.id, incarnation: identity.incarnation, id, size, address }),
      coordinator: session.slice(0, session.indexOf('/')),
    }));
  }

  endSession(session: Session): void {
    this.table.endSession(nameOf(session));
    this.#files.drop(nameOf(session));
  }

  /** Handles a store operation of a job; see agent-connector.ts. */
  async operate(job: Job, operation: string, payload: Uint8Array): Promise<Uint8Array> {
    // The payload is then an object or a list of keys, which can be very long.
    const isObject = operation === 'put' || operation === 'keep' || operation === 'refer';
    const key = isObject ? '' : keyOf(operation === 'getIn' ? payload.subarray(6) : payload);
    switch (operation) {
      case 'put': {
        const { identity, address } = this.#options;
        const id = this.table.put(ownerOf(job), payload);
        const { id: node, incarnation } = identity;
        const made = formatObjectKey({ node, incarnation, id, size: payload.length, address });
        return Buffer.concat([this.#roomFor(job), Buffer.from(made)]);
      }
      case 'keep':
        this.table.keep(ownerOf(job), keyOf(payload.subarray(0, idBytes)), payload.subarray(idBytes));
        return this.#roomFor(job);
      case 'refer': {
        const [from = '', ...to] = Buffer.from(payload).toString().split('\n').filter(isKey);
        if (from !== '') this.table.refer(from, to);
        return Buffer.alloc(0);
      }
      case 'get':
        return this.#get(key, job);
      case 'getIn':
        return this.#get(key, job, { timeout: Buffer.from(payload).readUIntBE(0, 6) });
      case 'exists':
        return Buffer.of((await this.#sourceOf(key, job).exists(key)) ? 1 : 0);
      case 'evict':
        if (isServiceKey(key))
          throw new StoreError('foreign', { key, detail: 'only the service that put it can drop it' });
        await this.#resolver.drop(key, nameOf(job.session));
        return Buffer.alloc(0);
      case 'keepFile':
      case 'fetchFile':
        return Buffer.from(await this.#operateOnFile(job, JSON.parse(key) as FileCommand));
      default:
        throw new ClusterError('protocol_error', `An executor requested the unknown store operation "${operation}".`);
    }
  }

  async #operateOnFile(job: Job, order: FileCommand): Promise<string> {
    const { identity, address } = this.#options;
    const { session, counter, executor } = job;
    const path = resolve(order.path);
    if (executor?.scratch === undefined || !path.startsWith(resolve(executor.scratch) + sep))
      throw new StoreError('foreign', { detail: `${path} is no temporary file of the job` });
    if ('key' in order) {
      await this.#files.fetch(parseObjectKey(order.key), path, this.#pieces, () => job.dyingSince === undefined);
      return '';
    }
    const folder = join(dirname(executor.scratch), 'kept');
    const at = { node: identity.id, incarnation: identity.incarnation, address };
    return this.#files.keep(path, { folder, at, budget: order.budget, session: nameOf(session), counter });
  }

  /** Keys name the node that holds the object, so objects cannot move. The node stays until they are dropped, or have been read. */
  async handOver({ quiet, deadline }: Draining): Promise<void> {
    await quiet;
    const { clock } = this.#options;
    const held = (): number => this.table.stats().objects;
    const isNeeded = (): boolean => clock.now() < this.table.lastRead() + rereadMs;
    const lends = (): boolean => this.#files.count > 0 && clock.now() < this.#files.usedAt + rereadMs;
    while (!deadline.aborted && (this.#reading || isNeeded() || lends()))
      await pause(pollMs, { clock, signal: deadline });
    if (held() > 0)
      throw new ClusterError(
        'unavailable',
        `${held()} results by key end with this node. Drop them sooner, or keep them in a store.`,
      );
  }

  get #reading(): boolean {
    return [...this.#services.values()].some(({ service }) => service.active > 0);
  }

  close(): void {
    this.#resolver.close();
    this.#pieces.close();
  }

  #transfersOf(session: Session | undefined): Transfers | undefined {
    return session?.link === undefined ? undefined : this.#services.get(session.link);
  }

  async #get(key: string, job: Job, options?: { readonly timeout: number }): Promise<Uint8Array> {
    const bytes = this.#sourceOf(key, job).get(key, options);
    return framed(await (this.#options.hasCopies === true ? bytes.catch(blameAnotherCopy) : bytes));
  }

  #sourceOf(key: string, { session }: Job): Pick<PeerResolver, 'get' | 'exists'> {
    if (!isServiceKey(key)) return this.#resolver;
    const transfers = this.#transfersOf(session);
    if (transfers === undefined)
      throw new StoreError('lost', { key, detail: 'only jobs of the service that put it can read it' });
    if (transfers.fetching === undefined) {
      const { budget } = this.table.stats();
      const port = channelPort(transfers, () => undefined);
      const cache = new ByteCache(budget, budget);
      transfers.fetching = { port, client: new ObjectClient(port, { clock: this.#options.clock, cache }) };
    }
    return transfers.fetching.client;
  }

  #roomFor({ task }: Job): Uint8Array {
    const room = Buffer.allocUnsafe(6);
    room.writeUIntBE(this.table.setAside(task.id), 0, 6);
    return room;
  }

  #service(send: (message: Message) => void, session?: string): ObjectService {
    const { frame } = this.#options.constants;
    const counted = (message: Message): void => {
      if (message.type === 'object-chunk') this.transferred.out += message.bytes.length;
      send(message);
    };
    const table = {
      read: (name: ObjectName) => this.#files.read(name) ?? this.table.read(name),
      find: (...given: Parameters<ObjectTable['find']>) => this.table.find(...given),
      drop: (...given: Parameters<ObjectTable['drop']>) => this.table.drop(...given),
    };
    return new ObjectService({ table, send: counted, session, chunk: chunkFor(frame) });
  }

  async #dial(address: string, node: string): Promise<ObjectPort> {
    const { identity, secret, transport, constants, clock } = this.#options;
    const peer: Identity = { ...identity, role: 'peer' };
    const link = await transport.dial(address, { identity: peer, secret, expect: node, timeout: constants.connect });
    const channel: Channel = new Channel(link, {
      clock,
      constants,
      handler: {
        message: (message) => {
          if (message.type === 'object-chunk') this.transferred.in += message.bytes.length;
          port.pass(message);
        },
        ended: (end) => port.over(end.reason || `close code ${end.code}`),
      },
    });
    const port = channelPort(channel, () => channel.close(CloseCode.normal, 'no longer needed'));
    return port;
  }
}

/** Length of an object's id in characters. */
const idBytes = 22;
/** Upper bound of a key's length in bytes. */
const maxKeyBytes = 4_096;

function keyOf({ buffer, byteOffset, byteLength }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, Math.min(byteLength, maxKeyBytes)).toString();
}

/** Returns 1 and the object, as an answer to an executor. @throws ClusterError `limit` if it is too large. */
export function framed(object: Uint8Array, limit: number = maxObjectBytes): Uint8Array {
  if (object.length <= limit) return Buffer.concat([Buffer.of(1), object]);
  throw new ClusterError(
    'limit',
    `An object of ${object.length} bytes exceeds the limit of ${limit} bytes that a job can read; store it in parts.`,
    { detail: 'object' },
  );
}

function isKey(text: string): boolean {
  try {
    parseObjectKey(text);
    return true;
  } catch {
    return false;
  }
}

function ownerOf({ task, session }: Job): ObjectOwner {
  return { job: task.id, session: nameOf(session) };
}

function nameOf({ incarnation, number }: Session): string {
  return `${incarnation}/${number}`;
}
