// The retry and failover policy for one part of a request, as a pure state machine. `AttemptPlan` is told what happens
// to attempts (`ready`, `failed`, `late`), and returns effects that `Attempts` performs.
//
// After a failure that is not final, it tries the next replica. If none is left, it follows a moved actor or a newer
// shard map, then uses the caller's `retry`, then waits for a lost node, and at last fails the part.
import type { ClusterError, ErrorCode } from '@muster/base';
import { codes } from '@muster/base';
import type { RetryPolicy } from '../contract/options.ts';
import { retold } from './exit-error.ts';
import { isRefusal } from './repeats.ts';

/** The effects that `Attempts` carries out for one part. `ordinal` numbers the attempts of the part, from 0. */
export type PlanEffect =
  | { readonly do: 'cast'; readonly ordinal: number; readonly node: string }
  | { readonly do: 'start'; readonly ordinal: number }
  /** The attempt was not chosen, or is no longer needed. Its rows are dropped. */
  | { readonly do: 'cancel'; readonly ordinal: number }
  /** Call `buried` when nothing of the failed attempt can still run. */
  | { readonly do: 'bury'; readonly ordinal: number }
  /** Call `rested` after a pause that grows with the number of retries. */
  | { readonly do: 'rest'; readonly retry: number }
  /** Find out where the actor lives now, then call `followed`. */
  | { readonly do: 'follow'; readonly error: ClusterError }
  /** Find out whether a newer shard map has other replicas, then call `looked`. */
  | { readonly do: 'look'; readonly error: ClusterError; readonly ordinal: number }
  /** Call `reached` when one of these nodes is up, or when the time for that is over. `again`: waiting begins anew after progress. */
  | { readonly do: 'await'; readonly nodes: readonly string[]; readonly error: ClusterError; readonly again: boolean }
  /** Call `late` if no first message arrives in time. */
  | { readonly do: 'arm' }
  /** No replica is left to try. `isFinal`: another replica would fail in the same way, or may not start over. */
  | { readonly do: 'fail'; readonly error: ClusterError; readonly isFinal: boolean };

/** Errors that another replica may not have, besides those that are retryable everywhere. */
const curable: ReadonlySet<ErrorCode> = new Set(['unknown_job', 'timeout', 'protocol_error']);

/** Errors of nodes that may be back in a moment. */
const away: ReadonlySet<ErrorCode> = new Set(['down', 'unreachable']);

export interface AttemptPlanOptions {
  /** Nodes with a replica, best first. */
  readonly nodes: readonly string[];
  /** Ask all replicas at once and keep the first that is ready. */
  readonly race: boolean;
  /** Ask one more replica if a function is slow. Default: no. */
  readonly hedged?: boolean;
  /** Never run two attempts at once, even if the first one is lost. Default: no. */
  readonly exclusive?: boolean;
  readonly retry?: RetryPolicy | undefined;
  /** The pins of the owned and borrowed objects that each attempt gets. Default: none. */
  readonly escorts?: readonly { readonly isPassedOn: boolean }[];
  /** Wait in one node's queue instead of asking another node: all nodes may be busy. Default: no. */
  readonly patient?: boolean;
  /** The nodes hold replicas of one shard, so an error of a job may be the fault of one replica. Default: no. */
  readonly sharded?: boolean;
  /** The target is an actor, which may have moved to another node. Default: no. */
  readonly moves?: boolean;
  /** While it follows stored maps, the shard may have moved to other nodes. */
  readonly maps?: { readonly isFollowing: boolean } | undefined;
  /** Wait a moment for a replica whose node is away. Default: yes. */
  readonly waits?: boolean;
}

/**
 * Matches the detail of `executor_lost` if the executor was killed because of another job in it. Nodes end it with
 * the reference or the limit of that job. Such a job had started and its node is healthy, so it is not run again without being asked.
 */
const besideAnother = /\b(grace|patience|event loop|kill|breach) of \S+-\d+$|, by several jobs together$/;

