import { badUsage, option, toggle } from '@muster/base/cli';
import { many } from '@muster/base/text';
import { command, milliseconds } from './command.ts';
import { chosenNodes, looking, lookingFlags, printAnswers, timeoutFlag } from './looking.ts';
import { reloadInTurn } from './rolling-reload.ts';

/** Milliseconds for an answer: as long as a jobs module may take to load, plus a margin. */
const timeoutMs = 35_000;

/** `muster reload`: tells nodes to load their jobs module and certificates again. */
export const reload = command({
  says: 'nodes load their new jobs, while running ones finish',
  about:
    'nodes load their jobs module and their certificates again. Running jobs finish in the old module. If the new one does not load, the node keeps the old one, and the error says why.',
  forms: { 'muster reload NODE... [options]': '', 'muster reload --all [options]': '' },
  terms: chosenNodes.terms,
  flags: {
    ...chosenNodes.flags,
    rolling: toggle(
      'goes node by node, and stops at the first that does not load, loads another release, or whose jobs begin to fail',
    ),
    watch: option('MS', 'with --rolling: milliseconds to watch the jobs of each node (default 10000)', milliseconds(0)),
    ...lookingFlags,
    timeout: timeoutFlag(timeoutMs),
  },
  takesPositionals: true,
  async run(args, terminal) {
    const only = chosenNodes.of(args);
    if (args.watch !== undefined && !args.rolling) throw badUsage('--watch needs --rolling.');
    const say = (line: string): void => void (args.json || terminal.out(`${line}\n`));
    return looking(args, 'operator', terminal, async (operator) => {
      const { answers, failures } = args.rolling
        ? await reloadInTurn(operator, only, { ms: args.watch ?? 10_000, signal: terminal.end, say })
        : await operator.reload(only);
      const nodes = answers.map(({ node, address, value }) => ({ node, address, ...value }));
      const lines = nodes.map(({ node, jobs }) => `${node} now has ${many(jobs.length, 'job')}: ${jobs.join(', ')}.`);
      return printAnswers(terminal, args, { failures }, [{ nodes }, args.rolling ? [] : lines]);
    });
  },
});
