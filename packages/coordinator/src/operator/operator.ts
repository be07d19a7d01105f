// The handle for people and tools that inspect or administer a cluster. Each method of `Operator` sends one request to
// the selected nodes, and returns their answers and failures side by side.
import { ClusterError, systemClock, systemEntropy, refuseUnknown } from '@muster/base';
import { expectNode } from '@muster/base/files';
import { mayAsk, newIdentity, wsTransport } from '@muster/rexi';
import type {
  FailedMessage,
  FailedMessageCommand,
  KillOrder,
  LogLevel,
  OperationAnswers,
  OperationTakes,
} from '@muster/rexi';
import type { OperatedNode } from './operated-node.ts';
import { OperatedNodes } from './operated-nodes.ts';
import type { OperateOptions, OperatingRole, ResolvedOptions } from './options.ts';
import { resolveOptions } from './options.ts';
import { ProxiedNodeSource } from './proxied-node-source.ts';

/** The answer of one node. */
export interface NodeAnswer<T> {
  readonly node: string;
  readonly address: string;
  readonly value: T;
}

/** The error of one node. */
export interface NodeFailure {
  /** Undefined: it was never reached. */
  readonly node: string | undefined;
  readonly address: string;
  readonly error: ClusterError;
}

/** The answers of all nodes in the order of the list. The error of one node does not hide the other answers. */
export interface Answers<T> {
  readonly answers: readonly NodeAnswer<T>[];
  readonly failures: readonly NodeFailure[];
}

/** The result of a kill at all nodes. */
export interface KillOutcome {
  /** Number of jobs that were killed and have ended. */
  readonly killed: number;
  /** References of jobs that were killed but have not ended yet. */
  readonly left: readonly string[];
  /**
   * References that are unknown at all nodes that answered. The job has ended, has not arrived yet, or runs at a node
   * that did not answer.
   */
  readonly unknown: readonly string[];
  readonly failures: readonly NodeFailure[];
}

/** The nodes for a request, by name or address. Default: all. */
export interface Selection {
  readonly only?: readonly string[];
}

/** Selects jobs. `limit` is the maximum number per node: 1 to 4096, default 1000. */
export interface JobSelection {
  readonly limit?: number | undefined;
  /** Only jobs of this incarnation. */
  readonly coordinator?: string | undefined;
  /** Only jobs with this name. */
  readonly job?: string | undefined;
  /** `open`: streams first that have the most unread bytes. Default: the oldest jobs first. */
  readonly sort?: 'age' | 'open' | undefined;
}

/** Selects actors. `limit` is the maximum number per node: 1 to 4096, default 1000. */
interface ActorSelection {
  readonly limit?: number | undefined;
  /** Only actors of this kind. A search ignores it. */
  readonly kind?: string | undefined;
  /** Only actors whose `kind/key` contains this text, in any case. They may run in any copy of the node's service. */
  readonly search?: string | undefined;
  /** With `search`: the actors behind this `kind/key`, in the order of names, also those that are only stored. `''` begins the list. */
  readonly after?: string | undefined;
}

/** Selects events of a node. */
export interface EventSelection {
  /** The `next` of the node's previous answer. Default: all events that it remembers. */
  readonly after?: number | undefined;
  /** How long the node may hold the answer until something happens, in ms: at most 10,000. Default: 0. */
  readonly wait?: number | undefined;
  /** 1 to 4096, the default. */
  readonly limit?: number | undefined;
  /** Above this many jobs a second, the node sums up short ones. Default: 2000. */
  readonly rate?: number | undefined;
}

/** The failed reminders and messages of all nodes, each once. */
export interface FailedMessages {
  readonly messages: readonly FailedMessage[];
  /** Whether a node has more than `limit`. */
  readonly hasMore: boolean;
  readonly failures: readonly NodeFailure[];
}

