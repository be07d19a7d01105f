import { badUsage } from '@muster/base/cli';
import { duration, many } from '@muster/base/text';
import type { NodeAnswer, Operator } from '@muster/coordinator';
import type { OperationAnswers } from '@muster/rexi';
import { systemClock } from '@muster/base';
import { defaults } from '@muster/rexi';
import { read } from './arguments.ts';
import type { Command, Terminal } from './command.ts';
import { complain, failuresOf, looking, lookingOptions, lookingUsage, printJson } from './looking.ts';

export const drain: Command = {
  says: 'lets nodes finish their jobs, and then ends them',
  usage: `muster drain: nodes take no new jobs, finish the running ones, and then end, as on SIGTERM.

  muster drain NODE... --nodes A,B --secret FILE [options]
  muster drain --all --nodes A,B --secret FILE [options]

  NODE                 name or address of a node in --nodes
  --all                all nodes of --nodes
  --time MS            milliseconds for running jobs (default: what the node says, 30000)
  --no-wait            return at once, not when the nodes have ended
${lookingUsage}`,
  async run(argv, terminal) {
    const args = read(argv, { ...lookingOptions, all: 'switch', time: 'text', 'no-wait': 'switch' }, 'words');
    if (args.is('all') === args.words.length > 0) {
      throw badUsage('Name nodes, or say --all, but not both (see --help).');
    }
    const ms = args.whole('time', 0, 2 ** 31 - 1);
    const only = args.is('all') ? {} : { only: args.words };
    return looking(args, 'operator', terminal, async (operator) => {
      const { answers, failures } = await operator.drain({ ...only, ...(ms !== undefined && { ms }) });
      const say = (line: string): void => void (args.is('json') || terminal.out(`${line}\n`));
      const waits = !args.is('no-wait');
      const ended = await Promise.all(answers.map((answer) => follow(operator, answer, { say, waits, terminal })));
      if (args.is('json')) {
        const nodes = answers.map(({ node, address, value }, i) => ({ node, address, ...value, ended: ended[i] }));
        printJson(terminal, { nodes, failures: failuresOf(failures) });
      }
      return complain(terminal, failures) || (waits && ended.includes(false)) ? 1 : 0;
    });
  },
};

/** After its jobs have ended, a node may need so long to send their last messages and to end its processes. */
const slack = defaults.write + 5_000;

/** Reports what happens to a node. Returns whether it has ended. */
async function follow(
  operator: Operator,
  { node, value: { jobs, ms } }: NodeAnswer<OperationAnswers['drain']>,
  { say, waits, terminal }: { say: (line: string) => void; waits: boolean; terminal: Terminal },
): Promise<boolean> {
  say(`${node} drains: ${jobs === 0 ? 'it has no jobs' : `${many(jobs, 'job')} may run for another ${duration(ms)}`}.`);
  if (!waits) return false;
  const late = new Promise<'late'>((resolve) =>
    systemClock.after(Math.min(ms + slack, 2 ** 31 - 1), () => resolve('late')),
  );
  const came = await Promise.race([operator.whenGone(node), late]);
  if (terminal.end.aborted) say(`${node} continues to drain.`);
  else if (came === 'late') terminal.err(`muster: ${node} should have ended by now, but has not.\n`);
  else say(`${node} has ended.`);
  return came !== 'late' && !terminal.end.aborted;
}
