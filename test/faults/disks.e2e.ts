import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacks } from '@muster/rigs/servers';
import { skipsFor } from '../harness/skips.ts';

const program = fileURLToPath(new URL('../fixtures/disk-user.mjs', import.meta.url));
const root = realpathSync(mkdtempSync(join(tmpdir(), 'muster-disks-')));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const fresh = (): string => mkdtempSync(join(root, 'disk-'));

const container = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];
const lacksNamespaces = skipsFor(
  spawnSync('unshare', [...container.slice(1), 'true']).status !== 0 && 'No PID namespace can be made: run as root.',
);

/** Starts a process that takes these steps. Its outcome is its exit code, and a line for each step. */
function use(within: readonly string[], feature: string, directory: string, steps: string) {
  const [command = '', ...args] = [...within, process.execPath, program, feature, directory, ...steps.split(' ')];
  const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'ignore'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  let said = '';
  child.stdout.on('data', (text: Buffer) => (said += text.toString()));
  const outcome = once(child, 'close').then(([code, signal]) => {
    const lines = said.replaceAll(/ \(.*/g, '').trim().split('\n');
    return [...lines, `exit ${code ?? signal}`].join(', ');
  });
  const says = (text: string): Promise<void> => vi.waitFor(() => expect(said).toContain(text), 30_000);
  return { child, outcome, says };
}

describe.skipIf(lacksNamespaces).each(['lmdb', 'log'])('Containers with the same process id (%s)', (feature) => {
  it('cannot open one directory together; the second is told why, and gets it when the first was killed', async () => {
    const directory = fresh();
    // It keeps the table of readers alive, with the entry of the killed one.
    const host = use([], feature, directory, 'open wait write check');
    await host.says('open: ok');
    const first = use(container, feature, directory, 'open wait');
    await first.says('open: ok');
    const second = use(container, feature, directory, 'open');
    expect(await second.outcome).toBe('open: bad_options, exit 0');
    await second.says('has the same process id, 1; give each container its own directory');
    first.child.kill('SIGKILL');
    await first.outcome;
    const third = use(container, feature, directory, 'open write check');
    expect(await third.outcome).toBe('open: ok, write: ok, check: ok, exit 0');
    host.child.stdin.end();
    expect(await host.outcome).toBe('open: ok, wait: ok, write: ok, check: ok, exit 0');
  });
});

describe.each([
  ['lmdb', 'objects.mdb'],
  ['log', 'logs.mdb'],
])('A process that opens a directory (%s)', (feature, file) => {
  it.skipIf(lacks('strace'))('undoes no write that another one makes meanwhile', async () => {
    const directory = fresh();
    const writer = use([], feature, directory, 'open write steadily check');
    await writer.says('write: ok');
    // Holds the opener up after each read of the database's head.
    const slow = ['strace', '-o', '/dev/null', '-P', join(directory, file), '-e', 'inject=pread64:delay_exit=20000'];
    const opener = use(slow, feature, directory, 'open close '.repeat(8).trim());
    expect(await opener.outcome).toBe(`${'open: ok, close: ok, '.repeat(8)}exit 0`);
    writer.child.stdin.end();
    expect(await writer.outcome).toBe('open: ok, write: ok, steadily: ok, check: ok, exit 0');
  });

  it.skipIf(lacks('strace'))('gets it although the last user closes it at that moment', async () => {
    const directory = fresh();
    // Holds the closer up while it has destroyed the locks and still has the file.
    const slow = [
      'strace',
      '-o',
      '/dev/null',
      '-P',
      join(directory, `${file}-lock`),
      '-e',
      'inject=close:delay_enter=1000000',
    ];
    const [closer, opener] = [
      use(slow, feature, directory, 'open wait close'),
      use([], feature, directory, 'load wait open write'),
    ];
    await Promise.all([closer.says('open: ok'), opener.says('load: ok')]);
    closer.child.stdin.end();
    await closer.says('wait: ok');
    opener.child.stdin.end();
    expect(await opener.outcome).toBe('load: ok, wait: ok, open: ok, write: ok, exit 0');
  });

  it.skipIf(lacksNamespaces)('does not wait for a write of a killed process, also not with the same id', async () => {
    const directory = fresh();
    const host = use([], feature, directory, 'open wait write check');
    await host.says('open: ok');
    for (const next of [container, []]) {
      const killed = use(container, feature, directory, 'open freeze');
      await killed.says('frozen');
      killed.child.kill('SIGKILL');
      await killed.outcome;
      expect(await use(next, feature, directory, 'open write').outcome).toBe('open: ok, write: ok, exit 0');
    }
    host.child.stdin.end();
    expect(await host.outcome).toBe('open: ok, wait: ok, write: ok, check: ok, exit 0');
  });
});

describe.skipIf(lacksNamespaces)('A full disk', () => {
  /** `prepare` runs in the directory, before the process. */
  function onSmallDisk(feature: string, steps: string, prepare: string = 'true'): Promise<string> {
    const disk = fresh();
    const script = `mount -t tmpfs -o size=20m none "$0" && mkdir -m 700 "$0/data" && cd "$0/data" && ${prepare} && exec "$@"`;
    return use(['unshare', '--mount', 'sh', '-c', script, disk], feature, join(disk, 'data'), steps).outcome;
  }

  it.each(['lmdb', 'alone'])('refuses to open %s, however little is left, and spoils nothing', async (feature) => {
    const tries = [0, 4, 8, 256, 4].map((left) => `fill=${left} open free`).join(' ');
    expect(await onSmallDisk(feature, `${tries} open write check`)).toBe(
      `${'fill: ok, open: full, free: ok, '.repeat(5)}open: ok, write: ok, check: ok, exit 0`,
    );
  });

  it('refuses to open a lock file that is a hole, as a copy or a released version leaves it', async () => {
    expect(await onSmallDisk('lmdb', 'fill open free open', 'truncate -s 262400 objects.mdb-lock')).toBe(
      'fill: ok, open: full, free: ok, open: ok, exit 0',
    );
  });

  it.each(['lmdb', 'log'])('lets %s open and read what is there', async (feature) => {
    expect(await onSmallDisk(feature, 'open write close fill open check')).toBe(
      'open: ok, write: ok, close: ok, fill: ok, open: ok, check: ok, exit 0',
    );
  });

  it.each(['lmdb', 'log', 'alone', 'file'])(
    'refuses writes of %s, and keeps what was acknowledged',
    async (feature) => {
      expect(await onSmallDisk(feature, 'open write fill=12000 flood free check write close open check')).toBe(
        'open: ok, write: ok, fill: ok, flood: full, free: ok, check: ok, write: ok, close: ok, open: ok, check: ok, exit 0',
      );
    },
  );

  it.each(['log', 'alone'])('still lets %s be read and opened', async (feature) => {
    expect(await onSmallDisk(feature, 'open fill=12000 flood fill check close open check')).toBe(
      'open: ok, fill: ok, flood: full, fill: ok, check: ok, close: ok, open: ok, check: ok, exit 0',
    );
  });

  it('lets a store that is alone append while the database and one file before it have room', async () => {
    expect(await onSmallDisk('alone', 'open write fill check write check write check')).toBe(
      'open: ok, write: ok, fill: ok, check: ok, write: ok, check: ok, write: ok, check: ok, exit 0',
    );
  });

  it('takes new objects in place of evicted ones, although the database does not shrink', async () => {
    expect(await onSmallDisk('lmdb', 'open fill=4000 flood evict write=500000 write check')).toBe(
      'open: ok, fill: ok, flood: full, evict: ok, write: ok, write: ok, check: ok, exit 0',
    );
  });
});

it('A database without a whole head is refused by name', async () => {
  const [cut, other] = [fresh(), fresh()];
  await use([], 'lmdb', cut, 'open close').outcome;
  truncateSync(join(cut, 'objects.mdb'), 4_096);
  writeFileSync(join(other, 'objects.mdb'), Buffer.alloc(20_000, 'text'));
  for (const directory of [cut, other]) {
    const user = use([], 'lmdb', directory, 'open');
    expect(await user.outcome).toBe('open: bad_options, exit 0');
    await user.says(`${directory}/objects.mdb is damaged`);
  }
});

it.skipIf(lacks('strace')).each(['lmdb', 'unflushed'])(
  'A thread with another `fsync` shares an open LMDB database, and writes are flushed if either asks (first: %s)',
  async (feature) => {
    const trace = join(fresh(), 'trace');
    const traced = ['strace', '-fy', '--seccomp-bpf', '-o', trace, '-e', 'trace=fsync,fdatasync'];
    const outcome = await use(traced, feature, fresh(), 'open thread').outcome;
    expect(outcome).toBe('open: ok, open: ok, write: ok, write: ok, write: ok, close: ok, thread: ok, exit 0');
    expect(readFileSync(trace, 'utf8').split('/objects.mdb>').length).toBeGreaterThan(3);
  },
);

describe.skipIf(lacks('strace'))('Before the first write is acknowledged', () => {
  it.each([
    ['lmdb', 'objects.mdb"'],
    ['log', 'logs.mdb"'],
    ['alone', 'ahead-2"'],
    ['file', 'rename'],
  ])('%s has flushed the names of its files and of all new directories', async (feature, creation) => {
    const disk = fresh();
    const [trace, directory] = [join(disk, 'trace'), join(disk, 'made/by/it')];
    mkdirSync(join(disk, 'made'));
    const traced = ['strace', '-fy', '--seccomp-bpf', '-o', trace, '-e', 'trace=fsync,openat,write,/^rename'];
    expect(await use(traced, feature, directory, 'open write').outcome).toBe('open: ok, write: ok, exit 0');
    const all = readFileSync(trace, 'utf8');
    const calls = all.slice(0, all.indexOf('write: ok'));
    const flushedIn = (text: string): unknown[] => [...text.matchAll(/fsync\(\d+<(.*?)>/g)].map(([, path]) => path);
    expect(flushedIn(calls.slice(calls.lastIndexOf(creation)))).toContain(directory);
    expect(flushedIn(calls)).toEqual(expect.arrayContaining([dirname(directory), join(disk, 'made'), disk]));
  });

  it('file has flushed the bytes of the object, and only then given it its name', async () => {
    const trace = join(fresh(), 'trace');
    const traced = ['strace', '-fy', '--seccomp-bpf', '-o', trace, '-e', 'trace=fsync,/^rename'];
    expect(await use(traced, 'file', fresh(), 'open write').outcome).toBe('open: ok, write: ok, exit 0');
    expect(readFileSync(trace, 'utf8')).toMatch(/fsync\(\d+<[^>]*(\/new-[^/>]*)>[^]*rename[^\n]*\1"/);
  });
});