/** One failed reminder or message. Without `number`: all of that actor. */
type FailedSelection = Pick<FailedMessage, 'kind' | 'key'> & Pick<FailedMessageCommand, 'number'>;

type OperationName = keyof OperationTakes;
type Asked<Name extends OperationName> = Promise<Answers<OperationAnswers[Name]>>;
type Limited = Selection & { readonly limit?: number };

interface Request {
  readonly name: string;
  readonly value: unknown;
  readonly only: readonly string[] | undefined;
  /** How long the node may hold the answer, in ms. */
  readonly held: number;
}

/**
 * Inspects a running cluster, and changes it in the role `operator`. It dials each node when needed, also after a lost
 * link. A node that is down is one of the failures. Open links keep the process alive until `close()` or the end of
 * `await using`.
 */
export class Operator implements AsyncDisposable {
  readonly role: OperatingRole;
  readonly #nodes: OperatedNodes;
  readonly #unfollow: () => void;

  /** Use `operate`. */
  constructor(about: ResolvedOptions, seams: OperateOptions['seams'] = {}) {
    const { clock = systemClock, entropy = systemEntropy } = seams;
    const service = about.through === undefined ? undefined : new ProxiedNodeSource(about.through, about, clock);
    const { tls, keyring } = about;
    const transport = seams.transport ?? wsTransport({ clock, entropy, tls, keyring, openWaiting: service?.open });
    const identity = newIdentity(about.role, about.id, entropy);
    this.role = about.role;
    const all = { ...about, nodes: service ?? about.nodes };
    this.#nodes = new OperatedNodes({ about: all, identity, clock, entropy, transport });
    this.#unfollow = keyring.follow();
  }

  /** The addresses of the nodes. No node is asked. */
  async addresses(): Promise<readonly string[]> {
    return (await this.#nodes.listed()).map(({ address }) => address);
  }

  /** The nodes with their numbers of jobs, sessions, etc. */
  nodes(selection?: Selection): Asked<'node-info'> {
    return this.#ask('node-info', undefined, selection);
  }

  /** The sessions of coordinators at the nodes. */
  sessions({ limit, ...selection }: Limited = {}): Asked<'node-sessions'> {
    return this.#ask('node-sessions', given({ limit }), selection);
  }

  /** The jobs of the nodes, oldest first. Returns at most `limit` (default 1000) per node, and the number of others. */
  jobs({ limit, coordinator, job, sort, ...selection }: Selection & JobSelection = {}): Asked<'node-jobs'> {
    return this.#ask('node-jobs', given({ limit, coordinator, job, sort }), selection);
  }

  /**
   * The events of the nodes, such as the starts and ends of jobs. A node remembers that only while somebody has asked
   * within 30 s. Each counts its own events, so ask them one by one for what follows.
   */
  events({ after, wait, limit, rate, ...selection }: Selection & EventSelection = {}): Asked<'node-events'> {
    return this.#ask('node-events', given({ after, wait, limit, rate }), selection, wait);
  }

  /** The processes in which jobs run. */
  executors({ limit, ...selection }: Limited = {}): Asked<'node-executors'> {
    return this.#ask('node-executors', given({ limit }), selection);
  }

  /** Failed jobs in groups of the same job, code and message, the latest first. */
  failures({ limit, ...selection }: Limited = {}): Asked<'node-failures'> {
    return this.#ask('node-failures', given({ limit }), selection);
  }

  /** The actors, those with the most waiting messages first. */
  actors({ limit, kind, search, after, ...selection }: Selection & ActorSelection = {}): Asked<'node-actors'> {
    return this.#ask('node-actors', given({ limit, kind, search, after }), selection);
  }

  /**
   * The reminders and messages of `ctx.send` whose handlers have failed after they had saved changes. Without `key`, the nodes read the log
   * of each actor that has reminders, unsent messages or an expiry.
   */
  async failedMessages({
    limit,
    kind,
    key,
    ...selection
  }: Limited & { readonly kind?: string; readonly key?: string } = {}): Promise<FailedMessages> {
    const { answers, failures } = await this.#ask('node-failed-messages', given({ limit, kind, key }), selection);
    // Nodes may share their logs.
    const all = answers.flatMap(({ value }) => value.messages);
    const messages = new Map(all.map((each) => [`${each.number} ${each.kind}/${each.key}`, each]));
    return { messages: [...messages.values()], hasMore: answers.some(({ value }) => value.more > 0), failures };
  }

  /** Lets a failed reminder or message run again, from its beginning. Resolves with how many there were. @throws ClusterError */
  repeatMessage(failed: FailedSelection): Promise<number> {
    return this.#resolve('repeat', failed);
  }

  /** Drops a failed reminder or message. Resolves with how many there were. @throws ClusterError */
  discardMessage(failed: FailedSelection): Promise<number> {
    return this.#resolve('discard', failed);
  }

  /** Sends the command to the node that runs the actor, since any other would take the actor's log away. */
  async #resolve(what: FailedMessageCommand['do'], { kind, key, number }: FailedSelection): Promise<number> {
    const found = await this.#ask('node-failed-messages', { kind, key, limit: 1 });
    const holders = found.answers.filter(({ value }) => value.messages.length > 0);
    const holder = holders.find(({ value }) => value.live.length > 0) ?? holders[0];
    const order = { kind, key, do: what, ...given({ number }) };
    const { answers, failures } = holder
      ? await this.#ask('resolve-failed', order, { only: [holder.address] })
      : { answers: [], failures: found.failures };
    if (failures[0] !== undefined) throw failures[0].error;
    return answers[0]?.value.resolved ?? 0;
  }

