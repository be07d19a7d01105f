import { makeDirectory } from '@muster/base/files';
import { descriptorIn, isPipe } from '@muster/base/os';
import { operate } from '@muster/coordinator';
import { badUsage, choice, group, isPostgresUrl, logsPlace, logStoreAt, option, toggle, whole } from '@muster/base/cli';
import { many } from '@muster/base/text';
import { ClusterError, isDoneWithin, systemClock, within } from '@muster/base';
import type { Constants } from '@muster/rexi';
import { constants } from '@muster/rexi';
import { readStoreFile } from '@muster/store';
import type { NodeOptions } from 'muster';
import { isSharedKind } from '@muster/actor/node';
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import { command, type Terminal } from '../command.ts';
import { clusterSecret } from '../looking.ts';
import { announceDev } from '../whereabouts.ts';
import { keptDirectory, neededNodes, savesOf } from 'muster/internal';
import type { Inspector } from './inspector.ts';
import { DevNodes } from './dev-nodes.ts';
import { jobList, loadError, shortPath } from './messages.ts';
import { TypeCheck } from './type-check.ts';

/** `muster dev`: starts local nodes that reload the jobs whenever they are saved, and a dashboard. */
export const dev = command({
  says: 'runs jobs on this machine while you write them',
  about:
    'starts nodes on this machine that load your jobs again whenever you save them, and a dashboard. Ctrl-C ends them.',
  forms: { 'muster dev FILE [options]': '' },
  terms: { Arguments: { FILE: 'the module that exports the jobs (.ts needs tsx or Node 22.18)' } },
  flags: {
    ...group('Nodes', {
      count: option('N', '1 to 16 (default 2; with --inspect 1; more if --data has logs of more)', whole(1, 16)),
      port: option('N', 'port of the first node; the others have the next ones', whole(1, 65_000), 7_101),
      secret: option('FILE', 'file (mode 0600) with the cluster secret (default .muster/secret, which is created)'),
      directory: option('DIR', 'the working directory of jobs (default: the current one)'),
      data: option('DIR', 'keeps their data, such as the state of actors, for the next time (default .muster/dev)'),
      logs: option(
        'STORE',
        'the log store of actors: a postgres:// URL, or a .json file as for muster-worker',
        logsPlace,
      ),
      leftovers: option('keep|kill', 'as for muster-worker (default keep)', choice(['keep', 'kill'] as const)),
      set: option('NAME=N,…', 'changes constants of the nodes, as for muster-worker'),
    }),
    inspect: toggle('a debugger can attach to all jobs at 127.0.0.1:9229'),
    'inspect-port': option('N', 'the same at another port', whole(1, 65_535)),
  },
  notes: [
    'Failed jobs, and errors in the module, are shown with file and line. Type errors too, if the project has typescript and a tsconfig.json. As long as the module cannot be loaded, the nodes keep the previous jobs.',
    'Other commands in this folder, such as muster call, find the nodes by themselves.',
  ],
  takesPositionals: true,
  async run(args, terminal) {
    const [file, ...more] = args.words;
    if (file === undefined || more.length > 0) throw badUsage('Name one file, as in muster dev jobs.ts (see --help).');
    const jobs = resolve(file);
    if (!existsSync(jobs)) throw badUsage(`There is no file ${file}.`);
    const { port } = args;
    const logs = args.logs === undefined ? undefined : logsAt(args.logs);
    // With a server, several may run at once. Logs in memory say that nothing has to last.
    const data = args.data ?? (logs === undefined || logs.kind === 'lmdb' ? await defaultFolder() : undefined);
    const debugPort = args['inspect-port'] ?? (args.inspect ? 9_229 : undefined);
    const needed = data === undefined ? 0 : await neededNodes(data);
    const count = args.count ?? Math.max(needed, debugPort === undefined ? 2 : 1);
    const changes = constantsOf(args.set);
    const options = {
      count,
      port,
      constants: changes,
      directory: args.directory,
      leftovers: args.leftovers,
      logs,
      files: isSharedKind(logs?.kind ?? '') && data === undefined ? await defaultFolder() : undefined,
      tell: (text: string) => terminal.err(`${text}\n`),
      data:
        data === undefined ? undefined : await waitFor(keptDirectory(data, count, '--count', changes.drain), terminal),
    };
    if (terminal.end.aborted) return 0;
    const secretFile = args.secret ?? (await ownSecret());
    const secret = clusterSecret(secretFile);
    const inspector = debugPort === undefined ? undefined : await inspect(debugPort, jobs);
    const nodes = new DevNodes({ jobs, secret, debugging: inspector?.option, ...options });
    let page: Page | undefined;
    let withdraw: (() => void) | undefined;
    const started = async (): Promise<string> => {
      page = await openPage(nodes.addresses, secret);
      // Other commands cannot read the secret from a pipe or descriptor of this process.
      const isOwn = secretFile === '-' || isPipe(secretFile) || descriptorIn(secretFile) !== undefined;
      const shared = isOwn ? undefined : secretFile;
      withdraw = await announce(nodes, shared);
      return welcome(jobs, shared, nodes, page.url);
    };
    try {
      if (inspector !== undefined) terminal.out(`Debugger: ${inspector.address}\n`);
      await develop(jobs, nodes, terminal, started);
      return nodes.ended ? 1 : 0;
    } finally {
      withdraw?.();
      inspector?.close();
      await Promise.all([nodes.close(), page?.close()]);
    }
  },
});

