/**
 * The subcommands of `muster actors` that manage which nodes hold logs: `nodes`, `rebalance`, `give-up` and `accept`.
 */
import { many, printable, table } from '@muster/base/text';
import { RosterAdmin } from '@muster/actor';
import { clusterOf } from '../looking.ts';
import { ofNodes, type Action } from './action.ts';
import { printSaid } from '../command.ts';

export const nodes: Action = {
  says: 'shows which nodes hold logs, and which of them are missing',
  flags: [...ofNodes, 'json'],
  async run(args, terminal) {
    await using cluster = await clusterOf(args);
    const keepers = await new RosterAdmin(cluster).list();
    const lines = table<(typeof keepers)[number]>(
      [
        { head: 'NODE', of: ({ node }) => printable(node) },
        { head: 'LOGS', of: ({ state }) => state },
        { head: 'KINDS', of: ({ kinds }) => printable(kinds.join(', ')) },
      ],
      keepers,
    );
    printSaid(terminal, args, [{ nodes: keepers }, keepers.length > 0 ? lines : ['No node holds logs of its own.']]);
    return 0;
  },
};

export const rebalance: Action = {
  says: 'spreads idle actors over the nodes, with their logs',
  flags: ofNodes,
  async run(args, terminal) {
    await using cluster = await clusterOf(args);
    const { moved, stayed } = await new RosterAdmin(cluster).rebalance();
    terminal.out(`Moved the logs of ${many(moved, 'actor')}.\n`);
    for (const actor of stayed) terminal.out(`${printable(actor)} stays: it is busy.\n`);
    return 0;
  },
};

export const giveUp: Action = {
  words: 'NODE...',
  says: 'restarts the actors of lost nodes with empty state; their old state is lost',
  flags: ofNodes,
  async run(args, terminal) {
    await using cluster = await clusterOf(args);
    await new RosterAdmin(cluster).giveUp(args.words);
    for (const name of args.words) terminal.out(`The missing logs and snapshots of ${name} are given up.\n`);
    return 0;
  },
};

export const accept: Action = {
  words: 'NODE...',
  says: 'lets nodes go on with a store that lacks logs or was restored; what it lacks is lost',
  flags: ofNodes,
  async run(args, terminal) {
    await using cluster = await clusterOf(args);
    const keepers = new RosterAdmin(cluster);
    for (const name of args.words)
      terminal.out(
        `${name} ${(await keepers.accept(name)) ? 'goes on with the store that it has now' : 'misses no logs'}.\n`,
      );
    return 0;
  },
};
