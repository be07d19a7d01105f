import { badUsage, badValue } from '@muster/base/cli';
import type { ExecuteOptions, LogLine, RunDefinition, RunHandle } from '@muster/engine';
import { pathToFileURL } from 'node:url';
import { resolve } from 'node:path';
import type { Arguments } from '../commands/arguments.ts';
import { read } from '../commands/arguments.ts';
import type { Command, Terminal } from '../commands/command.ts';
import { nodesOptions, nodesUsage, placeOptions, withNodes, withPlaces, wordsOf } from './nodes.ts';
import { Drawing, lineOf, treeLines } from './tree.ts';

export const run: Command = {
  says: 'executes a run that a module defines, or continues it',
  usage: `muster run: executes a run that a module defines, or continues it where it was. Ctrl-C cancels it.

  muster run FILE [options]

  --run NAME           the name of the run (default: that of the export that defines it)
  --define NAME        the export that defines the run, if there are several
  --args JSON          what the definition gets, such as '{"version":42}'
  --directory DIR      where the relative paths of the module and its checkpoints begin (default: here; not on --nodes)
  --from CHECKPOINT    start here; what was completed from here on is undone
  --pause-before CHECKPOINT
                       do not start this checkpoint, nor what waits for it
  --back-to CHECKPOINT only undo this checkpoint and all that was completed later
  --plan               only print what would run, and why
  --dry-run            run the checkpoints without keeping their changes
  --keep-going         after a failure, run what does not wait for the failed checkpoint
  --take-over          take the run from a process that still has it
${nodesUsage}`,
  async run(argv, terminal) {
    const args = withPlaces(
      read(
        argv,
        {
          ...nodesOptions,
          ...{
            directory: 'text',
            run: 'text',
            define: 'text',
            args: 'text',
            from: 'text',
            'pause-before': 'text',
            'back-to': 'text',
          },
          ...{ plan: 'switch', 'dry-run': 'switch', 'keep-going': 'switch', 'take-over': 'switch' },
        },
        'words',
      ),
    );
    const [file, ...more] = args.words;
    if (file === undefined || more.length > 0)
      throw badUsage('Name one file, as in muster run release.mjs (see --help).');
    const path = resolve(file);
    const directory = enter(args.text('directory') ?? '.');
    const { name, definition } = await definitionIn(path, args.text('define'));
    const { Engine } = await import('@muster/engine');
    return withNodes(args, { module: path, directory }, terminal, async (cluster) => {
      const engine = new Engine(cluster, {
        run: args.text('run') ?? name,
        command: wordsToContinue(path, directory, args),
      });
      await definition.define(engine, jsonOf(args) as never);
      const options = optionsOf(args);
      if (args.is('plan')) {
        terminal.out(`${String(await engine.plan(options))}\n`);
        return 0;
      }
      const handle = engine.execute(options);
      const cancel = (): void => void handle.cancel().catch(() => undefined);
      terminal.end.addEventListener('abort', cancel, { once: true });
      if (terminal.end.aborted) cancel();
      show(engine.run, handle, terminal);
      const { status, failed } = await handle.done;
      terminal.out(`${engine.run}: ${[status, ...failed].join(' ')}\n`);
      if (status !== 'completed') terminal.out(`To continue: muster runs resume ${engine.run}\n`);
      return status === 'completed' || status === 'paused' ? 0 : 1;
    });
  },
};

/** Returns its absolute path. */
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
  const { runsIn } = await import('@muster/engine');
  let module: object;
  try {
    module = (await import(pathToFileURL(path).href)) as object;
  } catch (error) {
    throw badUsage(`${path} cannot be loaded: ${error instanceof Error ? error.message : String(error)}`);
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
  const text = args.text('args');
  if (text === undefined) return {};
  try {
    return JSON.parse(text);
  } catch {
    throw badValue('args', text, 'it must be JSON');
  }
}

function optionsOf(args: Arguments): ExecuteOptions {
  const [from, pauseBefore, backTo] = ['from', 'pause-before', 'back-to'].map((name) => args.text(name));
  return {
    ...(backTo !== undefined && { backTo }),
    ...(from !== undefined && { from }),
    ...(pauseBefore !== undefined && { pauseBefore }),
    ...(args.is('dry-run') && { dryRun: true }),
    ...(args.is('keep-going') && { stopOnError: false }),
    ...(args.is('take-over') && { takeOver: true }),
  };
}

/** The same command without what concerns one execution. */
function wordsToContinue(path: string, directory: string, args: Arguments): string[] {
  // With nodes, the run may be continued from another machine.
  const here = args.text('nodes') === undefined ? ['--directory', directory] : [];
  return [path, ...here, ...wordsOf(args, ['run', 'define', 'args', ...placeOptions])];
}

/** On a screen, a tree that moves; elsewhere, a line for each thing that happens. */
function show(name: string, handle: RunHandle, terminal: Terminal): void {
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
  const drawing = new Drawing((text) => terminal.out(text));
  const draw = (above: readonly LogLine[] = []): void =>
    drawing.draw(
      treeLines({ name, status: 'running', isHeld: true, by: '', completed: [], view: handle.view }),
      above.map(lineOf),
    );
  handle.on('step', () => draw());
  handle.on('line', (line) => draw([line]));
}
