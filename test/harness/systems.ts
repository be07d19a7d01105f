/**
 * macOS and Windows, as far as Linux can stand in for them, and the real ones. An imitation shows that Muster needs nothing of Linux
 * there. It shows no bound on time, and nothing that only the real kernel does.
 */
import { processesWith } from '@muster/testkit/chaos';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, cpSync, existsSync, mkdirSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { lacks } from '@muster/rigs/servers';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { npm as npmCommand } from '../../scripts/tools.mjs';
import { forRegistry } from './registry.ts';
import { root } from './root.ts';
import { skipsFor } from './skips.ts';

export type Platform = 'darwin' | 'win32';

/** Runs a program in a folder of this machine, and resolves with its output. @throws if it fails. */
type Run = (cwd: string, ...words: string[]) => Promise<string>;

export interface System {
  /** An empty folder that its programs can reach. They reach the repository too. */
  readonly home: string;
  readonly node: Run;
  readonly npm: Run;
  /** What it calls an absolute path of this machine. */
  readonly pathOf: (path: string) => string;
  /** Ends all of its processes. */
  close(): Promise<void>;
}

type Variables = Readonly<Record<string, string | undefined>>;

const fixtures = join(root, 'test/fixtures/systems');
const windowsNode = process.env['WINDOWS_NODE'] ?? '/opt/muster-windows-node/node.exe';
const common = {
  NO_COLOR: '1',
  NODE_EXTRA_CA_CERTS: undefined,
  npm_config_update_notifier: 'false',
};
let outputs = 0;

/** The output goes through a file in `dir`: under Wine, Node cannot write to a pipe of Linux. */
function runner(
  dir: string,
  [command = '', ...first]: readonly string[],
  variables: Variables = {},
  signal?: AbortSignal,
): Run {
  return async (cwd, ...words) => {
    const path = join(dir, `output-${(outputs += 1)}`);
    const file = openSync(path, 'a');
    // Otherwise npm start would build again what other tests are using. A clone that npm prepares has to be built.
    const env = { ...process.env, ...variables, MUSTER_BUILT: cwd === root ? '1' : undefined };
    const child = spawn(command, [...first, ...words], {
      cwd,
      env,
      signal,
      stdio: ['ignore', file, file],
      timeout: 600_000,
    });
    closeSync(file);
    const [code, by] = (await once(child, 'exit')) as [number | null, string | null];
    const output = readFileSync(path, 'utf8');
    if (code !== 0) throw new Error(`${[command, ...words].join(' ')} ended with ${code ?? by}:\n${output}`);
    return output;
  };
}

const npmWords = (npmCommand as () => [string, string[]])().flat();

/** The npm of this machine, which can reach a registry. */
export const ownNpm = (dir: string): Run => runner(dir, npmWords);

export function lacksSystem(platform: Platform): boolean {
  if (platform === process.platform) return false;
  if (platform === 'darwin') {
    const isAble = spawnSync('unshare', ['--mount', '--pid', '--fork', 'true']).status === 0;
    return lacks('gcc') || skipsFor(!isAble && 'The imitation of macOS needs namespaces: run the tests as root.');
  }
  const install = `micromamba create --platform win-64 --no-deps -p ${dirname(windowsNode)} -c conda-forge nodejs=20`;
  return [
    lacks('wine', 'apt-get install wine wine64'),
    lacks('x86_64-w64-mingw32-gcc', 'apt-get install gcc-mingw-w64-x86-64-win32'),
    skipsFor(!existsSync(windowsNode) && `Node for Windows is missing: ${install}.`),
  ].includes(true);
}

/** Keeps all its files in `dir`. */
export async function openSystem(platform: Platform, dir: string): Promise<System> {
  if (platform !== process.platform) return platform === 'darwin' ? imitateMac(dir) : startWine(dir);
  const home = join(dir, 'home');
  mkdirSync(home);
  const [node, npm] = [runner(dir, [process.execPath], common), runner(dir, npmWords, common)];
  return { home, node, npm, pathOf: String, close: async () => undefined };
}

