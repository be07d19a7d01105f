import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** For npm, whose registry may need the authorities that `scripts/run.mjs` hides from all other processes. */
export const forRegistry = {
  NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'] ?? process.env['REGISTRY_CA_CERTS'],
};

/**
 * Installs the newest release of a package manager into a folder, and returns the variables with which commands use it.
 * It runs on the newest Node, if `.ci/run` has installed that.
 */
export async function withNewest(manager: string, folder: string): Promise<NodeJS.ProcessEnv> {
  const prefix = join(folder, 'manager');
  const PATH = [join(prefix, 'node_modules/.bin'), '/opt/muster-node-26/bin', process.env['PATH']].join(':');
  const run = async (...words: string[]): Promise<string> =>
    (await promisify(execFile)('npm', words, { env: { ...process.env, ...forRegistry, PATH } })).stdout.trim();
  await run('install', '--prefix', prefix, `${manager}@latest`);
  return {
    PATH,
    // npm and nx would leave theirs in the temporary folder.
    NODE_COMPILE_CACHE: join(prefix, 'compiled'),
    // Scripts would call the npm that has started the tests.
    npm_execpath: undefined,
    // Yarn reads no settings of npm, and where CI is set, it would change no lock file.
    YARN_NPM_REGISTRY_SERVER: (await run('config', 'get', 'registry')).replace(/\/$/, ''),
    YARN_ENABLE_IMMUTABLE_INSTALLS: 'false',
    YARN_ENABLE_TELEMETRY: 'false',
  };
}
