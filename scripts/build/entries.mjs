// What the build makes: the one table of the package's entries and chunks. Paths start at the workspace's root.
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join, posix, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../..', import.meta.url));

/** The path of a module from the root. Paths become parts of URLs, also on Windows. */
export const sourceOf = (id) => relative(root, id).replaceAll(sep, '/');

export const readJson = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));

/** The paths that users import, and their sources. */
export const published = {
  '.': 'packages/muster/src/index.ts',
  './jobs': 'packages/muster/src/jobs.ts',
  './http': 'packages/muster/src/http/index.ts',
  './reduce': 'packages/muster/src/reduce/index.ts',
  './sql': 'features/sql/src/index.ts',
  './testing': 'packages/muster/src/testing.ts',
  './vite': 'tools/plugins/src/vite.ts',
  './nitro': 'tools/plugins/src/nitro.ts',
  './next': 'tools/plugins/src/next.ts',
  './store': 'packages/store/src/public.ts',
  './store/server': 'packages/store/src/connectors/server.ts',
  './store/file': 'packages/store/src/connectors/file.ts',
  './store/lmdb': 'packages/store/src/connectors/lmdb.ts',
  './store/redis': 'packages/store/src/connectors/redis.ts',
  './store/nats': 'packages/store/src/connectors/nats.ts',
  './store/postgres': 'packages/store/src/connectors/postgres.ts',
  './store/s3': 'packages/store/src/connectors/s3.ts',
  './store/multi': 'packages/store/src/connectors/multi.ts',
  './store/testing': 'packages/store/src/testing/index.ts',
  './testkit/chaos': 'tools/testkit/src/chaos/public.ts',
  './testkit/differ': 'tools/testkit/src/differ/index.ts',
  './log': 'libs/log/src/public.ts',
  './log/lmdb': 'libs/log/src/stores/lmdb.ts',
  './log/nats': 'libs/log/src/stores/nats.ts',
  './log/postgres': 'libs/log/src/stores/postgres.ts',
  './log/redis': 'libs/log/src/stores/redis.ts',
  './log/testing': 'libs/log/src/testing/index.ts',
  './stream': 'features/stream/src/public.ts',
  './stream/redis': 'features/stream/src/redis/index.ts',
  './stream/nats': 'features/stream/src/nats/index.ts',
  './stream/server': 'features/stream/src/server/index.ts',
  './stream/testing': 'features/stream/src/testing/index.ts',
  './engine': 'features/workflow/src/public.ts',
  './engine/jobs': 'features/workflow/src/jobs.ts',
  './batch': 'features/pipeline/src/index.ts',
  './batch/testing': 'features/pipeline/src/testing/index.ts',
  './queue': 'features/queue/src/index.ts',
  './metrics': 'libs/metrics/src/public.ts',
  './dashboard': 'tools/dashboard/src/index.ts',
};

/** The commands that users get. */
export const commands = {
  muster: 'tools/cli/src/bin/muster.ts',
  'muster-worker': 'packages/muster/src/node/bin/muster-worker.ts',
  'muster-objects': 'packages/store/src/bin/muster-objects.ts',
  'muster-sim': 'tools/testkit/src/bin/muster-sim.ts',
  'muster-chaos': 'tools/testkit/src/bin/muster-chaos.ts',
  'muster-differ': 'tools/testkit/src/bin/muster-differ.ts',
};

/** Imports that are empty functions, unless Node runs with the condition `@muster/failpoints`. Each folder has `on.ts` and `off.ts`. */
export const failpoints = {
  '#chance': 'packages/rexi/src/failpoint',
  '#failpoint': 'packages/coordinator/src/failpoint',
};

/** Each stage loads this first: see build-marks.mjs. */
export const buildCheck = 'libs/base/src/one-build.ts';

const executor = 'packages/muster/src/node/executor.ts';
const connectionCode = 'packages/muster/src/managed/connection-code.ts';
const dialling = 'packages/rexi/src/transport/ws-dial.ts';
const nodeCode = ['packages/worker/src/node/agent.ts', 'packages/muster/src/node/extensions.ts'];

/**
 * The modules that are loaded at each stage of a process's start. Code that the same stages need becomes one chunk. So a process opens few
 * files, and loads no code that only others need. `test/behaviour/loading.e2e.ts` bounds the result.
 */
export const stages = {
  // Reapers, and executors until their watchdogs run.
  bare: ['packages/worker/src/reaper/main.ts', executor],
  executor: ['packages/worker/src/executor/serve.ts', 'packages/muster/src/node/load-module.ts', published['./jobs']],
  muster: [published['.']],
  // Cluster.start
  service: [
    published['.'],
    'packages/muster/src/start/defaults.ts',
    'packages/muster/src/node/service-pool.ts',
    'packages/muster/src/node/start.ts',
    connectionCode,
    ...nodeCode,
  ],
  // connect and Cluster.local
  coordinator: [published['.'], 'packages/muster/src/managed/children.ts', connectionCode, dialling],
  // Until its first executor starts.
  agent: ['packages/muster/src/node/bin/command.ts', 'packages/muster/src/local/node-main.ts'],
  node: ['packages/muster/src/node/bin/command.ts', 'packages/rexi/src/transport/ws-listen.ts', dialling, ...nodeCode],
  // A process may load any of these later, and should get no large chunk of another stage with it.
  optional: [
    ...Object.entries(published).flatMap(([path, source]) =>
      /^\.\/(?!vite|nitro|next|dashboard|.*test)/.test(path) ? source : [],
    ),
    'features/actor/src/node/agent/open.ts',
    'features/actor/src/node/executor/definitions.ts',
    'features/queue/src/node/queue-runner.ts',
    'features/sql/src/tables/stages.ts',
  ],
};

/** A source's file in `lib/`: `./lib/store/connectors/file.js` for `packages/store/src/connectors/file.ts`. */
export function builtFrom(source) {
  // Running agents of all releases start this path.
  if (source === executor) return './lib/worker/executor/main.js';
  return source.replace(/^\w+\/([\w-]+)\/src\/(.+)\.ts$/, './lib/$1/$2.js');
}

/** The folders of the product's parts, with their `package.json`. */
export const parts = new Map(
  ['libs', 'packages', 'features', 'tools']
    .flatMap((layer) => readdirSync(join(root, layer)).map((name) => `${layer}/${name}`))
    .filter((folder) => existsSync(join(root, folder, 'package.json')))
    .map((folder) => [folder, readJson(`${folder}/package.json`)]),
);

/** The entries by which parts and tests import a part. One whose `default` is its file in `lib/` is built, so that other processes can load it. */
export const partEntries = [...parts].flatMap(([folder, { name, exports }]) =>
  Object.entries(exports)
    .filter(([, to]) => to['@muster/source'] !== undefined)
    .map(([path, to]) => ({
      id: name + path.slice(1),
      source: posix.join(folder, to['@muster/source']),
      isBuilt: to.default === builtFrom(posix.join(folder, to['@muster/source'])),
    })),
);

/** The one that nodes announce. The parts have none of their own. */
export const [, version] = /const version = '(.+)'/.exec(
  readFileSync(join(root, 'packages/rexi/src/capabilities.ts'), 'utf8'),
);
