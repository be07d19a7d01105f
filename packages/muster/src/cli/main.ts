import { ClusterError } from '@muster/base';
import { actors } from './actors/actors.ts';
import { batches } from './batches/batches.ts';
import { certs } from './certs/command.ts';
import { call } from './call.ts';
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
import { topics } from './topics.ts';
import { watch } from './watch.ts';

/** All commands, in the order in which the help lists them. */
export const commands: Readonly<Record<string, Command>> = {
  ps,
  nodes,
  sessions,
  errors,
  config,
  watch,
  dashboard,
  kill,
  drain,
  reload,
  'log-level': logLevel,
  dev,
  call,
  run,
  runs,
  batches,
  queue,
  actors,
  topics,
  shards,
  key,
  certs,
};

export const usage: string = `muster: shows what a running cluster does, and stops it.

  muster COMMAND [options]

${Object.entries(commands)
  .map(([name, { says }]) => `  ${name.padEnd(12)} ${says}`)
  .join('\n')}

  muster COMMAND --help shows the options of a command; muster --version.

Exit codes: 0 done; 1 something could not be reached or done; 2 wrong options.`;

/** Runs a command line; resolves with the exit code. */
export async function main(argv: readonly string[], terminal: Terminal, version: () => string): Promise<number> {
  const [name = '', ...rest] = argv;
  if (name === '--help') return say(terminal, usage);
  if (name === '--version') return say(terminal, version());
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command === undefined) {
    const what = name === '' ? 'A command is missing' : `Unknown command ${JSON.stringify(name)}`;
    terminal.err(`muster: ${what}. Commands: ${Object.keys(commands).join(', ')} (see --help).\n`);
    return 2;
  }
  if (rest.includes('--help')) return say(terminal, command.usage);
  try {
    return await command.run(rest, terminal);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    terminal.err(`muster ${name}: ${error.text}\n`);
    return error.code === 'bad_options' ? 2 : 1;
  }
}

function say(terminal: Terminal, text: string): 0 {
  terminal.out(`${text}\n`);
  return 0;
}