const none: readonly never[] = [];
/** Shared by all parts, since most have only this attempt, and a spread array reserves room for many. */
const first: readonly number[] = [0];

/**
 * Decides which replicas are asked for one part of a request: pure. It asks one replica, and the next one if the first fails or is not
 * ready in time. The first attempt that is ready is started; the others are cancelled. A failed attempt is replaced until the
 * caller has a row of the part. A resumable job is always replaced. If the job is not repeatable, only `retry` replaces an attempt that may have begun.
 */
export class AttemptPlan {
  readonly #options: AttemptPlanOptions;
  /** Nodes to ask next, in order. */
  readonly #untried: string[];
  /** The nodes with a replica, by the newest map that the part has seen. */
  #replicas: readonly string[];
  /** The node of each attempt. */
  #nodes: readonly string[] = none;
  /** Attempts that have neither failed nor been cancelled. */
  #live: readonly number[] = none;
  #stream = false;
  #resumable = false;
  #repeatable = true;
  /** The error of an attempt that may have run a job that is not repeatable, until `retry` has allowed another one. */
  #spentBy: ClusterError | undefined;
  #retried: { readonly [Code in ErrorCode]?: number } | undefined;
  #chosen: number | undefined;
  #handed = false;
  /** Whether the caller got a row since the last attempt was replaced. */
  #progress = false;
  /** The error of the attempt that failed first. */
  #cause: ClusterError | undefined;
  /** The attempt that failed last, until it is surely dead. */
  #last: { readonly error: ClusterError; readonly ordinal: number } | undefined;
  /** Nodes that were away when the part needed them. */
  #away: readonly string[] = none;
  /** Whether the part has waited for a node since its last progress. */
  #waited = false;
  #over = false;

  constructor(options: AttemptPlanOptions) {
    this.#options = options;
    this.#replicas = options.nodes;
    this.#untried = options.nodes.slice();
  }

  get chosen(): number | undefined {
    return this.#chosen;
  }

  /** Whether the caller has a row of the part. */
  get hasHandedOn(): boolean {
    return this.#handed;
  }

