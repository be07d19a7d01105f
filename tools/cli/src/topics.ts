// `muster topics`: shows the topics of event streams, removes groups, resends dead letters and moves topics of earlier
// releases. It connects to the broker, not to nodes.

import { ClusterError, isObject, messageOf } from '@muster/base';
import { badUsage, group, needed, option, whole, type Given } from '@muster/base/cli';
import { many, printable, table } from '@muster/base/text';
import type { Resent, TopicReport, Topics } from '@muster/stream/topics';
import { pathToFileURL } from 'node:url';
import { importModule } from '@muster/worker';
import { openStores, StoreError } from '@muster/store';
import { command, jsonFlag, printSaid, type Terminal } from './command.ts';
import { Subcommands, type Subcommand } from './subcommands.ts';

const flags = {
  ...group('Broker (one of the first three)', {
    redis: option('URL', 'a Redis server, e.g. redis://127.0.0.1:6379'),
    nats: option('A,B', 'NATS servers, e.g. nats://127.0.0.1:4222'),
    events: option(
      'FILE',
      'a module whose default export is what redisStreams() or jetStream() returns; for logins, TLS, Sentinel, clusters',
    ),
    prefix: option('TEXT', 'with --redis or --nats: the option "prefix" of the broker'),
  }),
  ...group('For resend', {
    group: option('NAME', 'only the dead letters of this group'),
    limit: option('N', 'sends at most N events', whole(1, 2 ** 31 - 1)),
    stores: option('FILE', 'a module that calls registerStore() for large values, such as your jobs module'),
  }),
  ...jsonFlag,
};

type Arguments = Given<typeof flags>;

interface Action extends Subcommand {
  /** `args.words`: those behind the subcommand. */
  run(events: Topics, args: Arguments, terminal: Terminal): Promise<number>;
}

const subcommands = new Subcommands<Action>('muster topics', {
  list: { says: 'shows all topics; the word list may be left out', flags: ['json'], run: list },
  'remove-group': {
    words: 'TOPIC GROUP',
    says: 'forgets a group and the events that only it waits for; stop its consumers first',
    run: removeGroup,
  },
  resend: {
    words: 'TOPIC',
    says: 'sends the dead letters of TOPIC to TOPIC again, with their ids; every group gets them',
    flags: ['group', 'limit', 'stores'],
    run: resend,
  },
  move: {
    words: 'TOPIC',
    says: 'changes the retention of a NATS topic from "interest" to "limits"; stop its producers and consumers first',
    run: move,
  },
});

const brokers = ['redis', 'nats', 'events'] as const;

/** `muster topics`: shows and repairs the topics of streams and their groups. */
export const topics = command({
  says: 'shows the topics of streams, removes a group, sends dead letters again',
  about: 'shows the topics of streams, with their groups and how far these are behind, and repairs them.',
  forms: subcommands.forms,
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    const [name = 'list', ...words] = args.words;
    const action = subcommands.find([name, ...words], args.named);
    const events = await open(args, terminal);
    try {
      return await action.run(events, { ...args, words }, terminal);
    } finally {
      await events.close();
    }
  },
});

async function open(args: Arguments, terminal: Terminal): Promise<Topics> {
  const [kind, ...more] = brokers.filter((one) => args[one] !== undefined);
  if (kind === undefined || more.length > 0) throw badUsage('Give one of --redis, --nats and --events (see --help).');
  const [place, prefix] = [needed(args, kind), args.prefix];
  const report = (text: string): void => terminal.err(`muster topics: ${text}\n`);
  const { jetStreamTopics, redisTopics } = await import('@muster/stream/topics');
  // The commands only move events within the server, so they put none at a new risk.
  if (kind === 'redis') return redisTopics({ url: place, prefix, report, trustServer: true });
  if (kind === 'nats') return jetStreamTopics({ servers: place.split(','), prefix, report });
  if (prefix !== undefined) throw badUsage('--prefix cannot be combined with --events: set it in that module.');
  const events = await load(place);
  if (isObject(events) && 'describe' in events) return events as Topics;
  await (events as Partial<Topics> | undefined)?.close?.();
  throw badUsage(`The default export of ${place} must be what redisStreams() or jetStream() returns.`);
}

