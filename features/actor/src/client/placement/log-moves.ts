// Moves many logs of durable actors between nodes, for a drain or a rebalance. Runs in the coordinator.

import type { Clock } from '@muster/base';
import { backoffDelay, ClusterError, pause, systemClock } from '@muster/base';
import type { ActorHost } from './actor-place.ts';
import { hasActors, hasKind, homeOf, mayRun } from './actor-place.ts';
import type { LogLocator } from './log-locator.ts';
import type { LogAnswer } from './log-answer.ts';
import { isConnected, nameOf, noActor } from './log-answer.ts';
import { inDoubt } from './missing-logs.ts';
import type { Rosters } from './rosters.ts';

/** Logs in one batch. Messages to their actors wait for all of them. */
const batchSize = 128;
/** The maximum numbers of batches and of single logs in transit. */
const [maxBatches, maxSingles] = [4, 8];
/** Milliseconds between two attempts of a drain. */
const backoff = { first: 100, max: 2_000 };
/** Milliseconds that a drain waits for a node that was away when it began. That one may be restarting, or the cluster is shutting down. */
const restartMs = 10_000;

/** The arguments of a step for one log of a batch. */
type Item = Partial<LogAnswer> & { readonly actor: string };

/**
 * Moves all logs of a node, for a drain or a rebalance. Small logs of idle actors move in batches, and `LogLocator`
 * moves the others one by one.
 */
export class LogMoves {
  readonly #locator: LogLocator;
  readonly #rosters: Rosters;
  readonly #journey: () => string;
  readonly #clock: Clock;

  constructor(locator: LogLocator, journey: () => string, clock: Clock = systemClock) {
    this.#locator = locator;
    this.#rosters = locator.rosters;
    this.#journey = journey;
    this.#clock = clock;
  }