  /** The state of a queue, for the dashboard. @internal */
  queue(question: OperationTakes['node-queue'], selection: Selection): Promise<Answers<unknown>> {
    return this.#ask('node-queue', question, selection);
  }

  /** The owners of objects at the nodes, the largest first. */
  objects({ limit, ...selection }: Limited = {}): Asked<'node-objects'> {
    return this.#ask('node-objects', given({ limit }), selection);
  }

  /** The parts of the nodes as their supervisors see them. */
  tree(selection?: Selection): Asked<'node-tree'> {
    return this.#ask('node-tree', undefined, selection);
  }

  /**
   * The last 100 failed attempts of each node, newest first. `search`: only those with this reference, trace, correlation id, id of a
   * queued job, run or job name.
   */
  async errors({
    search,
    ...selection
  }: Selection & { readonly search?: string | undefined } = {}): Asked<'node-errors'> {
    return this.#ask('node-errors', given({ search }), selection);
  }

  /** The options of each node, including defaults. */
  config(selection?: Selection): Asked<'node-config'> {
    return this.#ask('node-config', undefined, selection);
  }

  /**
   * Kills jobs at all nodes. Their coordinators get the error `killed` with the operator's name and `why`. Resolves
   * when they have ended, or after a timeout with the surviving ones.
   */
  async kill(order: KillOrder, selection?: Selection): Promise<KillOutcome> {
    const { answers, failures } = await this.#ask('kill', order, selection);
    const values = answers.map(({ value }) => value);
    const refs = 'refs' in order ? [...new Set(order.refs)] : [];
    return {
      killed: values.reduce((sum, { killed }) => sum + killed, 0),
      left: values.flatMap(({ left }) => left),
      unknown: refs.filter((ref) => values.every(({ unknown }) => unknown.includes(ref))),
      failures,
    };
  }

  /**
   * Drains the nodes: running jobs may finish within `ms` milliseconds (default: `drain`), then the nodes exit. Use
   * `whenGone` to wait for that.
   */
  drain({ ms, ...selection }: Selection & { readonly ms?: number } = {}): Asked<'drain'> {
    return this.#ask('drain', given({ ms }), selection);
  }

