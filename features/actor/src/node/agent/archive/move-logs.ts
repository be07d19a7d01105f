// Copies all logs of durable actors from one log store to another: offline for `muster actors move` (`moveLogs`), or
// when a node has changed to a shared store (`bringLogs`).

// oxlint-disable-next-line no-restricted-imports -- a hash, not randomness
import { createHash } from 'node:crypto';
import { badOptions, ClusterError } from '@muster/base';
import type { LogStore } from '@muster/log';
import type { Roster } from '@muster/rexi';
import { DueIndex, dueLog } from '../reminders/due-index.ts';
import type { LogPart } from '../placement/log-handover.ts';
import { broughtBy, LogHandover } from '../placement/log-handover.ts';
import { StoredRoster } from '../placement/stored-roster.ts';
import { identityOf, mark, seal, sealOf } from '../journal/store-identity.ts';
import { expectFinished, fill } from '../journal/unfinished-store.ts';
import { withLog } from '../journal/whole-log.ts';
import { readSnapshot, snapshotsIn, writeSnapshot } from './stored-snapshots.ts';

/** A log store with its display name. */
interface Place {
  readonly store: LogStore;
  readonly label: string;
}

interface Found {
  readonly from: Place;
  readonly actor: string;
  /** The log had begun to move to another node, so any copy without this mark is at least as new. */
  readonly isGiven: boolean;
}

/** Logs that are read at a time. */
const maxAtOnce = 64;

/**
 * Copies the logs of all durable actors, and marks the stores, so that nodes refuse the sources and accept the target
 * in their place. It may be repeated. Resolves with the number of actors. No node may run on any of the stores.
 * @throws ClusterError `bad_options`, `unavailable`; LogError
 */
export async function moveLogs(sources: readonly Place[], target: Place): Promise<number> {
  const gone = await sealOf(target.store);
  if (gone !== undefined)
    throw badOptions(`The logs of ${target.label} were moved to ${gone}, and are outdated. Name another store.`);
  await expectOthers(sources, target);
  for (const { store } of sources) await expectFinished(store);
  // Nothing has changed yet if two logs of one actor differ.
  const found = await find(sources, target);
  await each(found, async ({ from, actor, isGiven }) => {
    const hasArrived = isGiven && (await logsOf(target).holding(actor)) === 'here';
    const there = hasArrived ? undefined : await digestOf(target, actor);
    if (there !== undefined && there !== (await digestOf(from, actor))) throw differ(actor, from, target);
  });
  await fill(target.store, 'move', async () => {
    const ids = await Promise.all(sources.map(({ store }) => seal(store, target.label)));
    for (const from of sources) await copyMarks(from, target);
    for (const { store } of sources)
      await each(await snapshotsIn(store), async (name) =>
        writeSnapshot(target.store, name, await readSnapshot(store, name)),
      );
    await each(found, ({ from, actor }) => copy(actor, from, target));
    const after = await find(sources, target);
    await each(after, async ({ from, actor, isGiven }) => {
      if (isGiven || (await digestOf(from, actor)) === (await digestOf(target, actor))) return;
      const text = `The log of actor ${actor} has changed while it was moved. Stop all nodes, and move the logs to an empty store.`;
      throw new ClusterError('unavailable', text);
    });
    for (const id of ids.flat()) await mark(target.store, id);
  });
  return found.length;
}

/**
 * Copies the logs of a node's earlier store, whose identity is `id`, to its new one, which other nodes may be using. It may be repeated.
 * Resolves with the roster of the earlier store. Undefined: that is another store, or its logs do not count.
 * @throws ClusterError `unavailable`; LogError
 */
export async function bringLogs(node: string, id: string, store: LogStore, to: Place): Promise<Roster | undefined> {
  const [from, roster, sealed] = [{ store, label: node }, new StoredRoster(node), await sealOf(store)];
  if ((await identityOf(store)) !== id || (sealed ?? to.label) !== to.label) return undefined;
  await roster.open(store, id);
  if (roster.isRestored || roster.own?.state === 'given-up') return undefined;
  await expectFinished(store, node);
  const found = await find([from], to);
  // After an interruption, the logs that have arrived may have grown.
  await each(sealed === undefined ? found : [], async ({ actor, isGiven }) => {
    if (isGiven || (await logsOf(to).holding(actor)) !== 'here') return;
    if ((await digestOf(to, actor)) === (await digestOf(from, actor))) return;
    const text =
      `Node ${node} cannot bring its logs to ${to.label}, which has another log of actor ${actor}. ` +
      `Start it with its earlier store, or, to go on without the logs of that, run: muster actors accept ${node}`;
    throw new ClusterError('unavailable', text, { detail: 'log' });
  });
  const ids = await seal(store, to.label);
  await each(found, async ({ actor, isGiven }) => {
    // Only a search can tell whether a log that had begun to leave has arrived on another node.
    const leftOn = isGiven ? await logsOf(from).departureOf(actor) : undefined;
    const [tried, replaces] = [await logsOf(from).journeysOf(actor), await logsOf(from).replacedBy(actor)];
    await copy(actor, from, to, { journey: broughtBy + node, leftOn, tried, replaces });
  });
  for (const brought of ids) await mark(to.store, brought);
  return roster.entries;
}

