import { ClusterError, messageOf } from '@muster/base';
import { badUsage, commaList, defined, group, nonEmptyText, option, repeated, toggle, whole } from '@muster/base/cli';
import { command, milliseconds, timeSpan } from './command.ts';

/** `muster chaos`: runs a user's service and load repeatedly, with a fault at each step of a job. */
export const chaos = command({
  says: 'kills your service at each step of a job, and looks for what is left',
  about:
    'starts nodes and your service, and runs your load again and again, with a fault at each step of a job. After each fault, no process, object or temporary file may be left, and your check must pass. It also fails if an orderly fault breaks a request, a job no longer finishes, or the faults miss. The service calls connect() without nodes, Cluster.start or Cluster.local. It needs Linux.',
  forms: {
    'muster chaos --load COMMAND [options] -- SERVICE...': '',
    'muster chaos [options] -- SCRIPT...': 'a script that ends by itself is its own load',
  },
  terms: { Arguments: { SERVICE: 'the command of your service, such as node server.js' } },
  flags: {
    load: option('COMMAND', 'makes a few requests to the service, and ends'),
    check: option('COMMAND', 'fails if your data is wrong; runs after each fault, and again after the next load'),
    reset: option('COMMAND', 'restores your data while the service is down: at first, and after each failed trial'),
    fault: repeated('NAME=COMMAND', 'a fault of your own, such as a restart of your database', nonEmptyText),
    database: option(
      'URL',
      'a PostgreSQL for scratch schemas, in place of the one that the service names',
      nonEmptyText,
    ),
    copies: option('N', '2 runs two copies of the service behind its port (default 1)', whole(1, 2)),
    strict: toggle('has no effect: every sweep is strict'),
    'strict-check': toggle('fails if the check fails after a fault, even if the next load repairs the data'),
    seed: option('N', 'chooses the moments at which running jobs are hit (default 1)', whole(0)),
    for: option('TIME', 'tries further moments until so much time has passed, such as 10m', timeSpan),
    only: option('A,B', 'runs only these trials: STEP/FAULT@JOB, or some of these parts', commaList),
    skip: option('A,B', 'leaves these trials out', commaList),
    timeout: option(
      'MS',
      'milliseconds for the load, the check, an inbox, and the start or end of the service (default 30000)',
      milliseconds(1),
    ),
    report: option('FILE', 'draws each trial in this HTML page', nonEmptyText, '.muster/chaos.html'),
    junit: option('FILE', 'writes JUnit XML to this file', nonEmptyText, '.muster/chaos.xml'),
    ...group('Its nodes', {
      jobs: option('FILE', 'the module that exports the jobs (only needed with connect)'),
      count: option('N', 'the number of nodes (default 2; only with connect)', whole(1, 64)),
      'node-arg': repeated('ARG', 'an option of muster-worker, as in --node-arg=--inline', nonEmptyText),
    }),
  },
  takesPositionals: true,
  async run(args, { out, err, end }) {
    const { words: service, jobs, load, check, reset, seed, only, skip, timeout, report, junit, count: nodes } = args;
    if (service.length === 0)
      throw badUsage('The service is missing. End the line with its command: -- node server.js');
    const { chaosSweep } = await import('@muster/testkit/chaos');
    try {
      await chaosSweep({
        service,
        faults: faultsOf(args.fault),
        ...defined({ jobs, load, check, reset, seed, for: args.for }),
        ...defined({ database: args.database, copies: args.copies }),
        ...defined({ only, skip, timeout, report, junit, nodes, args: args['node-arg'] }),
        strictCheck: args['strict-check'],
        onProgress: (line) => out(`${line}\n`),
        signal: end,
      });
      return 0;
    } catch (error) {
      if (error instanceof ClusterError) throw error;
      err(`muster chaos: ${end.aborted ? `The sweep was interrupted. The report is ${report}.` : messageOf(error)}\n`);
      return 1;
    }
  },
});

/** Names are in lower case, since a command may begin with a variable. A fault without a name gets a number. */
function faultsOf(given: readonly string[]): Record<string, string> {
  const faults = new Map<string, string>();
  for (const text of given) {
    const [, name = `own-${faults.size + 1}`, line = text] = /^([a-z][\w-]*)=(.*)$/s.exec(text) ?? [];
    if (faults.has(name)) throw badUsage(`Two faults are called "${name}"; rename one.`);
    faults.set(name, line);
  }
  return Object.fromEntries(faults);
}
