/**
 * The subcommands of `muster actors` that work on what actors have stored: `list`, `show`, `failed`, `repeat`,
 * `discard`, `export` and `import`. Those that only read take a running cluster (--nodes) or a log store (--logs) as
 * their `Source`.
 */
import { ClusterError } from '@muster/base';
import { badUsage, needed } from '@muster/base/cli';
import { many, printable, table } from '@muster/base/text';
import type { Cluster } from 'muster';
import { LogError } from '@muster/log';
import type { FailedMessage, FailedMessageCommand } from '@muster/rexi';
import type { StoredActors } from '@muster/actor/node';
import { createHash } from 'node:crypto';
import { inspect } from 'node:util';
import { printSaid, type Terminal } from '../command.ts';
import { clusterOf } from '../looking.ts';
import { locatedAtAnyCopy } from '../whereabouts.ts';
import { ofNodes, type Action, type Arguments } from './action.ts';
import type { ActorLog } from './backup-file.ts';
import { readBackup, writeBackup } from './backup-file.ts';
import { openStore, shownStore } from './move.ts';
import { Spool } from './spool.ts';

/** A running cluster, or a log store. */
interface Source {
  /** `kind/key`. Without a kind: all. */
  names(kind?: string): AsyncIterable<string>;
  /** The snapshots of plain actors, which only a store can list. */
  snapshots?(): Promise<string[]>;
  /** Adds no entries if the actor has no state. */
  copy(actor: string, to: Spool): Promise<void>;
}

const ofSources = [...ofNodes, 'logs'];

export const list: Action = {
  words: '[KIND...]',
  says: 'prints KIND/KEY for each actor that has a state; with --nodes, name the kinds',
  flags: [...ofSources, 'json'],
  run: (args, terminal) =>
    withSource(args, async (source) => {
      const slashed = args.words.find((word) => word.includes('/'));
      if (slashed !== undefined) throw badUsage(`Name kinds, not actors; got ${slashed}.`);
      const actors: string[] = [];
      for await (const actor of namesOf(source, args.words, terminal))
        if (args.json) actors.push(actor);
        else terminal.out(`${printable(actor)}\n`);
      printSaid(terminal, args, [{ actors: actors.map(partsOf) }, []]);
    }),
};

export const show: Action = {
  words: 'KIND/KEY',
  says: "prints an actor's log: its starts, events, snapshots and reminders",
  flags: ofSources,
  async run(args, terminal) {
    const [actor = ''] = args.words;
    if (actor.indexOf('/') < 1) throw badUsage('Name one actor, as in muster actors show account/ada.');
    return withSource(args, async (source) => {
      const { explain } = await import('@muster/actor/archive');
      const whole = { depth: null, breakLength: Infinity, compact: true, maxArrayLength: null, maxStringLength: null };
      using entries = await existing(source, actor);
      for (const line of explain(entries))
        terminal.out(`${line.is}${'value' in line ? ` ${printable(inspect(line.value, whole))}` : ''}\n`);
    });
  },
};

export const failed: Action = {
  words: '[KIND|KIND/KEY]...',
  says: 'prints the reminders and messages that are kept as failed; with --nodes, name the kinds',
  flags: [...ofSources, 'json'],
  run: (args, terminal) =>
    withSource(args, async (source) => {
      const { explain } = await import('@muster/actor/archive');
      const all: FailedMessage[] = [];
      for await (const actor of namesOf(source, args.words, terminal)) {
        using entries = await read(source, actor);
        for (const { is, value } of explain(entries)) {
          if (is !== 'failed') continue;
          const { message: _, ...facts } = value as FailedMessage & { readonly message: unknown };
          all.push({ ...facts, ...partsOf(actor) });
        }
      }
      const lines = table<FailedMessage>(
        [
          { head: 'ACTOR', of: ({ kind, key }) => printable(`${kind}/${key}`) },
          { head: 'NUMBER', of: ({ number }) => String(number) },
          {
            head: 'WHAT',
            of: ({ reminder, to, handler }) => printable(to ? `${handler} to ${to}` : `reminder ${reminder}`),
          },
          { head: 'ERROR', of: ({ why }) => printable(why) },
        ],
        all,
      );
      printSaid(terminal, args, [{ messages: all }, all.length > 0 ? lines : ['Nothing is kept as failed.']]);
    }),
};

export const repeat: Action = {
  words: 'KIND/KEY NUMBER|all',
  says: 'runs a failed reminder or message again; what it had saved counts twice',
  flags: ofNodes,
  async run(args, terminal) {
    const { actor, number } = chosenBy(args.words);
    await using cluster = await clusterOf(args);
    const count = await resolveFailed(cluster, actor, { do: 'repeat', number });
    if (count === 0) throw badUsage(`Actor ${actor} has no such failure. Run: muster actors failed ${actor}`);
    terminal.out(`${many(count, 'reminder or message', 'reminders or messages')} will run again.\n`);
    return 0;
  },
};