/** The default export of a module. */
async function load(path: string): Promise<unknown> {
  try {
    return await ((await importModule(pathToFileURL(path).href)) as { readonly default?: unknown }).default;
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    throw badUsage(`${path} cannot be loaded: ${messageOf(error)}`);
  }
}

async function list(events: Topics, args: Arguments, terminal: Terminal): Promise<number> {
  const all = (await events.list())
    .map((report) => ({ ...report, groups: report.groups.toSorted((a, b) => (a.group < b.group ? -1 : 1)) }))
    .sort((a, b) => (a.topic < b.topic ? -1 : 1));
  printSaid(terminal, args, [{ topics: all }, linesOf(all)]);
  return 0;
}

function linesOf(all: readonly TopicReport[]): string[] {
  if (all.length === 0) return ['There are no topics with this prefix.'];
  const rows = all.flatMap((report) =>
    (report.groups.length > 0 ? report.groups : [{ group: '-', behind: '-' }]).map((group) => ({
      ...report,
      ...group,
    })),
  );
  const lines = table<(typeof rows)[number]>(
    [
      { head: 'TOPIC', of: (row) => row.topic },
      { head: 'STORED', of: (row) => row.events, right: true },
      { head: 'PRODUCERS', of: (row) => row.producers, right: true },
      { head: 'GROUP', of: (row) => row.group },
      { head: 'BEHIND', of: (row) => row.behind, right: true },
    ],
    rows,
  );
  const old = all.filter(({ needsMove }) => needsMove);
  return [...lines, ...old.map(({ topic }) => `"${printable(topic)}" needs "muster topics move" (see --help).`)];
}

async function removeGroup(
  events: Topics,
  { words: [topic = '', group = ''] }: Arguments,
  terminal: Terminal,
): Promise<number> {
  const { groups } = await known(events, topic);
  const outcome = await events.removeGroup(topic, group);
  const others = groups.map((one) => printable(one.group)).join(', ') || 'none';
  if (outcome === 'unknown') throw badUsage(`The topic "${topic}" has no group "${group}"; its groups: ${others}.`);
  if (outcome === 'in use')
    throw new ClusterError(
      'unavailable',
      `The group "${group}" has a consumer: stop it first. One that was killed counts for up to 30 s.`,
    );
  terminal.out(`Removed the group "${group}" of "${topic}".\n`);
  return 0;
}

async function resend(events: Topics, args: Arguments, terminal: Terminal): Promise<number> {
  const [topic = ''] = args.words;
  const stream = await import('@muster/stream/topics');
  const options = { group: args.group, limit: args.limit, signal: terminal.end };
  await known(events, topic);
  const tally: Resent = { sent: 0, stayed: new Map() };
  try {
    if (args.stores !== undefined) await load(args.stores);
    await stream.resend(events, topic, tally, options);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    const hint = error.code === 'closed' ? ' Name a module that does so with --stores.' : '';
    throw new ClusterError('unavailable', `${error.message}${hint}`, { cause: error });
  } finally {
    terminal.out(`Sent ${many(tally.sent, 'dead letter')} to "${topic}" again.\n`);
    for (const [reason, count] of tally.stayed)
      terminal.err(`muster topics: ${count} not sent: ${printable(reason)}.\n`);
    await Promise.allSettled((await openStores()).map((store) => store.close()));
  }
  return tally.stayed.size > 0 || terminal.end.aborted ? 1 : 0;
}

async function move(events: Topics, { words: [topic = ''] }: Arguments, terminal: Terminal): Promise<number> {
  const moved = await events.move?.(topic, terminal.end);
  if (moved === undefined) await known(events, topic);
  terminal.out(
    moved === undefined ? `"${topic}" needs no move.\n` : `Moved "${topic}" with ${many(moved, 'event')}.\n`,
  );
  return 0;
}

async function known(events: Topics, topic: string): Promise<TopicReport> {
  const report = await events.describe(topic);
  if (report) return report;
  throw badUsage(`There is no topic "${topic}" with this prefix; "muster topics" lists those that exist.`);
}
