// `muster runs`: lists workflows, and watches, pauses, resumes, cancels and removes them, or prints their logs.

import { ClusterError, systemClock, within, type Clock } from '@muster/base';
import { badUsage, group, option, toggle, type Given } from '@muster/base/cli';
import { table } from '@muster/base/text';
import type { Level, Run, RunLine } from '@muster/workflow';
import type { Cluster } from 'muster';
import { existsSync } from 'node:fs';
import { command, printSaid, type Command, type Terminal } from '../command.ts';
import { located, locatedAtAnyCopy } from '../whereabouts.ts';
import { inScratch } from 'muster/internal';
import { nodeFlags, placeOptions, withNodes, withPlaces, wordsOf } from './nodes.ts';
import { remove } from './remove.ts';
import { entryOf, resumeFlags, run as runCommand } from './run.ts';
import { LiveRegion, lineOf, statusOf, timeText, treeLines } from './tree.ts';
import { Subcommands, type Subcommand } from '../subcommands.ts';

const flags = {
  follow: toggle('log and errors go on, until no process executes the run'),
  'older-than': option('AGE', 'for remove: all runs that nobody has executed for so long: 30d, 12h, 5m'),
  json: toggle('prints the list as one JSON document'),
  ...group('For resume', resumeFlags),
  ...nodeFlags,
};

type Arguments = Given<typeof flags>;

/** The context of a subcommand, beside its run. */
interface Asked {
  readonly words: readonly string[];
  readonly args: Arguments;
  readonly terminal: Terminal;
  /** The position of the last line that was printed. A subcommand starts again if its node ends. */
  printed: number;
}

interface Action extends Subcommand {
  /** Resolves with the exit code. Absent: the subcommand needs more than one connected run, so the command does its work. */
  readonly run?: (run: Run, asked: Asked) => Promise<number>;
}

const subcommands = new Subcommands<Action>('muster runs', {
  '': { says: 'lists all runs' },
  start: { words: 'FILE', says: 'is the same as muster run FILE' },
  watch: { words: 'NAME', says: 'shows its checkpoints, until it ends or Ctrl-C', run: watch },
  pause: {
    words: 'NAME',
    says: 'lets running steps complete, and starts no more',
    run: (run) => run.pause().then(() => 0),
  },
  cancel: {
    words: 'NAME',
    says: 'kills running steps, and discards their changes',
    run: (run) => run.cancel().then(() => 0),
  },
  resume: { words: 'NAME', says: 'continues it, as muster run has started it' },
  log: { words: 'NAME', says: 'prints what its checkpoints wrote', run: (run, asked) => print(run, undefined, asked) },
  errors: { words: 'NAME', says: 'says what failed, and what to do', run: (run, asked) => print(run, 'error', asked) },
  remove: { words: '[NAME]', says: 'removes its document, its log and its snapshots; nothing is undone' },
  level: {
    words: 'NAME LEVEL [CHECKPOINT]',
    says: 'sets which lines are kept from now on: debug, info, warn or error',
    async run(run, { words: [level = '', checkpoint] }) {
      const { levels } = await import('@muster/workflow');
      if (!isLevel(level, levels))
        throw badUsage(`The level must be one of ${levels.join(', ')}; got ${JSON.stringify(level)}.`);
      await run.level(level, checkpoint);
      return 0;
    },
  },
});

/** Lines that are read at a time. */
const count = 5_000;

async function print(run: Run, level: Level | undefined, asked: Asked): Promise<number> {
  const { args, terminal } = asked;
  const say = (lines: readonly RunLine[]): void => {
    terminal.out(lines.map((line) => `${lineOf(line)}\n`).join(''));
    asked.printed = lines.at(-1)?.position ?? asked.printed;
  };
  if (level !== undefined && asked.printed === 0) {
    // Errors may be among the lines that were dropped.
    const [first] = await run.log({ count: 1 });
    if (first !== undefined && first.checkpoint === '' && first.level === 'warn' && first.position > 1) say([first]);
  }
  for (let lines; !terminal.end.aborted && (lines = await run.log({ level, count, after: asked.printed })).length > 0;)
    say(lines);
  try {
    if (args.follow) for await (const line of run.tail({ level, after: asked.printed }, terminal.end)) say([line]);
  } catch (error) {
    if (!terminal.end.aborted) throw error;
  }
  // On this machine, no other owner can have the run.
  const mayGoOn = args.follow && args.nodes !== undefined && !terminal.end.aborted;
  return mayGoOn ? endOfFollowing(run, terminal) : 0;
}

/** Resolves with the exit code. An owner that the executing process has not found cannot tell whether more lines will come. */
export async function endOfFollowing(run: Pick<Run, 'overview'>, terminal: Pick<Terminal, 'err'>): Promise<number> {
  if (statusOf(await run.overview()) !== 'interrupted') return 0;
  terminal.err(
    'muster: The run has not ended: it is interrupted, or goes on at a node that this command cannot reach. Check that --nodes has all of them.\n',
  );
  return 1;
}

function isLevel(text: string, levels: readonly string[]): text is Level {
  return levels.includes(text);
}

