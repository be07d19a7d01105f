import { badUsage } from '@muster/base/cli';
import { table } from '@muster/base/text';
import type { Level, Run } from '@muster/engine';
import type { Cluster } from '@muster/coordinator';
import { read } from '../commands/arguments.ts';
import type { Command, Terminal } from '../commands/command.ts';
import { printJson } from '../commands/looking.ts';
import { nodesOptions, nodesUsage, placeOptions, withNodes, withPlaces, wordsOf } from './nodes.ts';
import { run as runCommand } from './run.ts';
import { Drawing, lineOf, statusOf, timeText, treeLines } from './tree.ts';

/** An action on one run. Resolves with the exit code. */
type Verb = (run: Run, words: readonly string[], terminal: Terminal) => Promise<number>;

const verbs: Readonly<Record<string, Verb>> = {
  watch,
  log: async (run, _words, terminal) => {
    let after = 0;
    for (;;) {
      const lines = await run.log({ after });
      for (const line of lines) terminal.out(`${lineOf(line)}\n`);
      if (lines.length === 0) return 0;
      after = lines.at(-1)?.position ?? after;
    }
  },
  errors: async (run, _words, terminal) => {
    for (const line of await run.errors()) terminal.out(`${lineOf(line)}\n`);
    return 0;
  },
  pause: (run) => run.pause().then(() => 0),
  cancel: (run) => run.cancel().then(() => 0),
  level: async (run, [level = '', checkpoint]) => {
    const { levels } = await import('@muster/engine');
    if (!isLevel(level, levels))
      throw badUsage(`The level must be one of ${levels.join(', ')}; got ${JSON.stringify(level)}.`);
    await run.level(level, checkpoint);
    return 0;
  },
};

function isLevel(text: string, levels: readonly string[]): text is Level {
  return levels.includes(text);
}

export const runs: Command = {
  says: 'lists runs, and watches, pauses, resumes and cancels them',
  usage: `muster runs: lists runs, and watches, pauses, resumes and cancels them. muster run starts one.

  muster runs [options]                     all runs
  muster runs start FILE                    the same as muster run FILE
  muster runs watch NAME                    its checkpoints, until it ends or Ctrl-C
  muster runs pause NAME                    lets what runs complete, and starts nothing more
  muster runs cancel NAME                   kills what runs; nothing of it is kept
  muster runs resume NAME                   continues it, as muster run has started it
  muster runs log NAME                      what its checkpoints have written
  muster runs errors NAME                   who failed, where, and what to do
  muster runs level NAME LEVEL [CHECKPOINT] which lines are kept from now on: debug, info, warn or error

  --json               the list as one JSON document
${nodesUsage}`,
  async run(argv, terminal) {
    if (argv[0] === 'start') return runCommand.run(argv.slice(1), terminal);
    const args = withPlaces(read(argv, { ...nodesOptions, json: 'switch' }, 'words'));
    const [verb, name, ...words] = args.words;
    if (verb === undefined)
      return withNodes(args, undefined, terminal, (cluster) => list(cluster, args.is('json'), terminal));
    const known = Object.hasOwn(verbs, verb) ? verbs[verb] : undefined;
    if (known === undefined && verb !== 'resume')
      throw badUsage(
        `Unknown verb ${JSON.stringify(verb)}; there are start, resume, ${Object.keys(verbs).join(', ')}.`,
      );
    if (name === undefined) throw badUsage(`Name the run, as in muster runs ${verb} release.`);
    const { listRuns, Run } = await import('@muster/engine');
    if (known !== undefined)
      return withNodes(args, undefined, terminal, (cluster) => known(new Run(cluster, { run: name }), words, terminal));
    const found = await withNodes(args, undefined, terminal, listRuns);
    const entry = found.find((run) => run.name === name);
    if (entry === undefined)
      throw badUsage(`There is no run "${name}"; there are ${found.map((run) => run.name).join(', ') || 'none'}.`);
    if (entry.command === undefined)
      throw badUsage(`"${name}" was not started by muster run; execute it where it is defined.`);
    // Of two equal options the last one counts, and the run is where it was found now.
    return runCommand.run([...entry.command, ...wordsOf(args, placeOptions)], terminal);
  },
};

async function list(cluster: Cluster, asJson: boolean, terminal: Terminal): Promise<number> {
  const { listRuns, Run } = await import('@muster/engine');
  const found = await Promise.all(
    (await listRuns(cluster)).map(async (entry) => {
      // The list does not hear of a process that has died.
      const status =
        entry.status === 'running' ? statusOf(await new Run(cluster, { run: entry.name }).overview()) : entry.status;
      return { ...entry, status };
    }),
  );
  if (asJson) printJson(terminal, found);
  else {
    const columns = [
      { head: 'RUN', of: (run: (typeof found)[number]) => run.name },
      { head: 'STATUS', of: (run: (typeof found)[number]) => run.status },
      { head: 'SINCE', of: (run: (typeof found)[number]) => timeText(run.time) },
      { head: 'BY', of: (run: (typeof found)[number]) => run.by },
    ];
    terminal.out(`${table(columns, found).join('\n')}\n`);
  }
  return 0;
}

async function watch(run: Run, _words: readonly string[], terminal: Terminal): Promise<number> {
  const drawing = new Drawing((text) => terminal.out(text));
  try {
    for await (const overview of run.follow(terminal.end)) {
      const lines = treeLines(overview);
      if (terminal.isScreen) drawing.draw(lines);
      else terminal.out(`${lines.join('\n')}\n\n`);
      if (!overview.isHeld) break;
    }
  } catch (error) {
    if (!terminal.end.aborted) throw error;
  }
  return 0;
}
