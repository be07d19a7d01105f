/** `muster runs remove`: one run by its name, or all old ones. */
import { MusterError, wallClock } from '@muster/base';
import { badUsage } from '@muster/base/cli';
import { printable } from '@muster/base/text';
import type { ListedRun } from '@muster/workflow';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { timeSpan, type Terminal } from '../command.ts';
import type { Checkpoints, NodeFlags } from './nodes.ts';
import { withNodes } from './nodes.ts';
import { commandOf, entryOf, secretsOf, waitingOn } from './run.ts';

type Entry = Pick<ListedRun, 'name' | 'command'>;

/** Resolves with the exit code. */
export async function remove(args: NodeFlags, age: string | undefined, terminal: Terminal): Promise<number> {
  const [, name] = args.words;
  if ((name === undefined) === (age === undefined))
    throw badUsage('Name one run or an age, as in muster runs remove release, or muster runs remove --older-than 30d.');
  const before = age === undefined ? Infinity : wallClock() - timeSpan(age, 'older-than');
  const { EngineError, listRuns, Run } = await import('@muster/workflow');
  const listed = await withNodes(args, undefined, terminal, listRuns);
  const chosen =
    name === undefined
      ? listed.filter(({ time }) => time <= before)
      : [listed.find((run) => run.name === name) ?? { name }];
  let code = 0;
  const complain = (names: string, error: unknown): void => {
    if (name !== undefined || !(error instanceof MusterError)) throw error;
    terminal.err(`muster runs: ${printable(`${names}: not removed. ${error.message}`)}\n`);
    code = 1;
  };
  const isHere = args.nodes === undefined;
  for (const { jobs, entries } of byModule(chosen, isHere)) {
    if (terminal.end.aborted) return 1;
    await withNodes(args, jobs, terminal, async (cluster) => {
      for (const entry of entries) {
        if (terminal.end.aborted) return void (code = 1);
        try {
          // It may have been executed while others were removed, or while the list was away.
          const last = await entryOf(cluster, entry.name);
          if (last !== undefined && last.time > before) continue;
          const run = new Run(cluster, { run: entry.name, secrets: secretsOf(commandOf(last), false) });
          await run.remove(waitingOn(terminal, entry.name));
          terminal.out(`${entry.name}: removed\n`);
        } catch (error) {
          const refusal = error instanceof EngineError ? error.code : undefined;
          const gone = isHere && refusal === 'bad_options' ? goneOf(entry) : undefined;
          const why = `${gone} is gone, and the run needs it to discard its snapshots; put it back.`;
          if (name !== undefined || refusal !== 'busy')
            complain(entry.name, gone === undefined ? error : badUsage(why));
        }
      }
    }).catch((error: unknown) => complain(entries.map((entry) => entry.name).join(', '), error));
  }
  return code;
}

/** A node on this machine needs the module of a run, whose checkpoints discard its snapshots. */
function byModule(chosen: readonly Entry[], isHere: boolean): { jobs: Checkpoints | undefined; entries: Entry[] }[] {
  const groups = new Map<string, { jobs: Checkpoints | undefined; entries: Entry[] }>();
  for (const entry of chosen) {
    const jobs = isHere && goneOf(entry) === undefined ? checkpointsOf(entry) : undefined;
    const key = JSON.stringify(jobs ?? '');
    const group = groups.get(key) ?? { jobs, entries: [] };
    group.entries.push(entry);
    groups.set(key, group);
  }
  return [...groups.values()];
}

function checkpointsOf(entry: Entry): Checkpoints | undefined {
  const command = commandOf(entry);
  const [module] = command.words;
  return module === undefined ? undefined : { module, directory: resolve(command.directory ?? '.') };
}

/** The module or the directory of a run, if it is not there any more. */
function goneOf(entry: Entry): string | undefined {
  const jobs = checkpointsOf(entry);
  return jobs && [jobs.module, jobs.directory].find((path) => !existsSync(path));
}
