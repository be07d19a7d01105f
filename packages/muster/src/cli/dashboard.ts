import { readGiven } from '@muster/base/os';
import { badUsage } from '@muster/base/cli';
import type { Operator, OperatingRole } from '@muster/coordinator';
import type { Role } from '@muster/dashboard';
import { readSecret } from '@muster/worker';
import type { Arguments } from './arguments.ts';
import { read } from './arguments.ts';
import type { Command, Terminal } from './command.ts';
import { certificates, looking, lookingOptions, lookingUsage, operatorOf } from './looking.ts';
import { located } from './whereabouts.ts';

const options = {
  ...lookingOptions,
  'operator-key': 'text',
  listen: 'text',
  host: 'text',
  'public-url': 'text',
  'proxy-checks-logins': 'switch',
  grafana: 'text',
  login: 'text',
  cert: 'text',
  key: 'text',
  always: 'switch',
  role: 'text',
} as const;

export const dashboard: Command = {
  says: 'a page that shows what the cluster does, and what is wrong',
  usage: `muster dashboard: serves a page that shows what the cluster does, and what is wrong with it, until Ctrl-C. It changes
nothing, unless --operator-key is given. On loopback, everybody on this machine can use it.

  muster dashboard --nodes A,B --role-key FILE [options]
  muster dashboard login NAME --role observer      reads a password from standard input, and prints a line for --login

  --listen HOST:PORT   where browsers reach it (default 127.0.0.1:7190)
  --operator-key FILE  file with the key of an operator: the page can also kill jobs, drain nodes, reload them and set log levels
  --login FILE         who may log in, a line each; required beyond loopback
  --cert FILE          certificate for HTTPS, with --key FILE
  --public-url URL     address of the page behind a proxy
  --proxy-checks-logins  that proxy lets only operators through: no warning that --login is missing
  --grafana URL        address of a Grafana with the dashboard of monitoring/grafana.json, to which charts link
  --host A,B           other names by which browsers ask for the page
  --always             ask the nodes every 10 s while nobody looks, so that the last hour has no gaps
${lookingUsage.replace(/\n {2}--json .*\n/, '\n')}`,
  async run(argv, terminal) {
    const args = read(argv, options, 'words');
    const [word, name, ...more] = args.words;
    if (word === undefined) return serve(located(args), terminal);
    if (word !== 'login' || name === undefined || more.length > 0)
      throw badUsage(`Unknown words ${JSON.stringify(args.words.join(' '))}; there is "login NAME" (see --help).`);
    return login(name, args, terminal);
  },
};

async function serve(args: Arguments, terminal: Terminal): Promise<number> {
  const { serveDashboard } = await import('@muster/dashboard');
  return looking(args, 'observer', terminal, async (observer) => {
    await using operator = actor(args);
    const [listen, publicUrl, logins] = [args.text('listen'), args.text('public-url'), fileOf(args, 'login')];
    const grafana = args.text('grafana');
    const tls = httpsOf(args);
    await using server = await serveDashboard({
      observer,
      ...(operator && { operator }),
      ...(listen !== undefined && { listen }),
      ...(publicUrl !== undefined && { publicUrl }),
      ...(grafana !== undefined && { grafana }),
      ...(logins !== undefined && { logins }),
      ...(tls && { tls }),
      hosts:
        args
          .text('host')
          ?.split(',')
          .map((name) => name.trim()) ?? [],
      proxyChecksLogins: args.is('proxy-checks-logins'),
      always: args.is('always'),
    });
    terminal.out(`The dashboard is at ${publicUrl ?? server.url}\n`);
    while (!terminal.end.aborted) await terminal.pause(2 ** 30);
    return 0;
  });
}

/** A second handle, with the key of an operator. */
function actor(args: Arguments): Operator | undefined {
  const file = args.text('operator-key');
  const role: OperatingRole = 'operator';
  return file === undefined ? undefined : operatorOf(args, { roleKey: readSecret(file), role }, certificates(args));
}

async function login(name: string, args: Arguments, terminal: Terminal): Promise<number> {
  const role = args.text('role') ?? 'observer';
  if (role !== 'observer' && role !== 'operator')
    throw badUsage(`--role must be observer or operator; got ${JSON.stringify(role)}.`);
  const { loginLine } = await import('@muster/dashboard');
  if (terminal.isScreen) terminal.err('Password, then Enter and Ctrl-D:\n');
  const password = readSecret('-').replace(/\r?\n$/, '');
  terminal.out(`${await loginLine(name, role satisfies Role, password)}\n`);
  return 0;
}

function httpsOf(args: Arguments): { readonly cert: string; readonly key: string } | undefined {
  const [cert, key] = [fileOf(args, 'cert'), fileOf(args, 'key')];
  if (cert !== undefined && key !== undefined) return { cert, key };
  if (cert === undefined && key === undefined) return undefined;
  throw badUsage('HTTPS takes both --cert and --key.');
}

function fileOf(args: Arguments, name: string): string | undefined {
  const file = args.text(name);
  if (file === undefined) return undefined;
  try {
    return readGiven(file);
  } catch (error) {
    throw badUsage(`--${name} ${file} cannot be read: ${(error as Error).message}.`);
  }
}