  /** Attempts beyond the first. */
  get replaced(): number {
    return Math.max(0, this.#nodes.length - 1);
  }

  /** Whether the attempt has neither failed nor been cancelled. */
  isLive(ordinal: number): boolean {
    return this.#live.includes(ordinal);
  }

  /** A generator reports that it is ready before it computes a row. A function just replies. */
  begin(stream: boolean, resumable: boolean = false, repeatable: boolean = true): PlanEffect[] {
    this.#stream = stream;
    this.#resumable = resumable;
    this.#repeatable = repeatable;
    if (!this.#options.race || !this.#mayOverlap) return this.#castNext();
    return this.#options.nodes.flatMap(() => this.#castNext());
  }

  /** An executor has taken the attempt, or its value has arrived. */
  ready(ordinal: number): PlanEffect[] {
    if (!this.isLive(ordinal)) return [{ do: 'cancel', ordinal }];
    if (this.#chosen !== undefined) {
      this.#forget(ordinal);
      return [{ do: 'cancel', ordinal }];
    }
    this.#chosen = ordinal;
    const losers = this.#live.length === 1 ? [] : this.#dropSlower(ordinal);
    return this.#stream ? [...losers, { do: 'start', ordinal }] : losers;
  }

  /** `isFinal`: no attempt may follow, whatever the error. */
  failed(ordinal: number, error: ClusterError, isFinal = false): PlanEffect[] {
    if (!this.#forget(ordinal) || this.#over) return [];
    this.#cause ??= error;
    // Prefer this error: one reloading node is enough to expect that the job will exist.
    if (this.#cause.code === error.code && error.detail === 'deployment') this.#cause = error;
    // A generator computes nothing until it is chosen.
    const mayHaveBegun = this.#stream ? this.#chosen === ordinal : !isRefusal(error);
    if (mayHaveBegun && !this.#repeatable) this.#spentBy = error;
    if (this.#chosen === ordinal) this.#chosen = undefined;
    if (isFinal || this.#isFinal(error)) return this.#fail(error, true);
    if (this.#handed && !this.#resumable)
      return this.#fail(this.#untried.length > 0 ? cannotBeginAgain(error) : error, true);
    if (this.#handed) this.#askAgain(ordinal);
    if (this.#hasLostObjects(error))
      return this.#fail(this.#untried.length > 0 || this.#mayRetry(error) ? lacksObjects(error) : error, true);
    // A message of an actor that has left may have been handled: it is never sent twice.
    if (this.#options.moves !== true) this.#missed(ordinal, error);
    if (this.#options.exclusive !== true) return this.#replace(error, ordinal);
    this.#last = { error, ordinal };
    return [{ do: 'bury', ordinal }];
  }

  /** The attempt was stopped or refused because parts take turns. That is no failure, so its node is asked again, after `instead`. */
  postponed(ordinal: number, instead?: string): PlanEffect[] {
    if (!this.#forget(ordinal) || this.#over) return [];
    this.#untried.unshift(this.#nodes[ordinal] as string);
    if (instead !== undefined) {
      const others = this.#untried.splice(0).filter((node) => node !== instead);
      this.#untried.push(instead, ...others);
      return this.#castNext();
    }
    if (this.#chosen !== ordinal) return this.#live.length > 0 ? [] : [{ do: 'rest', retry: 2 }];
    this.#chosen = undefined;
    return this.#castNext();
  }

  /** Whether this error of the chosen attempt would end the part. */
  wouldEndWith(error: ClusterError): boolean {
    if (this.#isFinal(error) || (this.#handed && !this.#resumable) || this.#hasLostObjects(error)) return true;
    if (!this.#repeatable) return !this.#mayRetry(error);
    if ((this.#mayWait && away.has(error.code)) || this.#mayHaveMoved(error)) return false;
    const isAlone = this.#live.length === 1 && this.#untried.length === 0 && this.#away.length === 0;
    // After progress, every replica may be asked to resume.
    return isAlone && !this.#progress && !this.#mayRetry(error);
  }

  /** The node is not up, so the attempt never left. This error says less than that of an attempt that did. */
  notCast(ordinal: number, error: ClusterError): PlanEffect[] {
    if (!this.#forget(ordinal) || this.#over) return [];
    this.#missed(ordinal, error);
    return this.#replace(error, ordinal);
  }

  /** Nothing of the failed attempt can still run. */
  buried(ordinal: number): PlanEffect[] {
    return this.#over || this.#last?.ordinal !== ordinal ? [] : this.#replace(this.#last.error, ordinal);
  }

  /** The pause before a retry is over. */
  rested(): PlanEffect[] {
    return this.#over ? [] : this.#castNext();
  }

  /** These nodes are up again. Empty: the wait has timed out. */
  reached(nodes: readonly string[], error: ClusterError): PlanEffect[] {
    if (this.#over) return [];
    if (nodes.length === 0) return this.#fail(error);
    this.#untried.push(...nodes);
    return this.#castNext();
  }

  /** The actor lives at this node now. Undefined: it has not moved, or `error` says why nobody can tell. */
  followed(node: string | undefined, error: ClusterError): PlanEffect[] {
    if (this.#over) return [];
    if (node === undefined) return this.#fail(hasNotBegun(error) ? (this.#cause ?? error) : error);
    this.#cause = undefined;
    this.#untried.push(node);
    return this.#castNext();
  }

  /** The replicas of a newer map; none: there is no such map. */
  looked(nodes: readonly string[], error: ClusterError, ordinal: number): PlanEffect[] {
    if (this.#over) return [];
    if (nodes.length === 0) return this.#lastResort(error, ordinal);
    this.#replicas = nodes;
    this.#away = none;
    this.#cause = undefined;
    this.#untried.push(...nodes);
    return this.#castNext();
  }

  /** The first message is late: ask one more replica, and keep the first attempt. */
  late(): PlanEffect[] {
    return this.#chosen === undefined && !this.#over ? this.#castNext() : [];
  }

  /** The caller has a row of the part, so the part cannot start over. */
  handedOn(): void {
    this.#handed = this.#progress = true;
  }

  /** The part is complete, or no longer needed. */
  end(): PlanEffect[] {
    this.#over = true;
    const left = this.#live;
    this.#live = none;
    return left.length === 0 ? [] : left.map((ordinal) => ({ do: 'cancel', ordinal }));
  }

  /** The chosen attempt is complete. */
  complete(ordinal: number): PlanEffect[] {
    this.#forget(ordinal);
    return this.end();
  }

  #replace(error: ClusterError, ordinal: number): PlanEffect[] {
    if (this.#live.length > 0) return [];
    if (this.#spentBy !== undefined) return this.#repeatIfAsked(this.#spentBy, ordinal);
    const next = this.#castNext();
    if (next.length > 0) return next;
    const follows = this.#options.moves === true && hasNotBegun(error);
    if (follows) return this.#retry(error, ordinal) ?? [{ do: 'follow', error }];
    return this.#mayHaveMoved(error) ? [{ do: 'look', error, ordinal }] : this.#lastResort(error, ordinal);
  }

  #repeatIfAsked(error: ClusterError, ordinal: number): PlanEffect[] {
    this.#spentBy = undefined;
    return this.#retry(error, ordinal) ?? this.#fail(error, true);
  }

  /** Whether several attempts may be under way at once. Each attempt of a function runs it. */
  get #mayOverlap(): boolean {
    return this.#stream || this.#repeatable;
  }

  /** A job that has thrown is not run again because of a new map. */
  #mayHaveMoved({ code }: ClusterError): boolean {
    return this.#options.maps?.isFollowing === true && code !== 'job_failed';
  }

  #lastResort(error: ClusterError, ordinal: number): PlanEffect[] {
    const cause = this.#cause ?? error;
    // A node that is absent must not cost a crashed job its retry.
    const isAbsent = away.has(error.code) || hasNotBegun(error);
    const crash = isAbsent && cause.code === 'executor_lost' ? cause : error;
    return this.#retry(error, ordinal) ?? this.#retry(crash, ordinal) ?? this.#await(error) ?? this.#fail(cause);
  }

  get #mayWait(): boolean {
    return this.#options.waits !== false;
  }

  #missed(ordinal: number, { code }: ClusterError): void {
    const node = this.#nodes[ordinal];
    if (this.#options.retry?.[code] === 0) return;
    if (node !== undefined && away.has(code) && !this.#away.includes(node)) this.#away = [...this.#away, node];
  }

  #await(error: ClusterError): PlanEffect[] | undefined {
    if (this.#away.length === 0 || !this.#mayWait) return undefined;
    const nodes = this.#away;
    const again = !this.#waited;
    this.#away = none;
    this.#waited = true;
    return [{ do: 'await', nodes, error: this.#cause ?? error, again }];
  }

  /** After progress, all replicas may be asked to resume; the one that failed comes last. */
  #askAgain(ordinal: number): void {
    if (!this.#progress) return;
    this.#progress = this.#waited = false;
    const failed = this.#nodes[ordinal];
    const tried = this.#replicas.filter((node) => node !== failed && !this.#untried.includes(node));
    this.#untried.push(...tried, ...(failed === undefined ? [] : [failed]));
  }

  #retry({ code }: ClusterError, ordinal: number): PlanEffect[] | undefined {
    const node = this.#nodes[ordinal];
    if (node === undefined || !this.#mayRetry({ code })) return undefined;
    const retry = (this.#retried?.[code] ?? 0) + 1;
    this.#retried = { ...this.#retried, [code]: retry };
    // All replicas again; the one that failed comes last.
    this.#untried.push(...this.#replicas.filter((other) => other !== node), node);
    return [{ do: 'rest', retry: Object.values(this.#retried).reduce((sum, n) => sum + n, 0) }];
  }

  #mayRetry({ code }: Pick<ClusterError, 'code'>): boolean {
    return (this.#retried?.[code] ?? 0) < (this.#options.retry?.[code] ?? 0);
  }

  #castNext(): PlanEffect[] {
    const node = this.#untried.shift();
    if (node === undefined) return [];
    const ordinal = this.#nodes.length;
    this.#live = ordinal === 0 ? first : [...this.#live, ordinal];
    this.#nodes = ordinal === 0 ? [node] : [...this.#nodes, node];
    const { race, hedged = false, exclusive = false, patient = false } = this.#options;
    const mayBeLate = this.#stream || (hedged && ordinal === 0 && this.#mayOverlap);
    const more = mayBeLate && !race && !exclusive && !patient && this.#untried.length > 0;
    const cast = { do: 'cast', ordinal, node } as const;
    return more ? [cast, { do: 'arm' }] : [cast];
  }

  /** Cancels the attempts that lost to the chosen one. If that fails, their replicas are asked again. */
  #dropSlower(chosen: number): PlanEffect[] {
    const slower = this.#live.filter((ordinal) => ordinal !== chosen);
    this.#live = [chosen];
    this.#untried.push(...slower.flatMap((ordinal) => this.#nodes[ordinal] ?? []));
    return slower.map((ordinal) => ({ do: 'cancel', ordinal }));
  }

  /** Returns whether the attempt was live. */
  #forget(ordinal: number): boolean {
    if (!this.isLive(ordinal)) return false;
    this.#live = this.#live.length === 1 ? none : this.#live.filter((other) => other !== ordinal);
    return true;
  }

  /** Whether every replica would fail in the same way. An error that a job throws is its answer, unless the job is about a shard. */
  #isFinal({ code, detail = '', cause }: ClusterError): boolean {
    if (code === 'deadline') return true; // The next attempt would have no time either.
    // A job of muster/sql has found that no position in its order holds. To resume it would hide that.
    if ((cause as Partial<ClusterError> | undefined)?.detail === 'unstable-order') return true;
    const retry = this.#options.retry?.[code];
    if (retry !== undefined) return retry === 0;
    // A lane that goes down kills jobs that have begun, with the same code as it refuses others.
    if (detail === 'lane-kill') return this.#options.retry?.down === 0 && this.#options.retry.executor_lost === 0;
    if (code === 'executor_lost' && besideAnother.test(detail)) return !this.#resumable;
    if (code === 'job_failed') return this.#options.sharded !== true;
    return !codes[code].retryable && !curable.has(code);
  }

  /** Whether the owned and borrowed objects are no longer there for another attempt. */
  #hasLostObjects(error: ClusterError): boolean {
    return this.#options.escorts?.some(({ isPassedOn }) => isPassedOn || hasReleased(error)) === true;
  }

  #fail(error: ClusterError, isFinal = false): PlanEffect[] {
    return [...this.end(), { do: 'fail', error, isFinal }];
  }
}

/** A draining node refuses new and waiting jobs. A job that ran until the drain's time limit has the detail `drain`. */
function hasNotBegun({ code, detail }: ClusterError): boolean {
  return code === 'maintenance' && detail !== 'drain';
}

/** Whether a job has ended while its process lived on. It has released its owned and borrowed objects then. */
function hasReleased({ code, detail }: ClusterError): boolean {
  return code === 'job_failed' || code === 'timeout' || detail === 'drain' || detail === 'objects';
}

function lacksObjects(error: ClusterError): ClusterError {
  const what = error.text.replace(/\.$/, '');
  return retold(
    error,
    `${what}; the job has released or passed on its owned or borrowed objects, so it was not tried again. Send references to allow that.`,
  );
}

export const resumeAdvice = ' Declare the job resumable to allow that.';

/** There is another replica, but the caller would get its rows twice. */
function cannotBeginAgain(error: ClusterError): ClusterError {
  const what = error.text.replace(/\.$/, '');
  return retold(
    error,
    `${what}; the caller already had rows of it, so no other replica could continue.${resumeAdvice}`,
  );
}
