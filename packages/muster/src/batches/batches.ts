import { badUsage } from '@muster/base/cli';
import type { CatalogStatus } from '@muster/batch';
import { connect, nodesFrom } from '@muster/coordinator';
import { read } from '../commands/arguments.ts';
import type { Command } from '../commands/command.ts';
import { clusterSecret, printJson } from '../commands/looking.ts';
import { batchLines } from './lines.ts';

export const batches: Command = {
  says: 'shows how far the stages of a pipeline are',
  usage: `muster batches: shows how far the stages of a pipeline are, and what waits to be removed.

  muster batches CATALOG --nodes A,B --secret FILE [options]

  CATALOG              the name in cluster.actor('catalog', NAME)
  --nodes A,B          addresses of nodes that have the catalog in their jobs module
  --secret FILE        file (mode 0600) with the cluster secret; - reads it from standard input
  --json               as one JSON document
  --help`,
  async run(argv, terminal) {
    const args = read(argv, { nodes: 'text', secret: 'text', json: 'switch', help: 'switch' }, 'words');
    const [name, ...more] = args.words;
    if (name === undefined || more.length > 0) throw badUsage('Name one catalog, as in muster batches corpus.');
    const nodes = nodesFrom(args.need('nodes'), { secure: false });
    await using cluster = await connect({ nodes, secret: clusterSecret(args.need('secret')), reminders: false });
    const [status] = (await cluster.actor('catalog', name).call('ask', [{ op: 'status' }])) as [CatalogStatus];
    if (args.is('json')) printJson(terminal, status);
    else terminal.out(`${batchLines(status).join('\n')}\n`);
    return 0;
  },
};
