/** A test that may be skipped where `CI` is set. */
interface Skip {
  readonly file: string;
  /** A part of its name. */
  readonly test: string;
  readonly reason: string;
}

/** Any other skip fails the run there. */
export const skips: readonly Skip[] = [
  {
    file: 'test/long/systems.long.ts',
    test: 'from the Git URL',
    reason: 'Wine cannot link a workspace, and on macOS it would repeat the long build of git-url.long.ts',
  },
  {
    file: 'test/behaviour/imprint.e2e.ts',
    test: 'when it is TypeScript',
    reason: 'Node 20 cannot run TypeScript; CI runs this test on the newest Node',
  },
  {
    file: 'test/behaviour/command.e2e.ts',
    test: 'that is a TypeScript file, on a Node that cannot run it',
    reason: 'newer versions of Node run TypeScript; CI runs this test on Node 20',
  },
  {
    file: 'test/behaviour/executor.e2e.ts',
    test: 'jobs in TypeScript that Node cannot run',
    reason: 'newer versions of Node run TypeScript; CI runs this test on Node 20',
  },
];

const [both, windows] = [['macos', 'windows'], ['windows']] as const;
const [modes, proc, cgroups] = ['Windows has no modes', 'it looks into /proc', 'only Linux has cgroups'];
const wholeRead = 'one read of a pipe takes all that was written';

/** Unit tests that other systems than Linux skip: how the path begins below `packages`, a part of the name, where, and why. */
const notEverywhere: readonly (readonly [file: string, test: string, on: readonly string[], reason: string])[] = [
  ['base/src/os/linux/', '', both, 'it tests the ways of Linux'],
  ['worker/src/reaper/groups.test', '', both, cgroups],
  ['worker/src/reaper/group-parents.test', '', windows, cgroups],
  ['worker/src/reaper/memory-group.test', '', windows, cgroups],
  ['worker/src/pool/socket-pairs', 'last words', both, 'only Linux sends jobs ahead'],
  ['worker/src/pool/resources.test', 'cgroup', windows, cgroups],
  ['store/src/server/shared-memory.test', '', both, 'only Linux has /dev/shm'],
  ['store/src/server/object-server.full.test', 'shares memory', both, 'only Linux has /dev/shm'],
  [
    'log/src/stores/lmdb.full.test',
    'before it opens',
    both,
    'only Linux tells who has a lock; others refuse after opening',
  ],
  ['rexi/src/transport/ws-unix.full.test', 'has one name on all', both, 'only Linux has abstract sockets'],
  ['rexi/src/transport/ws-unix.full.test', 'sends data at the end', windows, 'a write to a pipe ends in a later turn'],
  ['rexi/src/transport/ws-unix.full.test', 'keeps frames queued', windows, wholeRead],
  [
    'rexi/src/transport/ws-unix.full.test',
    'does not affect its links',
    windows,
    'a dial waits while the pipe has links',
  ],
  ['rexi/src/transport/read-turn.test', 'at unix:', windows, wholeRead],
  ['base/src/files/make-directory.test', 'the system creates no', both, proc],
  ['base/src/files/make-directory.test', 'for their owner only', windows, modes],
  ['base/src/files/privacy.test', 'a file', windows, modes],
  ['base/src/files/privacy.test', 'cannot be changed', both, proc],
  ['base/src/files/privacy.test', 'can read is', windows, modes],
  ['rexi/src/transport/wss.full.test', 'are rejected, with advice, if everyone', windows, modes],
  ['muster/src/cli/actors/backup-file.test', 'only its owner', windows, modes],
  ['muster/src/cli/certs/certs.full.test', 'makes an authority', windows, modes],
  ['muster/src/cli/certs/certs.full.test', 'all users can read', windows, modes],
  ['store/src/connectors/file.full.test', 'private directory', windows, modes],
  ['store/src/connectors/file.full.test', 'of mode', windows, modes],
  ['store/src/connectors/file.full.test', 'Kubernetes', windows, modes],
  ['store/src/connectors/file.full.test', 'creates its directory again', windows, modes],
  ['store/src/connectors/file.full.test', 'follows no link', windows, 'only administrators can link to files'],
  ['store/src/connectors/file.full.test', 'few open files', both, proc],
  ['worker/src/actor/agent/snapshots/snapshots.test', 'a directory that the system does not', both, proc],
  [
    'worker/src/executor/direct-sink.full.test',
    '',
    windows,
    'Windows has no mkfifo, and executors have no such sink there',
  ],
  ['worker/src/executor/leftovers/surroundings.test', 'other rights', windows, modes],
  ['worker/src/executor/leftovers/surroundings.test', 'chooses the user', windows, 'Windows has no seteuid'],
  ['worker/src/pool/environment.test', './trace.mjs', windows, 'it expects paths without a drive'],
  ['worker/src/pool/environment.test', 'by absolute paths', windows, 'it expects paths without a drive'],
  ['testkit/src/chaos/proxy/proxy.test', 'just ending', both, proc],
];

/** Why this system cannot run a unit test; undefined if it can. `file` is a path from the root. */
export function whyNotHere(file: string, test: string): string | undefined {
  if (process.platform === 'linux') return undefined;
  const [system, path] = [process.platform === 'win32' ? 'windows' : 'macos', file.replaceAll('\\', '/')] as const;
  const found = notEverywhere.find(
    ([start, part, on]) => on.includes(system) && path.startsWith(`packages/${start}`) && test.includes(part),
  );
  return found?.[3];
}

/** Whether tests must be skipped, since there is a reason. The end of the run repeats it, so it says what to do. */
export function skipsFor(reason: string | false | undefined): boolean {
  if (typeof reason !== 'string') return false;
  console.warn(`${reason} Tests that need it are skipped.`);
  return true;
}
