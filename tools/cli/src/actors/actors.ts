import { command } from '../command.ts';
import { flags } from './action.ts';
import { discard, exportLogs, failed, importLogs, list, repeat, show } from './contents.ts';
import { accept, giveUp, nodes, rebalance } from './keepers.ts';
import { move } from './move.ts';
import { Subcommands } from '../subcommands.ts';

const subcommands = new Subcommands('muster actors', {
  list,
  show,
  failed,
  repeat,
  discard,
  export: exportLogs,
  import: importLogs,
  nodes,
  rebalance,
  'give-up': giveUp,
  accept,
  move,
});

/** `muster actors`: inspects and maintains durable actors and their logs. */
export const actors = command({
  says: 'looks after durable actors and their logs',
  about: 'looks after durable actors and their logs (see the guide "Where state lives").',
  forms: subcommands.forms,
  terms: {
    Arguments: {
      'FROM, TO, STORE': 'as for --logs of muster-worker: a directory, a postgres:// URL, or a .json file (mode 0600)',
    },
  },
  flags,
  takesPositionals: true,
  run(args, terminal) {
    return subcommands.find(args.words, args.named).run({ ...args, words: args.words.slice(1) }, terminal);
  },
});
