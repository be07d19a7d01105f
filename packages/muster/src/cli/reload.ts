import { badUsage } from '@muster/base/cli';
import { many } from '@muster/base/text';
import { read } from './arguments.ts';
import type { Command } from './command.ts';
import { complain, failuresOf, looking, lookingOptions, lookingUsage, printJson } from './looking.ts';

/** Milliseconds for an answer: as long as a jobs module may take to load, and some. */
const patience = 35_000;

export const reload: Command = {
  says: 'nodes load their new jobs, while running ones finish',
  usage: `muster reload: nodes load their jobs module and their certificates again. Running jobs finish in the old module. If the
new one does not load, the node keeps the old one, and the error says why.

  muster reload NODE... --nodes A,B --secret FILE [options]
  muster reload --all --nodes A,B --secret FILE [options]

  NODE                 name or address of a node in --nodes
  --all                all nodes of --nodes
${lookingUsage.replace('(default 5000)', `(default ${patience})`)}`,
  async run(argv, terminal) {
    const args = read(argv, { ...lookingOptions, all: 'switch' }, 'words');
    if (args.is('all') === args.words.length > 0) {
      throw badUsage('Name nodes, or say --all, but not both (see --help).');
    }
    const only = args.is('all') ? {} : { only: args.words };
    return looking(
      args,
      'operator',
      terminal,
      async (operator) => {
        const { answers, failures } = await operator.reload(only);
        if (args.is('json')) {
          const nodes = answers.map(({ node, address, value }) => ({ node, address, ...value }));
          printJson(terminal, { nodes, failures: failuresOf(failures) });
        } else {
          for (const { node, value } of answers) {
            terminal.out(`${node} now has ${many(value.jobs.length, 'job')}: ${value.jobs.join(', ')}.\n`);
          }
        }
        return complain(terminal, failures) ? 1 : 0;
      },
      patience,
    );
  },
};
