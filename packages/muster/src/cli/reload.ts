import { many } from '@muster/base/text';
import { command } from './command.ts';
import { chosenNodes, looking, lookingFlags, printAnswers, timeoutFlag } from './looking.ts';

/** Milliseconds for an answer: as long as a jobs module may take to load, and some. */
const patience = 35_000;

export const reload = command({
  says: 'nodes load their new jobs, while running ones finish',
  about:
    'nodes load their jobs module and their certificates again. Running jobs finish in the old module. If the new one does not load, the node keeps the old one, and the error says why.',
  forms: { 'muster reload NODE... [options]': '', 'muster reload --all [options]': '' },
  terms: chosenNodes.terms,
  flags: { ...chosenNodes.flags, ...lookingFlags, timeout: timeoutFlag(patience) },
  takesWords: true,
  async run(args, terminal) {
    const only = chosenNodes.of(args);
    return looking(args, 'operator', terminal, async (operator) => {
      const { answers, failures } = await operator.reload(only);
      const nodes = answers.map(({ node, address, value }) => ({ node, address, ...value }));
      const lines = nodes.map(({ node, jobs }) => `${node} now has ${many(jobs.length, 'job')}: ${jobs.join(', ')}.`);
      return printAnswers(terminal, args, { failures }, [{ nodes }, lines]);
    });
  },
});
