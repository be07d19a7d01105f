/**
 * The client of a workflow run's owner, the durable actor that holds its document and log. It retries while the owner
 * restarts, and streams answers that are too large for one message.
 */
import { ClusterError, pause, systemClock, type Clock } from '@muster/base';
import { callWithRetry, isPassing, untracedActor } from '@muster/actor/builtin';
import type { NodeInfo } from '@muster/coordinator';
import { defaults, valueLimits, withConversion } from '@muster/rexi';
import type { DocumentChange, Draft, NodeChange } from '../document/owner.ts';
import type { OwnerReply, DocumentPort } from '../document/port.ts';
import type { Question } from '../document/queries.ts';
import { EngineError } from '../errors.ts';
import { readPage } from '../pages.ts';
import type { LineFilter, RunLine } from './lines.ts';
import { explained, valueOf } from './reply.ts';
import { valuesIn } from './rows.ts';

interface Bounds {
  readonly signal?: AbortSignal;
  readonly timeout?: number;
}

/** An actor, as services and jobs address it. */
export interface ActorLike {
  call(handler: string, args?: unknown, options?: Bounds): Promise<unknown>;
  stream(handler: string, args?: unknown, options?: Bounds): AsyncIterable<unknown>;
}

/** A handle with which the owner of a run can be addressed: a cluster, or a job's handle on it. */
export interface WithActors {
  actor(kind: string, key: string): ActorLike;
  queue?(name: string): object;
  nodes?(): readonly Pick<NodeInfo, 'name' | 'state' | 'trouble' | 'release'>[];
}

/** The kind of the owners of runs, as users export it. */
export const runsKind = 'runs';

/** Milliseconds between two attempts, and how many: as long as a node may take to start a lost owner again. */
const pauseMs = 50;
const attempts = 200;

/** Milliseconds between two polls of nodes that are being dialled. */
const dialMs = 10;

/** Lines that one message asks for. */
const pageLines = 5_000;

/** The questions whose answer is a list. */
const lists: ReadonlySet<Question['is']> = new Set(['get', 'children', 'descendants', 'find', 'values']);

/**
 * Sends messages to the owner of one run, again if the owner was lost. All of them may arrive twice. A run may take hours, so the default
 * timeout of the cluster handle does not apply.
 */
export class OwnerClient implements DocumentPort {
  readonly #cluster: WithActors;
  readonly #run: string;
  readonly #clock: Clock;
  #handle: ActorLike | undefined;

  constructor(cluster: WithActors, run: string, clock: Clock = systemClock) {
    this.#cluster = cluster;
    this.#run = run;
    this.#clock = clock;
  }

  get #actor(): ActorLike {
    return (this.#handle ??= untracedActor(this.#cluster.actor(runsKind, this.#run)));
  }

  /** @throws EngineError, ClusterError */
  async call(handler: string, args?: unknown): Promise<{ readonly value: unknown } | { readonly again: true }> {
    try {
      return valueOf(
        await this.#repeated(() => withConversion(false, () => this.#actor.call(handler, args, { timeout: Infinity }))),
      );
    } catch (error) {
      throw explained(error);
    }
  }