/** Without a number: all failures of the actor. */
function chosenBy([actor = '', word = '']: readonly string[]): { actor: string; number: number | undefined } {
  if (actor.indexOf('/') < 1) throw badUsage('Name the actor that has set or sent it, as in account/ada.');
  if (word !== 'all' && !/^\d+$/.test(word)) throw badUsage(`Name a number, or all; got ${word}.`);
  return { actor, number: word === 'all' ? undefined : Number(word) };
}

/** Repeats or discards failed messages. Resolves with the number of failures that the command applied to. */
async function resolveFailed(cluster: Cluster, actor: string, order: FailedMessageCommand): Promise<number> {
  const { kind, key } = partsOf(actor);
  const answer = await cluster.actor(kind, key).call('$wake', { failed: order });
  const { reason, resolved = 0 } = answer as { readonly reason: string; readonly resolved?: number };
  if (reason === 'later') throw new ClusterError('unavailable', `Actor ${actor} is starting or ending. Try again.`);
  return resolved;
}

export const discard: Action = {
  words: 'KIND/KEY NUMBER|all',
  says: 'drops a failed reminder or message, or by its number one that cannot be delivered; show prints that',
  flags: ofNodes,
  async run(args, terminal) {
    const { actor, number: done } = chosenBy(args.words);
    const { entriesOf, explain } = await import('@muster/actor/archive');
    await using cluster = await clusterOf(args);
    const count = await resolveFailed(cluster, actor, { do: 'discard', number: done });
    if (count > 0 || done === undefined) {
      terminal.out(`Discarded ${many(count, 'failed reminder or message', 'failed reminders or messages')}.\n`);
      return 0;
    }
    const { kind, key } = partsOf(actor);
    const sender = cluster.actor(kind, key);
    const waiting = async (): Promise<{ number: number; from: string; to: string }[]> => {
      const lines = explain(await entriesOf((after) => sender.call('$read', { after }) as never));
      return [...lines].flatMap(({ is, value }) => (is === 'waiting message' ? (value as never) : []));
    };
    const all = await waiting();
    const { from, to = '' } = all.find(({ number }) => number === done) ?? {};
    // A receipt counts for all earlier messages too.
    if (all.find((one) => one.to === to)?.number !== done)
      throw badUsage(
        `Name the first message that waits for its receiver; got ${done}. Run: muster actors show ${actor}`,
      );
    await sender.call('$wake', { receipt: { from, to, done } });
    if ((await waiting()).some(({ number }) => number === done))
      throw new ClusterError('unavailable', `Actor ${actor} is starting or ending, or lacks "sends: true". Try again.`);
    terminal.out(`Discarded the message to ${printable(to)}. A delivery that has begun may still take effect.\n`);
    return 0;
  },
};

export const exportLogs: Action = {
  words: 'FILE [KIND|KIND/KEY]...',
  says: 'writes logs to a backup, also while their actors run; with --nodes, name the kinds',
  flags: ofSources,
  async run(args, terminal) {
    const [path = '', ...chosen] = args.words;
    return withSource(args, async (source) => {
      // A cluster refuses a kind that it does not know. A store cannot tell it from one without actors.
      const logs = nonEmpty(logsOf(source, chosen, terminal), chosen, args.logs !== undefined);
      terminal.out(`Wrote the logs of ${many(await writeBackup(path, logs), 'actor')} to ${path}.\n`);
    });
  },
};

async function* logsOf(source: Source, chosen: readonly string[], terminal: Terminal): AsyncGenerator<ActorLog> {
  for (const actor of chosen.length > 0 ? [] : ((await source.snapshots?.()) ?? [])) {
    throwIfEnded(terminal);
    using entries = await read(source, actor);
    if (entries.length > 0) yield { actor, entries };
  }
  const done = new Set<string>();
  // A listed actor without a log was deleted, or its log was lost. A second list fails in that case.
  for (let lists = 1, made = 0; made < lists; made += 1)
    for await (const actor of namesOf(source, chosen, terminal)) {
      if (done.has(actor)) continue;
      using entries = await (chosen.includes(actor) ? existing : read)(source, actor);
      if (entries.length === 0) lists = 2;
      else {
        done.add(actor);
        yield { actor, entries };
      }
    }
}

/**
 * Passes the logs on, and throws if there are none: an empty backup must not replace a good one. @throws ClusterError
 * `unavailable`
 */
async function* nonEmpty(
  logs: AsyncIterable<ActorLog>,
  chosen: readonly string[],
  needsEach: boolean,
): AsyncGenerator<ActorLog> {
  const found = new Set<string>();
  for await (const log of logs) {
    found.add(partsOf(log.actor).kind);
    yield log;
  }
  const missing = chosen.filter((word) => !word.includes('/') && !found.has(word));
  if (found.size > 0 && (missing.length === 0 || !needsEach)) return;
  const what =
    missing.length > 0 ? `There is no actor of the kind ${printable(missing.join(', '))}` : 'The store has no actor';
  throw new ClusterError(
    'unavailable',
    `${what}, so no file was written. Check the names, and whether the store has lost its data.`,
  );
}