/** Throws if a source is the target under another description. The store would then refuse its own logs. */
async function expectOthers(sources: readonly Place[], { store, label }: Place): Promise<void> {
  const probe = '/moving';
  await Promise.all(sources.map((source) => source.store.remove(probe)));
  await withLog(store, probe, (log) => log.append([Buffer.from(label)]));
  const ends = await Promise.all(sources.map((source) => withLog(source.store, probe, (log) => log.end())));
  await store.remove(probe);
  const same = sources.find((_, at) => ends[at] !== 0);
  if (same !== undefined) throw badOptions(`${same.label} and ${label} are the same store.`);
}

/** Chooses one log for each actor among the sources. Throws if two valid logs of an actor differ. */
async function find(sources: readonly Place[], target: Place): Promise<Found[]> {
  const all = [...sources, target];
  const found = new Map<string, Found>();
  for (const from of sources) {
    const names = await from.store.list?.('');
    if (names === undefined) throw badOptions(`The store ${from.label} cannot list its logs.`);
    await each(
      names.filter((name) => name.indexOf('/') > 0),
      async (actor) => {
        const holding = await logsOf(from).holding(actor);
        const other = found.get(actor);
        const isGiven = holding === 'given';
        if (holding === 'none' || (isGiven && (other?.isGiven === false || (await isReplaced(actor, from, all)))))
          return;
        if (other?.isGiven === isGiven && (await digestOf(from, actor)) !== (await digestOf(other.from, actor)))
          throw differ(actor, other.from, from);
        found.set(actor, { from, actor, isGiven });
      },
    );
  }
  return [...found.values()];
}

/** Whether this copy has arrived in one of the places before. */
async function isReplaced(actor: string, from: Place, places: readonly Place[]): Promise<boolean> {
  const replaced = await Promise.all(places.map((place) => logsOf(place).replacedBy(actor)));
  return replaced.flat().includes(await logsOf(from).departureOf(actor));
}

/** Actors with reminders or expiry are woken at once in the target, and find their times in their logs. */
async function copyMarks(from: Place, to: Place): Promise<void> {
  for (const name of (await from.store.list?.(dueLog(''))) ?? []) {
    const prefix = `${name.slice(dueLog('').length)}/`;
    const keys = ((await from.store.list?.(prefix)) ?? []).map((actor) => actor.slice(prefix.length));
    const index = await withLog(from.store, name, async (log) => {
      const read = new DueIndex(log, '');
      return read.refresh().then(() => read);
    });
    const due = keys.filter((key) => index.idsOf(key).length > 0);
    await withLog(to.store, name, (log) => each(due, async (key) => void (await new DueIndex(log, '').mark(key, 0))));
  }
}

/** Copies one log, unless the target has it already. */
async function copy(
  actor: string,
  from: Place,
  to: Place,
  marks?: Pick<LogPart, 'journey' | 'leftOn' | 'tried' | 'replaces'>,
): Promise<void> {
  for (let part = 0, after = 0; ; part += 1) {
    const { last, ...rest } = await logsOf(from).part(actor, after);
    if (!(await logsOf(to).take(actor, { journey: 'move', part, ...rest, ...marks })) || rest.isLast) return;
    after = last;
  }
}

/** The SHA-256 of a log's entries. Undefined: there is no such log. */
async function digestOf(place: Place, actor: string): Promise<string | undefined> {
  const logs = logsOf(place);
  if ((await logs.holding(actor)) === 'none') return undefined;
  const hash = createHash('sha256');
  for (let after = 0; ;) {
    const { values, last, isLast } = await logs.part(actor, after);
    for (const value of values) hash.update(`${value.length} `).update(value);
    if (isLast) return hash.digest('hex');
    after = last;
  }
}

/** Runs `work` for the items in groups. After an error, waits for the current group and throws. */
async function each<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += maxAtOnce) {
    const outcomes = await Promise.allSettled(items.slice(at, at + maxAtOnce).map(work));
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }
}

function logsOf({ store }: Place): LogHandover {
  return new LogHandover(store, '');
}

function differ(actor: string, one: Place, other: Place): ClusterError {
  const text = `${one.label} and ${other.label} have different logs of actor ${actor}. Nothing was moved. Remove the one that does not count. If that is in the target, move to an empty store instead, such as a new schema.`;
  return new ClusterError('unavailable', text);
}