const ownSubcommands = command({
  says: 'lists runs, and watches, pauses, resumes and cancels them',
  about: 'lists runs, and watches, pauses, resumes and cancels them. muster run starts one.',
  forms: subcommands.forms,
  flags,
  takesPositionals: true,
  async run(given, terminal) {
    // Runs that `muster run` has made in this folder come before those of `muster dev`.
    const args = withPlaces(existsSync(inScratch('.muster/node')) ? located(given, null) : locatedAtAnyCopy(given));
    const known = subcommands.find(args.words, args.named).run;
    const [subcommand = '', name = '', ...words] = args.words;
    const look = <T>(work: (cluster: Cluster) => Promise<T>): Promise<T> =>
      withNodes(args, undefined, terminal, (cluster) => unlessEnded(work(cluster), terminal.end));
    if (subcommand === '') return look((cluster) => list(cluster, args, terminal));
    if (subcommand === 'remove') return remove(args, args['older-than'], terminal);
    if (subcommand === 'start') throw badUsage('Write start before its options, as in muster runs start FILE --yes.');
    const { listRuns, Run } = await import('@muster/workflow');
    const asked: Asked = { words, args, terminal, printed: 0 };
    if (known !== undefined)
      return look((cluster) => {
        if (args.nodes !== undefined) tellOfOutages(cluster, terminal);
        return known(new Run(cluster, { run: name }), asked);
      });
    const entry = await look(async (cluster) => {
      const found = await entryOf(cluster, name);
      if (found !== undefined) return found;
      const names = (await listRuns(cluster)).map((run) => run.name).filter((each) => each !== name);
      throw badUsage(`There is no run "${name}"; there are ${names.join(', ') || 'none'}.`);
    });
    if (entry.command === undefined)
      throw badUsage(`"${name}" was not started by muster run; execute it where it is defined.`);
    // Of two equal options the last one counts, and the run is where it was found now.
    const more = [...wordsOf(args, ['changed', ...placeOptions]), ...(args.yes ? ['--yes'] : [])];
    const pause = entry.pauseBefore === undefined ? [] : [`--pause-before=${entry.pauseBefore}`];
    return runCommand.run([...withoutRepetition(entry.command), ...more, ...pause], terminal);
  },
});

/** Removes `--changed again`, which applied to the changes at that time, not to later ones. */
function withoutRepetition(words: readonly string[]): readonly string[] {
  const at = words.findIndex((word, index) => word === '--changed' && words[index + 1] === 'again');
  return at === -1 ? words : words.toSpliced(at, 2);
}

/** `muster runs`: lists, watches, pauses, resumes and cancels workflows. `start` has the flags of `muster run`. */
export const runs: Command = {
  ...ownSubcommands,
  run: (argv, terminal) =>
    argv[0] === 'start' ? runCommand.run(argv.slice(1), terminal) : ownSubcommands.run(argv, terminal),
};

/** Milliseconds for which a command that is to end still waits for its answer. */
const lastMs = 2_000;

/**
 * Waits for `work`, but only `lastMs` after `end`: the owner of a run may not answer for a long time. @throws
 * ClusterError `cancelled`
 */
export async function unlessEnded<T>(work: Promise<T>, end: AbortSignal, clock: Clock = systemClock): Promise<T> {
  const text = 'The command was ended before the owner of the run answered. Check its node, and the store of its log.';
  const giveUp = (): never => {
    throw new ClusterError('cancelled', text);
  };
  return await within(work, { signal: end }, () => within(work, { ms: lastMs, clock }, giveUp));
}

/** Prints one message each time that all nodes become unreachable, since the subcommand then waits for them. */
export function tellOfOutages(cluster: Pick<Cluster, 'on' | 'nodes'>, terminal: Pick<Terminal, 'err'>): void {
  let isTold = false;
  cluster.on('node', ({ state }) => {
    if (state === 'up') isTold = false;
    // A cluster that closes tells of its nodes too, and cannot list them any more.
    if (isTold || state !== 'dialling' || !cluster.nodes().every((node) => node.state === 'dialling')) return;
    isTold = true;
    terminal.err('muster: No node can be reached; waiting for one to come back.\n');
  });
}

async function list(cluster: Cluster, args: Arguments, terminal: Terminal): Promise<number> {
  const { listRuns, Run } = await import('@muster/workflow');
  const found = await Promise.all(
    (await listRuns(cluster)).map(async (entry) => {
      // The list does not hear of a process that has died.
      const status =
        entry.status === 'running' ? statusOf(await new Run(cluster, { run: entry.name }).overview()) : entry.status;
      return { ...entry, status };
    }),
  );
  const columns = [
    { head: 'RUN', of: (run: (typeof found)[number]) => run.name },
    { head: 'STATUS', of: (run: (typeof found)[number]) => run.status },
    { head: 'SINCE', of: (run: (typeof found)[number]) => timeText(run.time) },
    { head: 'BY', of: (run: (typeof found)[number]) => run.by },
  ];
  printSaid(terminal, args, [found, table(columns, found)]);
  return 0;
}

async function watch(run: Run, { terminal }: Asked): Promise<number> {
  const region = new LiveRegion((text) => terminal.out(text));
  try {
    for await (const overview of run.follow(terminal.end)) {
      if (overview.status === 'unknown' && !overview.isHeld)
        throw badUsage(`There is no run "${run.run}"; muster runs lists all.`);
      const lines = treeLines(overview);
      if (terminal.isScreen) region.draw(lines);
      else terminal.out(`${lines.join('\n')}\n\n`);
      if (!overview.isHeld) break;
    }
  } catch (error) {
    if (!terminal.end.aborted) throw error;
  }
  return 0;
}
