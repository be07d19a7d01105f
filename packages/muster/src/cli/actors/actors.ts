import { badUsage } from '@muster/base/cli';
import { read } from '../arguments.ts';
import type { Command } from '../command.ts';
import type { Action } from './action.ts';
import { exportLogs, importLogs, list, show } from './contents.ts';
import { accept, giveUp, nodes } from './keepers.ts';
import { move } from './move.ts';

/** In the order of the help. */
const actions: ReadonlyMap<string, Action> = new Map([
  ['list', list],
  ['show', show],
  ['export', exportLogs],
  ['import', importLogs],
  ['nodes', nodes],
  ['give-up', giveUp],
  ['accept', accept],
  ['move', move],
]);

export const actors: Command = {
  says: 'looks after durable actors and their logs',
  usage: `muster actors: looks after durable actors and their logs (see the guide "Durable state").

${Array.from(actions.values(), ({ usage: [line, says] }) => `  muster actors ${line}\n      ${says}`).join('\n')}

  FROM, TO             a log store as for --logs of muster-worker: a directory, or a .json file (mode 0600)
  --logs STORE         the same; a directory only while its node is stopped
  --nodes A,B          addresses of all nodes; or file:PATH, or dns:NAME
  --secret FILE        file (mode 0600) with the cluster secret; - reads it from standard input
  --tls-ca FILE, --tls-cert FILE, --tls-key FILE, --tls-pin A,B
                       certificates for wss:// nodes; yours must have OU=coordinator (see muster certs)
  --json               as one JSON document
  --help`,
  async run([name = '', ...argv], terminal) {
    const action = actions.get(name);
    if (action === undefined) throw badUsage(`Begin with what to do: ${[...actions.keys()].join(', ')} (see --help).`);
    return action.run(read(argv, action.options, 'words'), terminal);
  },
};