/** Namespaces without /proc and /dev/shm, in which `ps` takes the options of BSD and Node calls the system darwin. */
async function imitateMac(dir: string): Promise<System> {
  const [home, bin, proc] = [join(dir, 'home'), join(dir, 'bin'), join(dir, 'proc')];
  for (const folder of [home, bin, proc]) mkdirSync(folder);
  const script = (name: string, text: string): void =>
    writeFileSync(join(bin, name), `#!/bin/sh\nset -e\n${text}\n`, { mode: 0o755 });
  await runner(dir, ['gcc'])(bin, '-shared', '-fPIC', '-o', 'darwin.so', join(fixtures, 'darwin.c'));
  cpSync(join(fixtures, 'darwin.cjs'), join(bin, 'darwin.cjs'));
  // The first process of the namespaces still sees /proc and the real ps.
  const onLinux = `exec /usr/bin/nsenter --mount='${proc}/1/ns/mnt'`;
  // The compiler is a program for Linux here, and finds its own files by /proc.
  script(
    'node',
    `case $1 in */typescript-native/bin/tsc) ${onLinux} env -C "$PWD" '${process.execPath}' "$@" ;; esac
LD_PRELOAD='${bin}/darwin.so' exec '${process.execPath}' --require '${bin}/darwin.cjs' "$@"`,
  );
  // The real ps shows environments with e, not with -E.
  script(
    'ps',
    `for word; do shift; case $word in -E) set -- "$@" e ;; -*E*) set -- "$@" e "\${word%%E*}\${word#*E}" ;; *) set -- "$@" "$word" ;; esac; done
PS_PERSONALITY=bsd ${onLinux} /bin/ps "$@"`,
  );
  // Each run counts its PIDs from 1, so it gets its own temporary files: those of an earlier run would name its processes.
  script(
    'inside',
    `mount --bind /proc '${proc}'
mount --bind '${bin}/ps' /bin/ps
for gone in /proc /dev/shm /sys/fs/cgroup; do mount -t tmpfs -o ro,size=4k none $gone; done
TMPDIR=$(mktemp -d "$TMPDIR/XXX") exec "$@"`,
  );
  // When the program ends, the kernel ends all that it has left. The shell stays to bury orphans.
  const outside = ['unshare', '--pid', '--kill-child', '--mount-proc', 'sh', '-c', '"$@"; exit $?', 'sh'];
  const inside = [...outside, 'unshare', '--mount', join(bin, 'inside')];
  // npm installs the tools for Linux, and nx loads its addon from where that is installed.
  const tools = { npm_config_os: 'linux', npm_config_libc: 'glibc', NX_SKIP_NATIVE_FILE_CACHE: 'true' };
  const variables = { ...common, ...tools, PATH: `${bin}:${process.env['PATH']}`, TMPDIR: home };
  const run = (program: string, more = {}): Run => runner(dir, [...inside, program], { ...variables, ...more });
  return { home, node: run('node'), npm: run('npm', forRegistry), pathOf: String, close: async () => undefined };
}

/** A Wine of its own, with the Windows build of Node. Programs work on drives that do not have the /proc of Linux. */
async function startWine(dir: string): Promise<System> {
  const prefix = join(dir, 'wine');
  const drive = join(prefix, 'drive_c');
  mkdirSync(prefix);
  const variables = {
    ...common,
    ...{ WINEPREFIX: prefix, WINEARCH: 'win64', WINEDEBUG: '-all', WINEPATH: String.raw`C:\node` },
    WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
    NODE_PATH: String.raw`C:\tools\node_modules`,
    // Those of the npm that has started the tests name paths of Linux.
    ...Object.fromEntries(Object.keys(process.env).flatMap((name) => (/^npm_|^INIT_CWD$/.test(name) ? [[name]] : []))),
  } as Variables;
  const inWorkspace = { ...variables, NODE_OPTIONS: '--import=file:///M:/test/fixtures/systems/real-paths.mjs' };
  function wine(...first: string[]): Run {
    return (cwd, ...words) => underWine(dir, first, cwd === root ? inWorkspace : variables)(cwd, ...words);
  }
  const close = async (): Promise<void> => void (await tellServer(dir, '-k', variables));
  try {
    await wine('winecfg')(dir, '-v', 'win10');
    symlinkSync(root, join(prefix, 'dosdevices/m:'));
    cpSync(dirname(windowsNode), join(drive, 'node'), { recursive: true });
    await addTools(dir, drive);
  } catch (error) {
    await close();
    throw error;
  }
  const home = join(drive, 'home');
  mkdirSync(home);
  return {
    home,
    node: wine(String.raw`C:\node\node.exe`),
    npm: wine('cmd', '/c', 'npm'),
    pathOf: (path) => `Z:${path}`,
    close,
  };
}

const tellServer = (dir: string, option: string, variables: Variables): Promise<boolean> =>
  runner(
    dir,
    ['wineserver'],
    variables,
  )(dir, option).then(
    () => true,
    () => false,
  );

/** The server of Wine 8 crashes now and then, and its programs then wait for ever. */
function underWine(dir: string, first: readonly string[], variables: Variables): Run {
  const hasServer = (): Promise<boolean> => tellServer(dir, '-k0', variables);
  return async (cwd, ...words) => {
    // Otherwise it ends between two programs, and takes seconds to come back. If this process is killed, it ends after a while.
    await tellServer(dir, '-p120', variables);
    const over = new AbortController();
    const watch = async (): Promise<void> => {
      while (!over.signal.aborted && (await hasServer())) await sleep(1_000);
      over.abort();
    };
    try {
      void watch();
      return await runner(dir, ['wine', ...first], variables, over.signal)(cwd, ...words);
    } catch (cause) {
      if (await hasServer()) throw cause;
      for (const { pid } of processesWith(`WINEPREFIX=${variables['WINEPREFIX']}\0`))
        spawnSync('kill', ['-KILL', String(pid)]);
      throw new Error(`Wine's server has died during ${words.join(' ')}.`, { cause });
    } finally {
      over.abort();
    }
  };
}

/** What vitest needs under Wine, beside the packages that are installed for Linux. */
async function addTools(dir: string, drive: string): Promise<void> {
  const library = join(drive, 'windows/system32/bcryptprimitives.dll');
  if (!existsSync(library))
    await runner(dir, ['x86_64-w64-mingw32-gcc'])(dir, '-shared', '-o', library, join(fixtures, 'random.c'));
  const description = readFileSync(join(root, 'node_modules/rolldown/package.json'), 'utf8');
  const binding = `@rolldown/binding-win32-x64-msvc@${(JSON.parse(description) as { version: string }).version}`;
  // Without --force, npm installs no package of another system.
  const options = ['--force', '--prefer-offline', '--ignore-scripts', '--no-audit'];
  await ownNpm(dir)(dir, 'install', ...options, '--prefix', join(drive, 'tools'), binding);
}
