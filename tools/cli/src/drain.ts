import { defined, option, toggle } from '@muster/base/cli';
import { duration, many } from '@muster/base/text';
import type { NodeAnswer, Operator } from '@muster/coordinator';
import type { OperationAnswers } from '@muster/rexi';
import { isDoneWithin, systemClock } from '@muster/base';
import { defaults } from '@muster/rexi';
import { command, milliseconds, type Terminal } from './command.ts';
import { chosenNodes, looking, lookingFlags, printAnswers } from './looking.ts';

/** `muster drain`: tells nodes to finish their running jobs and end. */
export const drain = command({
  says: 'lets nodes finish their jobs, and then ends them',
  about: 'nodes take no new jobs, finish the running ones, and then end, as on SIGTERM.',
  forms: { 'muster drain NODE... [options]': '', 'muster drain --all [options]': '' },
  terms: chosenNodes.terms,
  flags: {
    ...chosenNodes.flags,
    time: option('MS', 'milliseconds for running jobs (default: what the node says, 30000)', milliseconds(0)),
    'no-wait': toggle('returns at once, not when the nodes have ended'),
    ...lookingFlags,
  },
  takesPositionals: true,
  async run(args, terminal) {
    const order = { ...chosenNodes.of(args), ...defined({ ms: args.time }) };
    return looking(args, 'operator', terminal, async (operator) => {
      const { answers, failures } = await operator.drain(order);
      const say = (line: string): void => void (args.json || terminal.out(`${line}\n`));
      const waits = !args['no-wait'];
      const ended = await Promise.all(answers.map((answer) => follow(operator, answer, { say, waits, terminal })));
      const nodes = answers.map(({ node, address, value }, i) => ({ node, address, ...value, ended: ended[i] }));
      return printAnswers(terminal, args, { failures }, [{ nodes }, []]) || Number(waits && ended.includes(false));
    });
  },
});

/** After its jobs have ended, a node may need this long to send their last messages and to end its processes. */
const slack = defaults.write + 5_000;

/** Reports what happens to a node. Returns whether it has ended. */
async function follow(
  operator: Operator,
  { node, value: { jobs, ms } }: NodeAnswer<OperationAnswers['drain']>,
  { say, waits, terminal }: { say: (line: string) => void; waits: boolean; terminal: Terminal },
): Promise<boolean> {
  say(`${node} drains: ${jobs === 0 ? 'it has no jobs' : `${many(jobs, 'job')} may run for another ${duration(ms)}`}.`);
  if (!waits) return false;
  const isGone = await isDoneWithin(operator.whenGone(node), { ms: ms + slack, clock: systemClock });
  if (terminal.end.aborted) say(`${node} continues to drain.`);
  else if (!isGone) terminal.err(`muster: ${node} should have ended by now, but has not.\n`);
  else say(`${node} has ended.`);
  return isGone && !terminal.end.aborted;
}