  /** Moves the logs of a node for as long as it drains. The other nodes forget it when it has no logs left. */
  async drain(node: ActorHost): Promise<void> {
    const [rosters, clock] = [this.#rosters, this.#clock];
    if (!hasActors(node) && !rosters.entries.some((entry) => entry.node === node.name)) return;
    const away = rosters.nodes.filter(({ state }) => state === 'dialling' || state === 'opening');
    const until = clock.now() + restartMs;
    const waitWhile = async (holds: () => boolean): Promise<void> => {
      while (node.state === 'draining' && holds()) await pause(backoff.first, { clock });
    };
    for (let attempt = 0; node.state === 'draining'; attempt += 1) {
      if (attempt > 0) await pause(backoffDelay(backoff, attempt - 1), { clock });
      const left = await this.#empty(node).catch(() => undefined);
      if (left === undefined) continue;
      const isStuck = (): boolean => left.every((kind) => this.#takers(kind).length === 0);
      if (away.some((other) => left.some((kind) => mayRun(other, kind))))
        await waitWhile(() => isStuck() && clock.now() < until);
      if (!isStuck()) continue;
      // The draining node waits for this command, even if logs are left.
      if (isConnected(node)) await rosters.ask('roster', noActor, node, { leave: true }).then(() => rosters.spread());
      if (left.length === 0) return;
      await waitWhile(isStuck);
      attempt = 0;
    }
  }

  /** Moves the logs of idle actors to the nodes that their keys choose. @throws ClusterError `unavailable` */
  async rebalance(): Promise<{ moved: number; stayed: string[] }> {
    const [rosters, locator] = [this.#rosters, this.#locator];
    const result = { moved: 0, stayed: [] as string[] };
    await rosters.exchange();
    for (const node of rosters.nodes.filter((one) => rosters.takesLogs(one)))
      for await (const actors of this.#heldBy(node)) {
        const strays = actors.filter((actor) => (this.#homeOf(actor) ?? node) !== node);
        const moved = await this.#inBatches(node, strays);
        await each(strays, maxSingles, async (actor) => {
          const name = nameOf(actor);
          const isMoved = moved.has(actor) || (await locator.sendHome(name, node));
          // The search finishes a move that was cut off.
          if (isMoved || (await locator.locate(name)) !== node.name) result.moved += 1;
          else result.stayed.push(actor);
        });
        await rosters.exchange();
      }
    return result;
  }

  /** Removes those logs of a restored node that another node has. @throws ClusterError `unavailable` */
  async dropOutdated(node: ActorHost): Promise<void> {
    const rosters = this.#rosters;
    for await (const actors of this.#heldBy(node, { accept: true })) {
      const outdated: Item[] = [];
      await each(actors, batchSize, async (actor) => {
        const name = nameOf(actor);
        const all = await Promise.all(rosters.nodes.map((other) => rosters.ask('where', name, other)));
        const heard = all.map((one) => (one.isRestored === true ? { ...one, reason: 'none' } : one));
        if (heard.some(({ reason }) => reason === 'here')) return void outdated.push({ actor });
        const doubts = rosters.doubts(name.kind, heard);
        if (doubts.length > 0) throw inDoubt(actor, doubts, { isFixed: false });
        if (heard.some(({ reason }) => reason === 'given')) outdated.push({ actor });
      });
      if ((await this.#step(node, { step: 'drop' }, outdated, 'none')).length < outdated.length)
        throw new ClusterError(
          'unavailable',
          `Node ${node.name} has not removed its outdated logs. Run the command again.`,
        );
    }
  }

  /** Tries each log of a draining node. Returns the kinds of those that are left. */
  async #empty(node: ActorHost): Promise<string[]> {
    const left = new Set<string>();
    for await (const actors of this.#heldBy(node)) await this.#inBatches(node, actors);
    for await (const actors of this.#heldBy(node)) {
      await each(actors.map(nameOf), maxSingles, async (name) => {
        if (node.state !== 'draining' || this.#takers(name.kind).length === 0) left.add(name.kind);
        else await this.#locator.locate(name).catch(() => left.add(name.kind));
      });
      await this.#rosters.exchange();
    }
    return [...left];
  }

  /**
   * Lists a node's logs, in pages of names `kind/key`. A node that says why it cannot use its store has none to give.
   * @throws ClusterError `unavailable`
   */
  async *#heldBy(node: ActorHost, args?: { accept: true }): AsyncGenerator<readonly string[]> {
    for (let after = ''; ;) {
      const {
        reason,
        cause,
        keys,
        isLast = true,
      } = await this.#locator.ask('held', noActor, node.name, { ...args, after });
      if (reason === 'unknown' && (cause === undefined || args !== undefined))
        throw new ClusterError(
          'unavailable',
          `Node ${node.name} has not listed its logs: ${cause ?? 'it does not answer'}`,
        );
      if (keys === undefined) return;
      yield keys;
      if (isLast) return;
      after = keys.at(-1) ?? after;
    }
  }

  /** Moves logs to their homes in batches. Returns the actors whose logs have arrived. */
  async #inBatches(from: ActorHost, actors: readonly string[]): Promise<Set<string>> {
    const rosters = this.#rosters;
    const moved = new Set<string>();
    if (actors.length === 0 || !isConnected(from)) return moved;
    await rosters.exchange();
    const batches: { readonly to: ActorHost; readonly actors: string[] }[] = [];
    for (const actor of actors) {
      const to = this.#homeOf(actor);
      if (to === undefined || to === from || !rosters.knowsStoreOf(to)) continue;
      rosters.enrol({ ...rosters.storeOf(to), node: to }, nameOf(actor).kind);
      const open = batches.findLast((batch) => batch.to === to && batch.actors.length < batchSize);
      if (open !== undefined) open.actors.push(actor);
      else batches.push({ to, actors: [actor] });
    }
    // The other nodes must know that a node holds logs of a kind before it gets the first one.
    if (
      (await rosters.spread([from, ...rosters.nodes.filter((node) => node !== from && rosters.takesLogs(node))]))
        .length > 0
    )
      return moved;
    await each(batches, maxBatches, async ({ to, actors: some }) => {
      for (const { actor } of await this.#locator.moving(some, (free) => this.#carry(free, from, to))) moved.add(actor);
    });
    await rosters.exchange();
    return moved;
  }

  /** Runs the steps of a single move for a batch. Each step covers the logs for which the previous one succeeded. */
  async #carry(actors: readonly string[], from: ActorHost, to: ActorHost): Promise<Item[]> {
    const journey = this.#journey();
    const expected = await this.#step(
      to,
      { step: 'expect' },
      actors.map((actor) => ({ actor })),
      'none',
    );
    const given = await this.#step(from, { step: 'give', journey }, expected, 'here');
    const take = { step: 'take', journey, part: 0, isLast: true, from: this.#rosters.storeOf(from).store };
    const taken = (await this.#step(to, take, given, 'here')).map(({ actor }) => ({ actor }));
    const gone = await this.#step(from, { step: 'gone', seen: journey }, taken, 'none');
    await this.#step(to, { step: 'gone', removed: [journey] }, gone, 'none');
    return taken;
  }

  /** Returns the logs that were answered with this reason, each with its answer. */
  async #step(node: ActorHost, args: object, logs: readonly Item[], wanted: string): Promise<Item[]> {
    if (logs.length === 0) return [];
    const { answers = [] } = await this.#locator.ask('batch', noActor, node.name, { ...args, logs });
    return logs.flatMap((log, at) => (answers[at]?.reason === wanted ? { ...log, ...answers[at] } : []));
  }

  #takers(kind: string): ActorHost[] {
    return this.#rosters.nodes.filter((node) => this.#rosters.takesLogs(node) && hasKind(node.jobs, kind));
  }

  #homeOf(actor: string): ActorHost | undefined {
    const name = nameOf(actor);
    const takers = this.#takers(name.kind);
    const home = takers.length > 0 && homeOf(name, takers);
    return takers.find((node) => node.name === home);
  }
}

async function each<T>(items: readonly T[], atOnce: number, work: (item: T) => Promise<void>): Promise<void> {
  const rest = items.values();
  const run = async (): Promise<void> => {
    for (const item of rest) await work(item);
  };
  await Promise.all(Array.from({ length: atOnce }, run));
}