export const importLogs: Action = {
  words: 'FILE [KIND|KIND/KEY]...',
  says: 'writes the logs of a backup into the store of --logs, whose nodes are stopped',
  flags: ['logs'],
  async run(args, terminal) {
    const [path = '', ...chosen] = args.words;
    const isChosen = (actor: string): boolean =>
      chosen.length === 0 || chosen.includes(actor) || chosen.includes(partsOf(actor).kind);
    const missing = new Set(chosen);
    const hash = createHash('sha256');
    for await (const { actor, entries } of readBackup(path)) {
      for (const name of [actor, partsOf(actor).kind]) missing.delete(name);
      hash.update(actor);
      for (const entry of entries) hash.update(entry);
    }
    if (missing.size > 0) throw badUsage(`${path} has no ${[...missing].join(', ')}.`);
    return withStore(args, 'write', async (stored) => {
      const same = new Set<string>();
      for await (const log of readBackup(path))
        if (isChosen(log.actor) && (await isAlreadyStored(stored, log))) same.add(log.actor);
      let count = 0;
      await stored.importing(hash.digest('hex'), async () => {
        for await (const { actor, entries } of readBackup(path)) {
          if (!isChosen(actor) || same.has(actor)) continue;
          throwIfEnded(terminal);
          await stored.write(actor, entries);
          count += 1;
        }
      });
      terminal.out(
        `Imported the logs of ${many(count, 'actor')}${same.size > 0 ? `; ${same.size} were there` : ''}.\n`,
      );
    });
  },
};

/**
 * Whether the store already has exactly this log. An import never replaces a state. @throws ClusterError `unavailable`
 * if it has another one
 */
async function isAlreadyStored(stored: StoredActors, { actor, entries }: ActorLog): Promise<boolean> {
  using there = await read(stored, actor);
  if (there.length === 0) return false;
  if (digestOf(there) === digestOf(entries)) return true;
  const text = `The store has another log of actor ${printable(actor)}. Nothing was imported. Delete that actor, name only the others, or use an empty store.`;
  throw new ClusterError('unavailable', text);
}

function digestOf(entries: Iterable<Uint8Array>): string {
  const hash = createHash('sha256');
  for (const entry of entries) hash.update(`${entry.length} `).update(entry);
  return hash.digest('hex');
}

async function read(source: Source, actor: string): Promise<Spool> {
  const entries = new Spool();
  await source.copy(actor, entries);
  return entries;
}

async function existing(source: Source, actor: string): Promise<Spool> {
  const entries = await read(source, actor);
  if (entries.length > 0) return entries;
  throw new ClusterError('unavailable', `Actor ${printable(actor)} has recorded nothing, or was deleted.`);
}

/** Yields the name of each selected actor once. `words`: kinds and actors; without any, all actors. */
async function* namesOf(source: Source, words: readonly string[], terminal: Terminal): AsyncGenerator<string> {
  for (const word of words.length > 0 ? new Set(words) : [undefined]) {
    const isActor = word?.includes('/') === true;
    if (isActor && words.includes(partsOf(word).kind)) continue;
    for await (const actor of isActor ? [word] : source.names(word)) {
      throwIfEnded(terminal);
      yield actor;
    }
  }
}

function throwIfEnded({ end }: Terminal): void {
  if (end.aborted) throw new ClusterError('cancelled', 'It was stopped before its end.');
}

function partsOf(actor: string): { readonly kind: string; readonly key: string } {
  const at = actor.indexOf('/');
  return { kind: actor.slice(0, at), key: actor.slice(at + 1) };
}

async function withSource(args: Arguments, work: (source: Source) => Promise<void>): Promise<0> {
  if ((args.logs === undefined) === (locatedAtAnyCopy(args).nodes === undefined))
    throw badUsage('Name either a running cluster with --nodes, or a log store with --logs.');
  if (args.logs !== undefined) return withStore(args, 'read', work);
  const { copyEntries } = await import('@muster/actor/archive');
  await using cluster = await clusterOf(args);
  await work({
    async *names(kind) {
      if (kind === undefined) throw badUsage('With --nodes, name the kinds of actors.');
      for await (const key of cluster.actorKeys(kind)) yield `${kind}/${key}`;
    },
    copy(actor, to) {
      const { kind, key } = partsOf(actor);
      const handle = cluster.actor(kind, key);
      return copyEntries((after) => handle.call('$read', { after }) as never, to);
    },
  });
  return 0;
}

async function withStore(
  args: Arguments,
  use: 'read' | 'write',
  work: (stored: StoredActors) => Promise<void>,
): Promise<0> {
  const word = needed(args, 'logs');
  const { StoredActors } = await import('@muster/actor/archive');
  try {
    const store = await openStore(word, use === 'read');
    try {
      const stored = new StoredActors(store);
      const target = await stored.movedTo();
      if (target !== undefined)
        throw badUsage(`The logs of ${shownStore(word)} were moved to ${target}, and are outdated.`);
      if (use === 'read') await stored.expectFinished();
      await work(stored);
      return 0;
    } finally {
      await store.close();
    }
  } catch (cause) {
    throw cause instanceof LogError ? new ClusterError('unavailable', cause.message, { cause }) : cause;
  }
}