/**
 * Loads the module, and loads it again after each save, until the command is to end or a node has ended. `started` is called after the first
 * time, and returns what to print.
 */
async function develop(
  jobs: string,
  nodes: DevNodes,
  terminal: Terminal,
  started: () => Promise<string>,
): Promise<void> {
  const types = new TypeCheck(jobs, terminal);
  try {
    for await (const files of savesOf(jobs, terminal)) {
      if (nodes.ended) return;
      if (files === undefined) continue;
      void types.check(files);
      const isFirst = nodes.addresses.length === 0;
      try {
        await within(nodes.load(), { signal: terminal.end });
        if (terminal.end.aborted) return;
        terminal.out(isFirst ? await started() : `Loaded again: ${jobList(nodes.jobs)}\n`);
      } catch (error) {
        if (error instanceof ClusterError && error.code === 'bad_options') throw error;
        const what = isFirst ? 'The nodes start when it is mended.' : 'The nodes keep the previous jobs.';
        terminal.err(`${loadError(error, files)}\n${shortPath(jobs)} cannot be loaded. ${what}\n`);
      }
    }
  } finally {
    types.stop();
  }
}

/**
 * Waits for the data directory, where the previous run may still take its last snapshots. Undefined: the command is to
 * end.
 */
async function waitFor(directory: Promise<string>, terminal: Terminal): Promise<string | undefined> {
  const over = within(directory, { signal: terminal.end });
  const isSlow = !(await isDoneWithin(over, { ms: 1_000, clock: systemClock }));
  if (isSlow) terminal.err('Waiting for the nodes that use --data to end.\n');
  return over;
}

function logsAt(place: string): NonNullable<NodeOptions['logs']> {
  return isPostgresUrl(place) ? logStoreAt(place) : readStoreFile('logs', place);
}

/**
 * The default data folder. It is not that of `Cluster.start`, so that both can run. Undefined: it cannot be written.
 */
function defaultFolder(): Promise<string | undefined> {
  return makeOwnFolder().then(
    () => resolve('.muster', 'dev'),
    () => undefined,
  );
}

/** @throws ClusterError `bad_options` */
function constantsOf(text: string | undefined): Partial<Constants> {
  const pairs = text?.split(',').map((pair) => pair.split('=')) ?? [];
  const changes = Object.fromEntries(pairs.map(([name = '', value]) => [name, Number(value)]));
  constants(changes);
  return changes;
}

async function inspect(port: number, jobs: string): Promise<Inspector> {
  return (await import('./inspector.ts')).openInspector(port, `muster dev ${shortPath(jobs)}`);
}

/** Creates the folder `.muster`, which Git ignores. */
async function makeOwnFolder(): Promise<void> {
  const ignored = join('.muster', '.gitignore');
  await makeDirectory('.muster');
  if (!existsSync(ignored)) writeFileSync(ignored, '*\n');
}

/**
 * Lets other commands find these nodes. If the folder cannot be written, the nodes still run, but commands must name
 * them.
 */
function announce({ addresses }: DevNodes, secretFile: string | undefined): Promise<(() => void) | undefined> {
  return makeOwnFolder()
    .then(() => announceDev(addresses, secretFile && resolve(secretFile)))
    .catch(() => undefined);
}

/** A secret that stays the same, so that services find the nodes again after a restart. */
async function ownSecret(): Promise<string> {
  const secret = join('.muster', 'secret');
  await makeOwnFolder();
  if (!existsSync(secret)) writeFileSync(secret, `${randomBytes(32).toString('base64')}\n`, { mode: 0o600 });
  // A copy of the project may have lost the mode.
  else if ((statSync(secret).mode & 0o077) !== 0) chmodSync(secret, 0o600);
  return secret;
}

function welcome(jobs: string, secretFile: string | undefined, nodes: DevNodes, page: string): string {
  const list = nodes.addresses.map((address) => `'${address}'`).join(', ');
  const from = secretFile === undefined ? '' : `: readFileSync('${secretFile.replaceAll(sep, '/')}', 'utf8')`;
  return `${many(nodes.addresses.length, 'node')} with the jobs of ${shortPath(jobs)}: ${jobList(nodes.jobs)}
Services reach them with:
  connect({ nodes: [${list}], secret${from} })
Dashboard: ${page}
`;
}

/** The dashboard of nodes on this machine. */
interface Page {
  readonly url: string;
  close(): Promise<void>;
}

const defaultPort = 7_190;

/** Serves the dashboard at its default address, or at another port if that one is in use. It is read-only. */
async function openPage(nodes: readonly string[], secret: string): Promise<Page> {
  const { serveDashboard } = await import('@muster/dashboard');
  const observer = operate({ nodes, secret, role: 'observer', id: 'dev' });
  const serve = (port: number): ReturnType<typeof serveDashboard> =>
    serveDashboard({ observer, listen: `127.0.0.1:${port}` });
  const server = await serve(defaultPort).catch(() => serve(0));
  return {
    url: server.url,
    async close() {
      await server.close();
      await observer.close();
    },
  };
}