  /** Resolves when the node has closed the link, e.g. after a drain. */
  async whenGone(node: string): Promise<void> {
    await this.#nodes.all.find(({ id, address }) => id === node || address === node)?.whenGone();
  }

  /**
   * Reloads the jobs modules. A node that cannot load the new module is among the failures, and continues with the old
   * one. If a module takes long to load, increase the `timeout` of `operate`.
   */
  reload(selection?: Selection): Asked<'reload'> {
    return this.#ask('reload', undefined, selection);
  }

  /** Sets the log level of the nodes. */
  logLevel(level: LogLevel, selection?: Selection): Asked<'log-level'> {
    return this.#ask('log-level', { level }, selection);
  }

  /** Ends all links. May be called twice. */
  // oxlint-disable-next-line require-await -- it ends as everything that is closed does
  async close(): Promise<void> {
    this.#unfollow();
    this.#nodes.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #ask<Name extends OperationName>(
    name: Name,
    value: OperationTakes[Name],
    selection: Selection = {},
    held = 0,
  ): Asked<Name> {
    const asked: string = name;
    const { only } = selection;
    refuseUnknown(selection, ['only'], `the nodes that an operator asks (${name})`);
    if (!mayAsk(this.role, asked)) {
      throw new ClusterError('bad_options', `"${asked}" requires the role operator; this is an ${this.role}.`);
    }
    const nodes = selected(await this.#nodes.listed(), only);
    const tries = await Promise.all(nodes.map((node) => this.#try(node, { name, value, only, held })));
    const answers = tries.flatMap((one) => (one !== undefined && 'value' in one ? one : []));
    const failed = tries.flatMap((one) => (one !== undefined && 'error' in one ? one : []));
    const missing = this.#missing(only);
    // A node that was never reached may be the selected one, unless that was found.
    const failures = failed.filter(
      ({ node, address }) => node !== undefined || missing.length > 0 || (only?.includes(address) ?? true),
    );
    return { answers, failures: [...failures, ...missing] } as Answers<OperationAnswers[Name]>;
  }

  /** Undefined: the node is not selected. */
  async #try(
    node: OperatedNode,
    { name, value, only, held }: Request,
  ): Promise<NodeAnswer<unknown> | NodeFailure | undefined> {
    const { address } = node;
    const isSelected = (): boolean => only === undefined || only.includes(address) || only.includes(node.id ?? '');
    try {
      await node.link();
      if (!isSelected()) return undefined;
      return { node: node.id ?? address, address, value: await node.ask(name, value, held) };
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return node.id !== undefined && !isSelected() ? undefined : { node: node.id, address, error };
    }
  }

  /** Names without a known node. */
  #missing(only: readonly string[] = []): NodeFailure[] {
    const known = new Set(this.#nodes.all.flatMap(({ id, address }) => [id, address]));
    const unknown = only.filter((name) => !known.has(name));
    return unknown.map((name) => {
      const error = new ClusterError('unreachable', `No reachable node has the name "${name}".`);
      return { node: name, address: '', error };
    });
  }
}

/**
 * Creates a handle for inspecting a cluster as `observer`, or also changing it as `operator`. Nodes are dialled at the
 * first request.
 * @throws ClusterError `bad_options`
 */
export function operate(options: OperateOptions): Operator {
  expectNode();
  return new Operator(resolveOptions(options), options.seams);
}

/** If all selected nodes are known, the others need not be dialled to learn their names. */
function selected(nodes: readonly OperatedNode[], only: readonly string[] | undefined): readonly OperatedNode[] {
  if (only === undefined) return nodes;
  const found = nodes.filter(({ id, address }) => only.includes(address) || (id !== undefined && only.includes(id)));
  const names = new Set(found.flatMap(({ id, address }) => [id, address]));
  return only.every((name) => names.has(name)) ? found : nodes;
}

/** Removes undefined fields. */
function given<T extends object>(fields: T): { [Name in keyof T]?: Exclude<T[Name], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as never;
}
