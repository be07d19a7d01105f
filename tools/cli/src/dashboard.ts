// `muster dashboard`: serves the page that shows the state of a cluster, or prints a line for its file of logins.

import { orUndefined } from '@muster/base';
import { readGiven } from '@muster/base/os';
import { badUsage, choice, commaList, defined, group, option, toggle, type Given } from '@muster/base/cli';
import type { Operator } from '@muster/coordinator';
import { readSecret } from 'muster/internal';
import { command, type Terminal } from './command.ts';
import { lookingFlags, operatorOf, proof } from './looking.ts';
import { locatedAtAnyCopy } from './whereabouts.ts';

const flags = {
  ...group('The page', {
    listen: option('HOST:PORT', 'where browsers reach it (default 127.0.0.1:7190)'),
    host: option('A,B', 'other names by which browsers ask for the page', commaList),
    'public-url': option('URL', 'address of the page behind a proxy'),
    grafana: option('URL', 'address of a Grafana with the dashboard of monitoring/grafana.json, to which charts link'),
    always: toggle('asks the nodes every 10 s while nobody looks, so that the last hour has no gaps'),
  }),
  ...group('Access to the page', {
    'operator-key': option('FILE', 'with this key, the page can also kill, drain, reload and set log levels'),
    'show-job-data': toggle('shows the arguments, results, progress and log lines of jobs to observers too'),
    login: option('FILE', 'who may log in, a line each; required beyond loopback'),
    role: option('ROLE', 'for login: observer or operator', choice(['observer', 'operator']), 'observer'),
    'proxy-checks-logins': toggle('a proxy has the login: no token is needed, not even by accounts of this machine'),
    cert: option('FILE', 'certificate for HTTPS'),
    key: option('FILE', 'the key of that certificate'),
  }),
  ...lookingFlags,
  json: toggle(''), // It has no effect, but scripts may pass it to all commands.
};

type Arguments = Given<typeof flags>;

/** `muster dashboard`: serves the page that shows the state of a cluster. */
export const dashboard = command({
  says: 'a page that shows what the cluster does, and what is wrong',
  about:
    'serves a page that shows what the cluster does, and what is wrong with it, until Ctrl-C. It changes nothing, unless --operator-key is given. Without --login, it prints an address with a random token, and admits nobody without that.',
  forms: {
    'muster dashboard --nodes A,B --role-key FILE [options]': '',
    'muster dashboard login NAME --role observer':
      'reads a password from standard input, and prints a line for --login',
  },
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    const [word, name, ...more] = args.words;
    if (word === undefined) return serve(args, terminal);
    if (word !== 'login' || name === undefined || more.length > 0)
      throw badUsage(`Unknown words ${JSON.stringify(args.words.join(' '))}; there is "login NAME" (see --help).`);
    return login(name, args, terminal);
  },
});

/** How often the command looks whether the service has other nodes, in ms. */
const followMs = 1_000;

async function serve(given: Arguments, terminal: Terminal): Promise<number> {
  const { serveDashboard } = await import('@muster/dashboard');
  let handles = handlesOf(locate(given));
  try {
    const { args } = handles;
    const { listen, 'public-url': publicUrl, grafana } = args;
    const operator = handles.operator && current(() => handles.operator as Operator);
    await using server = await serveDashboard({
      observer: current(() => handles.observer),
      ...defined({ operator, listen, publicUrl, grafana, logins: fileOf(args, 'login'), tls: httpsOf(args) }),
      hosts: args.host?.map((name) => name.trim()) ?? [],
      proxyChecksLogins: args['proxy-checks-logins'],
      showJobData: args['show-job-data'],
      always: args.always,
    });
    terminal.out(
      `The dashboard is at ${publicUrl === undefined ? server.url : publicUrl + new URL(server.url).search}\n`,
    );
    while (!terminal.end.aborted) {
      await terminal.pause(followMs);
      const former = handles;
      // While no service runs, the page shows that its nodes are lost.
      handles = orUndefined(() => followed(former, locate(given))) ?? former;
      if (handles !== former) await close(former);
    }
    return 0;
  } finally {
    await close(handles);
  }
}

// oxlint-disable-next-line no-restricted-globals -- the environment may name nodes and certificates
const locate = (args: Arguments): Arguments => locatedAtAnyCopy(args, process.env);

interface Handles {
  readonly args: Arguments;
  readonly observer: Operator;
  readonly operator: Operator | undefined;
}

function handlesOf(args: Arguments): Handles {
  // Nodes give the data of jobs only to operators, and the secret proves any role.
  const role = args['show-job-data'] && args.secret !== undefined ? 'operator' : 'observer';
  const file = args['operator-key'];
  const key = file === undefined ? undefined : { roleKey: readSecret(file), secretFile: file };
  const operator = key && operatorOf(args, { ...key, role: 'operator' });
  return { args, operator, observer: operatorOf(args, proof(args, role)) };
}

/** A service that has restarted has other ports and another secret. */
function followed(handles: Handles, args: Arguments): Handles {
  return args.nodes === handles.args.nodes && args.secret === handles.args.secret ? handles : handlesOf(args);
}

async function close({ observer, operator }: Handles): Promise<void> {
  await Promise.all([observer.close(), operator?.close()]);
}

/** A handle whose methods are those of the present one. */
function current(present: () => Operator): Operator {
  return new Proxy(present(), {
    get(_, name) {
      const member: unknown = Reflect.get(present(), name);
      return typeof member === 'function' ? (member.bind(present()) as unknown) : member;
    },
  });
}

async function login(name: string, args: Arguments, terminal: Terminal): Promise<number> {
  const { loginLine } = await import('@muster/dashboard');
  if (terminal.isScreen) terminal.err('Password, then Enter and Ctrl-D:\n');
  const password = readSecret('-').replace(/\r?\n$/, '');
  terminal.out(`${await loginLine(name, args.role, password)}\n`);
  return 0;
}

function httpsOf(args: Arguments): { readonly cert: string; readonly key: string } | undefined {
  const [cert, key] = [fileOf(args, 'cert'), fileOf(args, 'key')];
  if (cert !== undefined && key !== undefined) return { cert, key };
  if (cert === undefined && key === undefined) return undefined;
  throw badUsage('HTTPS takes both --cert and --key.');
}

function fileOf(args: Arguments, name: 'login' | 'cert' | 'key'): string | undefined {
  const file = args[name];
  if (file === undefined) return undefined;
  try {
    return readGiven(file);
  } catch (error) {
    throw badUsage(`--${name} ${file} cannot be read: ${(error as Error).message}.`);
  }
}
