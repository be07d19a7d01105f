import { helpText, toggle, type Help } from '@muster/base/cli';
import { ClusterError } from '@muster/base';
import { actors } from './actors/actors.ts';
import { batches } from './batches/batches.ts';
import { certs } from './certs/command.ts';
import { call } from './call.ts';
import { chaos } from './chaos.ts';
import type { Command, Terminal } from './command.ts';
import { dev } from './dev/dev.ts';
import { dashboard } from './dashboard.ts';
import { drain } from './drain.ts';
import { errors } from './errors.ts';
import { key } from './key.ts';
import { kill } from './kill.ts';
import { config, nodes, sessions } from './lists.ts';
import { logLevel } from './log-level.ts';
import { ps } from './ps.ts';
import { queue } from './queue/queue.ts';
import { run } from './runs/run.ts';
import { runs } from './runs/runs.ts';
import { reload } from './reload.ts';
import { shards } from './shards.ts';
import { sql } from './sql.ts';
import { topics } from './topics.ts';
import { watch } from './watch.ts';

// Lists the commands of `muster`, and runs one command line. It passes through these files:
//
//   main            finds the command, prints its help, and turns its error into an exit code
//   command.ts      reads the line with the command's table of flags. To add a flag, add a row to `flags` in the command's file
//   subcommands.ts        finds the subcommand of a command that has several, and checks its arguments. A flag for only some verbs also goes into their `flags`
//   looking.ts      has the flags that commands share to reach nodes, and connects with them
//   whereabouts.ts  finds the nodes and the secret that the line leaves out
//
// Every other file or folder is named after its command, except `lists.ts` (nodes, sessions, config), `views.ts` (their
// tables), `row-formats.ts` (sql), `rolling-reload.ts` (reload) and `local-clusters.ts` (finds local clusters).

const groups: Readonly<Record<string, Readonly<Record<string, Command>>>> = {
  'Look into a cluster': { ps, nodes, sessions, errors, config, watch, dashboard },
  'Operate it': { kill, drain, reload, 'log-level': logLevel },
  'Run jobs': { dev, call, sql, run, runs, chaos },
  'Look after stored data': { batches, queue, actors, topics },
  'Set up a cluster': { shards, key, certs },
};

/** All commands, in the order in which the help lists them. */
export const commands = Object.fromEntries(Object.values(groups).flatMap((some) => Object.entries(some)));

export function usage(columns?: number): string {
  const rowsOf = (some: typeof commands): Record<string, string> =>
    Object.fromEntries(Object.entries(some).map(([name, { says }]) => [name, says]));
  const help: Help = {
    about: 'muster: inspects and manages a running cluster.',
    forms: { 'muster COMMAND [options]': '', 'muster COMMAND --help': 'shows the options of a command' },
    terms: Object.fromEntries(Object.entries(groups).map(([title, some]) => [title, rowsOf(some)])),
    flags: { version: toggle('prints the version') },
    notes: [
      'muster status is another name for muster nodes.',
      'Exit codes: 0 done; 1 something could not be reached or done; 2 wrong options.',
    ],
  };
  return helpText(help, columns);
}

/** Runs a command line; resolves with the exit code. */
export async function main(argv: readonly string[], terminal: Terminal, version: () => string): Promise<number> {
  const [word = '', ...rest] = argv;
  const name = word === 'status' ? 'nodes' : word;
  if (name === '--help') return say(terminal, usage(terminal.columns));
  if (name === '--version') return say(terminal, version());
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command === undefined) {
    const what = name === '' ? 'A command is missing' : `Unknown command ${JSON.stringify(name)}`;
    terminal.err(`muster: ${what}. Commands: ${Object.keys(commands).join(', ')} (see --help).\n`);
    return 2;
  }
  // The arguments after `--` may be the command line of another program.
  if (rest.find((word) => word === '--help' || word === '--') === '--help')
    return say(terminal, command.help(name, terminal.columns));
  try {
    return await command.run(rest, terminal);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    terminal.err(`muster ${word}: ${error.text}\n`);
    return error.code === 'bad_options' ? 2 : 1;
  }
}

function say(terminal: Terminal, text: string): 0 {
  terminal.out(`${text}\n`);
  return 0;
}
