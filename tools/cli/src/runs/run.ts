// `muster run`: executes a workflow that a module defines, or continues it. It loads the definition, connects to nodes
// (`nodes.ts`), and checks that the module and directory match the stored run. Then it amends the run, prints its plan,
// or executes it and shows its progress. The arguments are stored with the run, for `muster runs resume`.

import { messageOf, MusterError, orUndefined } from '@muster/base';
import {
  badUsage,
  badValue,
  choice,
  defined,
  group,
  needed,
  option,
  readFlags,
  toggle,
  type Flag,
  type Given,
} from '@muster/base/cli';
import { printable } from '@muster/base/text';
import type { Cluster } from 'muster';
import type {
  Engine,
  ExecuteOptions,
  ListedRun,
  LogLine,
  Plan,
  RunDefinition,
  RunHandle,
  WaitOptions,
} from '@muster/workflow';
import { existsSync, realpathSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { resolve } from 'node:path';
import { importModule } from '@muster/worker';
import { command, type Terminal } from '../command.ts';
import { located } from '../whereabouts.ts';
import { nodeFlags, placeOptions, withNodes, withPlaces, wordsOf } from './nodes.ts';
import { LiveRegion, lineOf, treeLines } from './tree.ts';

/** The flags that `muster runs resume` passes on. */
export const resumeFlags = {
  changed: option(
    'WHAT',
    'what happens to completed checkpoints that have changed: again, keep or refuse (default: keeps other code, refuses other arguments or order)',
    choice(['again', 'keep', 'refuse']),
  ),
  yes: toggle('does not ask before something is undone; without a terminal, nothing is asked'),
};

const flags = {
  ...group('The run', {
    run: option('NAME', 'the name of the run (default: that of the export that defines it)'),
    define: option('NAME', 'the export that defines the run, if there are several'),
    args: option('JSON', `what the definition gets, such as '{"version":42}'. It is stored and printed`),
    secrets: once('A,B', 'environment variables that checkpoints get as ctx.secrets; only their names are stored'),
    directory: option('DIR', 'where relative paths of module and checkpoints begin (default: here; not on --nodes)'),
  }),
  ...group('Checkpoints', {
    from: once('CHECKPOINT', 'starts here; what was completed from here on is undone'),
    'pause-before': once('CHECKPOINT', 'does not start this checkpoint, nor what waits for it'),
    'back-to': once('CHECKPOINT', 'only undoes this checkpoint and all that was completed later'),
    accept: once('CHECKPOINT', 'only lets this completed checkpoint stay completed, as it is now'),
    'mark-done': once('CHECKPOINT', 'only notes this checkpoint as completed, without running it'),
  }),
  ...resumeFlags,
  plan: toggle('only prints what would run, and why'),
  'dry-run': toggle('runs the checkpoints without keeping their changes'),
  'keep-going': toggle('after a failure, runs what does not wait for the failed checkpoint'),
  'take-over': toggle('takes the run from a process that still has it'),
  ...nodeFlags,
};

type Arguments = Given<typeof flags>;

/** `muster run`: executes a workflow that a module defines, or continues it. */
export const run = command({
  says: 'executes a run that a module defines, or continues it',
  about: 'executes a run that a module defines, or continues it where it was. Ctrl-C cancels it.',
  forms: { 'muster run FILE [options]': '' },
  flags,
  takesPositionals: true,
  async run(given, terminal) {
    const args = withPlaces(located(given, null));
    const [file, ...more] = args.words;
    if (file === undefined || more.length > 0)
      throw badUsage('Name one file, as in muster run release.mjs (see --help).');
    const path = resolve(file);
    const amendment = amendmentOf(args);
    const needsSecrets = amendment === undefined && !args.plan;
    // Mistakes are reported before a node starts.
    const { backTo } = optionsOf(args);
    secretsOf(args, needsSecrets);
    const place = placeOf(args);
    const directory = enter(args.directory ?? '.');
    const { name, definition } = await definitionIn(path, args.define);
    const engines = await import('@muster/workflow');
    return withNodes(args, { module: path, directory }, terminal, async (cluster) => {
      const run = args.run ?? name;
      const before = async (): Promise<Arguments> => commandOf(await entryOf(cluster, run));
      const earlier = (amendment ?? backTo) === undefined ? undefined : await before();
      const last = args.plan || args['dry-run'] ? undefined : (earlier ?? (await before()));
      if (last !== undefined) checkDirectory(args, last, directory);
      const all = earlier === undefined ? args : withEarlier(args, earlier);
      const options = optionsOf(all);
      const command = wordsToContinue(path, directory, all);
      const engine = new engines.Engine(cluster, { run, command, secrets: secretsOf(all, needsSecrets) });
      if (backTo !== undefined && (await engine.overview()).status === 'unknown')
        throw badUsage(`There is no run "${run}" that could go back; muster runs lists all, and --run names one.`);
      await definition.define(engine, jsonOf(all) as never);
      if (amendment !== undefined) {
        await engine[amendment.does](amendment.name, waitingOn(terminal, run));
        terminal.out(`${amendment.name}: ${amendment.does === 'accept' ? 'accepted' : 'marked as done'}\n`);
        return 0;
      }
      if (args.plan) {
        terminal.out(`${String(await engine.plan(options))}\n`);
        return 0;
      }
      if (last !== undefined && args.run === undefined) await checkModule(engine, path, last);
      return execute(engine, options, args, terminal, forShell([engine.run, ...place]));
    });
  },
});

/**
 * A flag that may be given only once. Otherwise the last value would count, although users expect the values to add up.
 */
function once(value: 'CHECKPOINT' | 'A,B', help: string): Flag<string | undefined> {
  const flag = option(value, help);
  const advice = value === 'A,B' ? 'put commas between the names' : 'name one checkpoint in each command';
  const read: typeof flag.read = (texts, name) => {
    if (texts.length > 1) throw badUsage(`--${name} can be given only once; ${advice}.`);
    return flag.read(texts, name);
  };
  return { ...flag, read };
}

/** Tells of a wait for the run, which Ctrl-C ends. */
export function waitingOn(terminal: Terminal, run: string): WaitOptions {
  return { signal: terminal.end, onWait: (message) => terminal.err(`muster: ${run}: ${message}\n`) };
}

/** Finds a run's entry. Its own record takes precedence over the list of runs, which may have been unavailable. */
export async function entryOf(cluster: Cluster, run: string): Promise<ListedRun | undefined> {
  const { listRuns, Run } = await import('@muster/workflow');
  const { listed, status } = await new Run(cluster, { run }).overview();
  // The list may have missed its removal too, and a resume would repeat all of it.
  if (status === 'unknown') return undefined;
  return listed ?? (await listRuns(cluster)).find(({ name }) => name === run);
}

/** Parses the command that is stored with a run. A program may have stored any words, which then count as none. */
export function commandOf({ command = [] }: Pick<ListedRun, 'command'> = {}): Arguments {
  return orUndefined(() => readFlags(command, flags, { takesPositionals: true })) ?? readFlags([], flags);
}

/**
 * Fills in the arguments with which the run was started, for a command that only corrects it. Otherwise `resume` would
 * find all of it changed.
 */
function withEarlier(given: Arguments, earlier: Arguments): Arguments {
  const { args = earlier.args, secrets = earlier.secrets, changed = earlier.changed } = given;
  return { ...given, args, secrets, changed };
}

/**
 * Refuses to continue a run in another directory, where a snapshot would replace the wrong folder. If the old directory
 * is gone, the run counts as moved.
 */
function checkDirectory(args: Arguments, earlier: Arguments, directory: string): void {
  const last = earlier.directory;
  if (args.directory !== undefined || last === undefined || !existsSync(last)) return;
  if (realpathSync(last) !== realpathSync(directory))
    throw badUsage(
      `The run has worked in ${last}, and this command would work in ${directory}. Add --directory ${forShell([last])}, or --directory . if the run has moved here.`,
    );
}

/**
 * Refuses a run of another module: two modules may export their runs under one name, such as `default`. A module that
 * is gone counts as moved, if its steps are here.
 */
async function checkModule(engine: Engine, path: string, { words: [other = path] }: Arguments): Promise<void> {
  if (other === path) return;
  const { undo, steps } = await engine.plan({ changed: 'again' });
  const foreign = existsSync(other) ? undo : undo.filter((name) => steps.every((step) => step.name !== name));
  if (foreign.length > 0)
    throw badUsage(
      `The run "${engine.run}" is that of ${other}, which has completed ${foreign.join(', ')}. Give this module a name of its own with --run NAME, or add --run ${engine.run} if it is the same run.`,
    );
}

/** Resolves with the exit code. `again`: the arguments with which `resume` finds the run. */
async function execute(
  engine: Engine,
  options: ExecuteOptions,
  args: Arguments,
  terminal: Terminal,
  again: string,
): Promise<number> {
  const { resultOf } = await import('@muster/workflow');
  const { ask } = terminal;
  const region = new LiveRegion((text) => terminal.out(text));
  let isDeclined = false;
  const confirm = async (plan: Plan): Promise<boolean> => {
    if (ask === undefined || args.yes) return true;
    const lines = String(plan).split('\n').map(printable);
    // With `| tee`, only the question reaches the terminal for certain.
    if (terminal.isScreen) region.draw([], lines);
    const front = terminal.isScreen ? '' : `${lines.join('\n')}\n`;
    isDeclined = true; // Ctrl-C ends the run without an answer.
    const answer = await ask(`${front}This undoes earlier work. Go on? [y/N] `);
    isDeclined = !/^y(?:es)?$/i.test(answer.trim());
    return !isDeclined;
  };
  const handle = engine.execute({ ...options, confirm });
  const cancel = (): void => void handle.cancel().catch(() => undefined);
  terminal.end.addEventListener('abort', cancel, { once: true });
  if (terminal.end.aborted) cancel();
  show(engine.run, handle, terminal, region);
  const goesBack = (options.from ?? options.backTo) !== undefined;
  const repeat = 'To finish going back, repeat this command.';
  const { status, failed } = await handle.done.catch(resultOf).catch((error: unknown) => {
    if (goesBack && error instanceof MusterError && error.code === 'failed') terminal.out(`${repeat}\n`);
    throw error;
  });
  terminal.out(`${engine.run}: ${[status, ...failed].join(' ')}\n`);
  // A resume would go forward from where the way back has ended.
  const isGoingBack = goesBack && handle.view.steps.every(({ attempt }) => attempt === 0);
  const next = status === 'cancelled' && isGoingBack ? repeat : `To continue: muster runs resume ${again}`;
  if (isDeclined) terminal.out('Nothing was changed.\n');
  else if (status !== 'completed' && options.dryRun !== true) terminal.out(`${next}\n`);
  return status === 'completed' || status === 'paused' ? 0 : 1;
}

/** The options that another command in this directory needs to find the same runs. */
function placeOf(args: Arguments): string[] {
  const isDefault = args.data === resolve('.muster');
  return wordsOf(args, isDefault ? placeOptions.filter((name) => name !== 'data') : placeOptions);
}

function forShell(words: readonly string[]): string {
  return words.map((word) => (/^[\w./:,=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`)).join(' ');
}

function amendmentOf(args: Arguments): { readonly does: 'accept' | 'markDone'; readonly name: string } | undefined {
  const names = ['accept', 'mark-done', 'from', 'pause-before', 'back-to', 'plan', 'dry-run', 'take-over'] as const;
  const [first, second] = names.filter((name) => args[name]);
  if (first !== 'accept' && first !== 'mark-done') return undefined;
  if (second !== undefined) throw badUsage(`--${first} does nothing else; give --${second} in a command of its own.`);
  return { does: first === 'accept' ? 'accept' : 'markDone', name: needed(args, first) };
}

/** The variables that `--secrets` names. Unless they `areNeeded`, those that are not set are left out. */
export function secretsOf(args: Arguments, areNeeded: boolean): Record<string, string> {
  const names = (args.secrets ?? '').split(',').map((name) => name.trim());
  // A value that was given instead of a name may be the secret itself.
  if (names.some((name) => !/^(?:[a-z_]\w*)?$/i.test(name)))
    throw badUsage(
      '--secrets takes the names of environment variables, as in --secrets DB_PASSWORD, not their values.',
    );
  // oxlint-disable-next-line no-restricted-globals -- a command line is seen by everybody, so secrets come from the environment
  const { env } = process;
  // Asked by name, since Windows ignores its case.
  const set = new Map(names.filter((name) => Object.hasOwn(env, name)).map((name) => [name, env[name] ?? '']));
  const missing = names.filter((name) => name !== '' && !set.has(name));
  if (areNeeded && missing.length > 0)
    throw badUsage(`The run needs secrets that the environment lacks; set ${missing.join(', ')}.`);
  return Object.fromEntries(set);
}

/** Changes the working directory, and returns its absolute path. */
function enter(directory: string): string {
  const path = resolve(directory);
  try {
    // oxlint-disable-next-line no-restricted-globals -- the definition runs in this process
    process.chdir(path);
  } catch {
    throw badValue('directory', path, 'it must be a directory that you may enter');
  }
  return path;
}

async function definitionIn(
  path: string,
  wanted: string | undefined,
): Promise<{ readonly name: string; readonly definition: RunDefinition }> {
  const { runsIn } = await import('@muster/workflow');
  let module: object;
  try {
    module = await importModule(pathToFileURL(path).href);
  } catch (error) {
    throw badUsage(`${path} cannot be loaded: ${messageOf(error)}`);
  }
  const found = runsIn(module);
  const [name = ''] = wanted === undefined && found.size === 1 ? found.keys() : [wanted];
  const definition = found.get(name);
  if (definition !== undefined) return { name, definition };
  if (found.size === 0)
    throw badUsage(`${path} defines no run; export one that defineRun() of muster/engine/jobs has made.`);
  throw badUsage(`${path} defines the runs ${[...found.keys()].join(', ')}; choose one with --define.`);
}

function jsonOf(args: Arguments): unknown {
  const text = args.args;
  if (text === undefined) return {};
  try {
    return JSON.parse(text);
  } catch {
    throw badValue('args', text, 'it must be JSON');
  }
}

function optionsOf(args: Arguments): ExecuteOptions {
  return {
    ...defined({ changed: args.changed, backTo: args['back-to'], from: args.from, pauseBefore: args['pause-before'] }),
    ...(args['dry-run'] && { dryRun: true }),
    ...(args['keep-going'] && { stopOnError: false }),
    ...(args['take-over'] && { takeOver: true }),
  };
}

/** The same command without what concerns one execution. */
function wordsToContinue(path: string, directory: string, args: Arguments): string[] {
  // With nodes, the run may be continued from another machine.
  const here = args.nodes === undefined ? ['--directory', directory] : [];
  return [path, ...here, ...wordsOf(args, ['run', 'define', 'args', 'secrets', 'changed', ...placeOptions])];
}

/** On a screen, a tree that moves; elsewhere, a line for each thing that happens. */
function show(name: string, handle: RunHandle, terminal: Terminal, region: LiveRegion): void {
  if (!terminal.isScreen) {
    const states = new Map<string, string>();
    handle.on('step', (step) => {
      if (states.get(step.name) === step.state) return;
      states.set(step.name, step.state);
      terminal.out(`${step.name}: ${step.state}\n`);
    });
    handle.on('line', (line) => terminal.out(`${lineOf(line)}\n`));
    return;
  }
  const draw = (above: readonly LogLine[] = []): void =>
    region.draw(
      treeLines({ name, status: 'running', isHeld: true, by: '', completed: [], view: handle.view }),
      above.map(lineOf),
    );
  handle.on('step', () => draw());
  handle.on('line', (line) => draw([line]));
}
