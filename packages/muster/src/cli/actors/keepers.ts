/** The actions about nodes and their logs. */
import { badUsage } from '@muster/base/cli';
import { printable, table } from '@muster/base/text';
import { LogKeepers } from '@muster/coordinator';
import { printJson } from '../looking.ts';
import type { Action } from './action.ts';
import { clusterOf, clusterOptions } from './action.ts';

export const nodes: Action = {
  usage: ['nodes', 'shows which nodes hold logs, and which of them are missing'],
  options: { ...clusterOptions, json: 'switch' },
  async run(args, terminal) {
    if (args.words.length > 0) throw badUsage(`muster actors nodes takes no names; got ${args.words.join(' ')}.`);
    await using cluster = await clusterOf(args);
    const keepers = await new LogKeepers(cluster).list();
    const lines = table<(typeof keepers)[number]>(
      [
        { head: 'NODE', of: ({ node }) => printable(node) },
        { head: 'LOGS', of: ({ state }) => state },
        { head: 'KINDS', of: ({ kinds }) => printable(kinds.join(', ')) },
      ],
      keepers,
    );
    if (args.is('json')) printJson(terminal, { nodes: keepers });
    else terminal.out(keepers.length > 0 ? `${lines.join('\n')}\n` : 'No node holds logs of its own.\n');
    return 0;
  },
};

export const giveUp: Action = {
  usage: ['give-up NODE...', 'lets the actors of lost nodes begin anew; their state is lost for good'],
  options: clusterOptions,
  async run(args, terminal) {
    if (args.words.length === 0) throw badUsage('Name the lost nodes, as in muster actors give-up n3.');
    await using cluster = await clusterOf(args);
    await new LogKeepers(cluster).giveUp(args.words);
    for (const name of args.words) terminal.out(`The missing logs of ${name} are given up.\n`);
    return 0;
  },
};

export const accept: Action = {
  usage: ['accept NODE...', 'lets nodes go on with a store that lacks their logs; those actors begin anew'],
  options: clusterOptions,
  async run(args, terminal) {
    if (args.words.length === 0) throw badUsage('Name the nodes, as in muster actors accept n3.');
    await using cluster = await clusterOf(args);
    const keepers = new LogKeepers(cluster);
    for (const name of args.words)
      terminal.out(
        `${name} ${(await keepers.accept(name)) ? 'goes on with the store that it has now' : 'misses no logs'}.\n`,
      );
    return 0;
  },
};
