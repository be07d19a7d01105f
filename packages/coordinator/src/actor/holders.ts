import { ClusterError } from '@muster/base';
import type { ActorHost, ActorName } from './actor-place.ts';
import { hasKind, homeOf, kindsOf } from './actor-place.ts';

/** What a node says of a log. The rest depends on what it was asked. */
export interface LogAnswer {
  /** `here`, `given`, `none`, `unknown`. */
  readonly reason: string;
  readonly keys?: readonly string[];
  readonly values?: readonly Uint8Array[];
  readonly last?: number;
  readonly isLast?: boolean;
}

export type AskAboutLog = (
  order: 'where' | 'begin' | 'keys' | 'give' | 'take' | 'gone',
  name: ActorName,
  node: string,
  args?: unknown,
) => Promise<LogAnswer>;

export interface HoldersOptions {
  readonly nodes: () => readonly ActorHost[];
  /** Asks a node about the log of an actor. Rejects if the node does not answer. */
  readonly ask: AskAboutLog;
  /** The actor's log is on this node. */
  readonly found: (name: ActorName, node: string) => void;
  /** Different for each log that is moved, also by other coordinators. */
  readonly journey: () => string;
}

/** Logs that are moved at a time. */
const maxMoves = 8;

/**
 * Finds the nodes of durable actors whose logs do not leave them. Such an actor lives where its log is, and nowhere else: so it begins
 * anew only if every node says that it has none. The log of a node that drains is moved to another one.
 */
export class Holders {
  readonly #options: HoldersOptions;
  /** Messages to one actor share a search. */
  readonly #searches: Map<string, Promise<string>> = new Map();

  constructor(options: HoldersOptions) {
    this.#options = options;
  }

  /** @throws ClusterError `unavailable` if a node that cannot be reached may have the log */
  locate(name: ActorName): Promise<string> {
    const actor = `${name.kind}/${name.key}`;
    const known = this.#searches.get(actor);
    if (known !== undefined) return known;
    const search = this.#search(name).finally(() => this.#searches.delete(actor));
    this.#searches.set(actor, search);
    return search;
  }

  /** A node drains: all of its logs are moved. Those that cannot be stay there. */
  async drained({ name: node, jobs }: ActorHost): Promise<void> {
    const names: ActorName[] = [];
    for (const kind of kindsOf(jobs)) {
      if (kind === '') continue;
      const { keys = [] } = await this.#ask('keys', { kind, key: '-' }, node);
      names.push(...keys.map((key) => ({ kind, key })));
    }
    const move = async (): Promise<void> => {
      for (let name = names.shift(); name !== undefined; name = names.shift())
        await this.locate(name).catch(() => undefined);
    };
    await Promise.all(Array.from({ length: maxMoves }, move));
  }

  async #search(name: ActorName): Promise<string> {
    const { nodes, found } = this.#options;
    const fit = nodes().filter(({ jobs }) => jobs.size === 0 || hasKind(jobs, name.kind));
    const answers = await Promise.all(fit.map(async (node) => (await this.#ask('where', name, node.name)).reason));
    const staying = fit.findIndex((node, at) => answers[at] === 'here' && node.state !== 'draining');
    const holder = fit[staying >= 0 ? staying : answers.findIndex((answer) => answer === 'here' || answer === 'given')];
    const silent = fit.filter((_, at) => answers[at] === 'unknown').map((node) => node.name);
    if (holder === undefined && silent.length > 0) throw unreachable(name, silent);
    const home = staying >= 0 ? (holder as ActorHost).name : await this.#settle(name, holder);
    found(name, home);
    return home;
  }

  /** The log begins, or comes, where the actor is to live. */
  async #settle(name: ActorName, holder: ActorHost | undefined): Promise<string> {
    const staying = this.#options.nodes().filter(({ state }) => state === 'up' || state === 'suspect');
    if (holder !== undefined && !staying.some(({ jobs }) => hasKind(jobs, name.kind)))
      throw new ClusterError(
        'maintenance',
        `The node of actor ${name.kind}/${name.key} drains, and no other can take it.`,
        {
          detail: 'drain',
        },
      );
    const home = homeOf(name, staying.length > 0 ? staying : this.#options.nodes());
    if (holder === undefined || holder.name === home) await this.#ask('begin', name, home);
    else await this.#move(name, holder.name, home);
    return home;
  }

  async #move(name: ActorName, from: string, to: string): Promise<void> {
    const journey = this.#options.journey();
    let after = 0;
    for (let part = 0; ; part += 1) {
      const { values, last = after, isLast = false } = await this.#ask('give', name, from, { after });
      const taken = values && (await this.#ask('take', name, to, { journey, part, values, isLast }));
      if (taken?.reason !== 'here') {
        const text = `The log of actor ${name.kind}/${name.key} could not be moved from ${from} to ${to}; try again.`;
        throw new ClusterError('unavailable', text, { detail: 'log' });
      }
      after = last;
      if (isLast) break;
    }
    await this.#ask('gone', name, from);
  }

  #ask(...asked: Parameters<AskAboutLog>): Promise<LogAnswer> {
    return this.#options.ask(...asked).catch(() => ({ reason: 'unknown' }));
  }
}

function unreachable({ kind, key }: ActorName, nodes: readonly string[]): ClusterError {
  const text = `The log of actor ${kind}/${key} is on none of the nodes that answer; it may be on ${nodes.join(', ')}.`;
  return new ClusterError('unavailable', text, { detail: 'log' });
}
