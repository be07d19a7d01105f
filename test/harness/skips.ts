/** A test that may be skipped where `CI` is set. */
interface Skip {
  readonly file: string;
  /** A part of its name. */
  readonly test: string;
  readonly reason: string;
}

const noIcu = 'PostgreSQL 14 of conda-forge lacks ICU; CI runs this test on the other versions';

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
  { file: 'test/behaviour/push-down.e2e.ts', test: 'groups by the days of a zone', reason: 'SQLite has no time zones' },
  {
    file: 'test/behaviour/push-down.e2e.ts',
    test: 'whose filter would pass it',
    reason: 'only SQLite lets a text pass for a number',
  },
  { file: 'test/behaviour/statement-lookups.e2e.ts', test: 'another label of an enum', reason: 'SQLite has no enums' },
  { file: 'test/behaviour/less-travels.e2e.ts', test: 'against their collation', reason: noIcu },
  { file: 'test/faults/sql.e2e.ts', test: 'refuse a collation', reason: noIcu },
  { file: 'test/faults/statement.e2e.ts', test: 'reads its types as those of DuckDB', reason: noIcu },
  { file: 'test/faults/statement.e2e.ts', test: 'types and collations that DuckDB lacks', reason: noIcu },
];

const [both, windows] = [['macos', 'windows'], ['windows']] as const;
const [modes, proc, cgroups] = ['Windows has no modes', 'it looks into /proc', 'only Linux has cgroups'];
const wholeRead = 'one read of a pipe takes all that was written';

/** Unit tests that other systems than Linux skip: how the path begins below `packages`, a part of the name, where, and why. */
const notEverywhere: readonly (readonly [file: string, test: string, on: readonly string[], reason: string])[] = [
  ['libs/base/src/os/linux/', '', both, 'it tests the ways of Linux'],
  ['packages/worker/src/reaper/groups.test.ts', '', both, cgroups],
  ['packages/worker/src/reaper/group-parents.test.ts', '', windows, cgroups],
  ['packages/worker/src/reaper/memory-group.test.ts', '', windows, cgroups],
  ['packages/worker/src/pool/socket-pairs', 'last words', both, 'only Linux sends jobs ahead'],
  ['packages/worker/src/pool/resources.test.ts', 'cgroup', windows, cgroups],
  ['packages/store/src/server/shared-memory.test.ts', '', both, 'only Linux has /dev/shm'],
  ['packages/store/src/server/object-server.full.test.ts', 'shares memory', both, 'only Linux has /dev/shm'],
  [
    'libs/log/src/stores/lmdb.full.test.ts',
    'before it opens',
    both,
    'only Linux tells who has a lock; others refuse after opening',
  ],
  ['packages/rexi/src/transport/ws-unix.full.test.ts', 'has one name on all', both, 'only Linux has abstract sockets'],
  [
    'packages/rexi/src/transport/ws-unix.full.test.ts',
    'sends data at the end',
    windows,
    'a write to a pipe ends in a later turn',
  ],
  ['packages/rexi/src/transport/ws-unix.full.test.ts', 'keeps frames queued', windows, wholeRead],
  [
    'packages/rexi/src/transport/ws-unix.full.test.ts',
    'does not affect its links',
    windows,
    'a dial waits while the pipe has links',
  ],
  ['packages/rexi/src/transport/link-read-budget.test.ts', 'at unix:', windows, wholeRead],
  ['libs/base/src/files/make-directory.test.ts', 'the system creates no', both, proc],
  ['libs/base/src/files/make-directory.test.ts', 'for their owner only', windows, modes],
  ['libs/base/src/files/privacy.test.ts', 'a file', windows, modes],
  ['libs/base/src/files/privacy.test.ts', 'cannot be changed', both, proc],
  ['libs/base/src/files/privacy.test.ts', 'can read is', windows, modes],
  ['packages/rexi/src/transport/wss.full.test.ts', 'are rejected, with advice, if everyone', windows, modes],
  ['tools/cli/src/actors/backup-file.test.ts', 'only its owner', windows, modes],
  ['tools/cli/src/certs/certs.full.test.ts', 'makes an authority', windows, modes],
  ['tools/cli/src/certs/certs.full.test.ts', 'all users can read', windows, modes],
  ['packages/store/src/connectors/file.full.test.ts', 'private directory', windows, modes],
  ['packages/store/src/connectors/file.full.test.ts', 'of mode', windows, modes],
  ['packages/store/src/connectors/file.full.test.ts', 'Kubernetes', windows, modes],
  ['packages/store/src/connectors/file.full.test.ts', 'creates its directory again', windows, modes],
  [
    'packages/store/src/connectors/file.full.test.ts',
    'follows no link',
    windows,
    'only administrators can link to files',
  ],
  ['packages/store/src/connectors/file.full.test.ts', 'few open files', both, proc],
  ['features/actor/src/node/agent/snapshots/snapshots.test.ts', 'a directory that the system does not', both, proc],
  [
    'packages/worker/src/executor/direct-sink.full.test.ts',
    '',
    windows,
    'Windows has no mkfifo, and executors have no such sink there',
  ],
  ['packages/worker/src/executor/leftovers/process-state.test.ts', 'other rights', windows, modes],
  [
    'packages/worker/src/executor/leftovers/process-state.test.ts',
    'chooses the user',
    windows,
    'Windows has no seteuid',
  ],
  ['packages/worker/src/pool/environment.test.ts', './trace.mjs', windows, 'it expects paths without a drive'],
  ['packages/worker/src/pool/environment.test.ts', 'by absolute paths', windows, 'it expects paths without a drive'],
  ['tools/testkit/src/chaos/proxy/proxy.test.ts', 'just ending', both, proc],
];

/** Why this system cannot run a unit test; undefined if it can. `file` is a path from the root. */
export function whyNotHere(file: string, test: string): string | undefined {
  if (process.platform === 'linux') return undefined;
  const [system, path] = [process.platform === 'win32' ? 'windows' : 'macos', file.replaceAll('\\', '/')] as const;
  const found = notEverywhere.find(
    ([start, part, on]) => on.includes(system) && path.startsWith(start) && test.includes(part),
  );
  return found?.[3];
}

/** Whether tests must be skipped, since there is a reason. The end of the run repeats it, so it says what to do. */
export function skipsFor(reason: string | false | undefined): boolean {
  if (typeof reason !== 'string') return false;
  console.warn(`${reason} Tests that need it are skipped.`);
  return true;
}