  async #repeated<T>(send: () => Promise<T>): Promise<T> {
    const dialled = whenDialled(this.#cluster);
    if (dialled !== undefined) await dialled;
    const isTemporary = (error: unknown, attempt: number): boolean => isPassing(error) && attempt + 1 < attempts;
    return callWithRetry(send, { clock: this.#clock, backoff: { first: pauseMs, max: pauseMs }, isTemporary });
  }

  /** For handlers that know no transactions. */
  async value(handler: string, args?: unknown): Promise<unknown> {
    const answer = await this.call(handler, args);
    return 'again' in answer ? undefined : answer.value;
  }

  /** For handlers whose answer grows with the arguments and tokens of the run. */
  async records(handler: 'overview' | 'facts' | 'snapshots'): Promise<unknown> {
    try {
      return await this.value(handler);
    } catch (error) {
      if (codeOf(error) !== 'not_serializable') throw error;
      return this.#repeated(async () => {
        for await (const value of valuesIn(this.#actor.stream('inRows', handler, { timeout: Infinity }))) return value;
        throw error;
      });
    }
  }

  /** All lines that the filter lets through, in as many messages as they need. */
  async log(filter: LineFilter): Promise<RunLine[]> {
    const { count: wanted = Infinity } = filter;
    const lines: RunLine[] = [];
    for (let max = pageLines; lines.length < wanted;) {
      const after = lines.at(-1)?.position ?? filter.after;
      const read = (count: number): Promise<RunLine[]> =>
        this.value('lines', { ...filter, after, count }) as Promise<RunLine[]>;
      const page = await readPage(Math.min(max, wanted - lines.length), read);
      if (page.items.length === 0) break;
      for (const line of page.items) lines.push(line);
      max = page.count;
    }
    return lines;
  }

  stream(handler: string, args: unknown, signal: AbortSignal): AsyncIterable<unknown> {
    const open = (): AsyncIterable<unknown> => this.#actor.stream(handler, args, { signal, timeout: Infinity });
    const dialled = whenDialled(this.#cluster);
    if (dialled === undefined) return open();
    return (async function* () {
      await dialled;
      yield* open();
    })();
  }

  async ask(question: Question, draft?: Draft): Promise<OwnerReply> {
    try {
      const answer = await this.call('ask', { question, draft });
      return 'again' in answer ? answer : (answer.value as OwnerReply);
    } catch (error) {
      if (codeOf(error) !== 'not_serializable' || !lists.has(question.is)) throw error;
      return this.#repeated(() => this.#askInRows(question, draft)).catch((second: unknown) => {
        throw ofOneNode(second);
      });
    }
  }

  async #askInRows(question: Question, draft: Draft | undefined): Promise<OwnerReply> {
    const values: unknown[] = [];
    for await (const row of this.#actor.stream('askInRows', { question, draft }, { timeout: Infinity })) {
      const answer = valueOf(row);
      if ('again' in answer) return answer;
      values.push(answer.value);
    }
    return { revision: values[0] as number, value: values.slice(1) };
  }

  async commit(draft: Draft): Promise<number | { readonly again: true }> {
    const answer = await this.call('commit', { draft });
    return 'again' in answer ? answer : (answer.value as number);
  }

  async abort(draft: string): Promise<void> {
    await this.call('abort', draft);
  }

  async *watch(after: number | undefined, signal: AbortSignal): AsyncGenerator<DocumentChange> {
    let seen = after;
    while (!signal.aborted) {
      try {
        const ahead: NodeChange[] = [];
        // An owner of 0.6 answers in rows only if it is asked to.
        for await (const row of this.stream('watch', { after: seen, inRows: true }, signal)) {
          const change = valueOf(row);
          if ('again' in change) continue;
          const told = change.value as DocumentChange | NodeChange | number;
          if (typeof told === 'number') seen = told;
          else if ('changes' in told) {
            seen = told.revision;
            yield { revision: seen, changes: ahead.splice(0) };
          } else ahead.push(told);
        }
        return;
      } catch (error) {
        if (signal.aborted) return;
        if (!isPassing(error)) throw explained(ofOneNode(error));
        await pause(pauseMs, { clock: this.#clock, signal, holdsProcess: true });
      }
    }
  }
}

/** By cluster handle. `undefined`: the wait is over. */
const dials: WeakMap<WithActors, Promise<void> | undefined> = new WeakMap();

/**
 * Waits for the nodes that are still being dialled. `connect` resolves with the first node. With a shared log, a
 * message would start the owner there, while it lives on a node that answers a moment later. That second activation
 * would take the log, and not know which process executes the run.
 */
function whenDialled(cluster: WithActors): Promise<void> | undefined {
  if (dials.has(cluster)) return dials.get(cluster);
  const isDialling = (): boolean =>
    cluster
      .nodes?.()
      .some(({ state, trouble }) => state === 'opening' || (state === 'dialling' && trouble === undefined)) === true;
  const wait = async (): Promise<void> => {
    const end = systemClock.now() + defaults.connect;
    do await pause(dialMs, { clock: systemClock, holdsProcess: true });
    while (isDialling() && systemClock.now() < end);
  };
  dials.set(cluster, isDialling() ? wait().finally(() => dials.set(cluster, undefined)) : undefined);
  return dials.get(cluster);
}

/** Explains why a row did not fit into a message: several transactions can fill a node with more than one of them could. */
function ofOneNode(error: unknown): unknown {
  // The question may be too large as well.
  const isOfFields = error instanceof ClusterError && /^row\.value\.(?:node\.)?fields\b/.test(error.text);
  if (!isOfFields || error.code !== 'not_serializable') return error;
  return new EngineError('bad_options', {
    detail: `the fields of one node have more than ${valueLimits.bytes} bytes or ${valueLimits.items} items together; read them with \`values\`, and give large ones nodes of their own`,
    cause: error,
  });
}

function codeOf(error: unknown): ClusterError['code'] | undefined {
  return error instanceof ClusterError ? error.code : undefined;
}
