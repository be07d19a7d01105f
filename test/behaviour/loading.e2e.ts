import guardian from '@muster/coordinator/guardian';
import { execFile, spawn } from 'node:child_process';
import Module from 'node:module';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';

const script = fileURLToPath(new URL('../fixtures/cluster/loading.mjs', import.meta.url));
const withLogs = fileURLToPath(new URL('../fixtures/cluster/log-clients.mjs', import.meta.url));
const withParts = fileURLToPath(new URL('../fixtures/cluster/loading-parts.mjs', import.meta.url));
const withNode = fileURLToPath(new URL('../fixtures/cluster/loading-start.mjs', import.meta.url));
const muster = new URL('../../lib/cli/bin/muster.js', import.meta.url).href;

/** Modules of Node show which files of ours were loaded. If these tests fail, look at `stages` in scripts/build/entries.mjs. */
let loaded: {
  readonly service: readonly string[];
  readonly executor: readonly string[];
  readonly sizes: Readonly<Record<'imported' | 'service' | 'agent' | 'executor' | 'executorWithMuster', number>>;
  readonly compiled: number;
};

beforeAll(async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [script], { timeout: 60_000 });
  loaded = JSON.parse(stdout) as typeof loaded;
}, 60_000);

const built = (file: string): string => fileURLToPath(new URL(`../../lib/${file}`, import.meta.url));

/** The bytes that a program loads, if it has nothing to do. A reaper ends since its pipe is closed. */
async function bytesOf(file: string, ...args: readonly string[]): Promise<number> {
  const preload = new URL('../fixtures/processes/loaded-bytes.mjs?print', import.meta.url).href;
  const child = spawn(process.execPath, ['--import', preload, built(file), ...args], {
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  });
  child.stdio[3]?.destroy();
  const printed = child.stderr && (await text(child.stderr));
  expect(printed).toMatch(/^\d+$/);
  return Number(printed);
}

describe('a process that starts', () => {
  // Most of a start goes to compiling. Before you raise a bound, look at the imports in lib/ for a file that the process does not need.
  it.each([
    [890, 'a service that has not connected yet', () => loaded.sizes.imported],
    [1_820, 'a service', () => loaded.sizes.service],
    [230, 'a guardian', () => guardian.length],
    [1_200, 'an agent before its first executor', () => bytesOf('muster/node/bin/muster-worker.js', '--version')],
    [2_100, 'an agent that serves', () => loaded.sizes.agent],
    [70, 'a reaper', () => bytesOf('worker/reaper/main.js')],
    [725, 'an executor', () => loaded.sizes.executor],
    [1_200, 'an executor whose jobs module imports muster', () => loaded.sizes.executorWithMuster],
  ])('loads at most %i KiB of code if it is %s', async (bound, _, measure) => {
    const kib = (await measure()) / 1_024;
    expect(kib).toBeLessThanOrEqual(bound);
    expect(kib, 'The count misses files, or the bound can be lowered.').toBeGreaterThan(bound / 2);
  });

  it('opens at most 50 files with 1,900 KiB of code for its first result if it is a service with a node', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [withNode]);
    const { files, bytes } = JSON.parse(stdout) as { readonly files: number; readonly bytes: number };
    expect(files).toBeLessThanOrEqual(50);
    expect(bytes / 1_024).toBeLessThanOrEqual(1_900);
    expect(bytes / 1_024).toBeGreaterThan(1_000);
  }, 60_000);

  it('loads the code of actors and of the runner only for a module with actors, if it is a service with a node or its executor', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [withParts, 'service']);
    expect(JSON.parse(stdout)).toEqual([
      { service: [], executor: [] },
      {
        service: ['actor/src/node/agent/', 'queue/src/node/queue-runner'],
        executor: expect.arrayContaining(['actor/src/node/executor/']) as unknown,
      },
    ]);
  }, 60_000);

  it('loads that code only after it listens if it is a node of plain jobs, so that a reload may bring its first actor', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [withParts, 'node']);
    expect(JSON.parse(stdout)).toEqual({
      listening: [],
      later: ['actor/src/node/agent/', 'queue/src/node/queue-runner'],
    });
  }, 60_000);

  it('loads nothing for connections if it is an executor', () => {
    expect(loaded.executor).toContain('net');
    expect(loaded.executor.filter((name) => ['crypto', 'http', 'tls'].includes(name))).toEqual([]);
  });

  it('leaves its compiled code to the next executor, where Node can do that', () => {
    expect(loaded.compiled > 0).toBe('flushCompileCache' in Module);
  });

  it('loads no node with its servers if it is a service', () => {
    expect(loaded.service).toContain('crypto');
    expect(loaded.service).not.toContain('http');
  });

  it.each([
    [{ kind: 'redis', url: 'redis://127.0.0.1:1' }, ['@redis/client']],
    [{ kind: 'nats', servers: ['nats://127.0.0.1:1'] }, ['@nats-io/jetstream', '@nats-io/transport-node']],
    [{ kind: 'postgres', url: 'postgres://127.0.0.1:1' }, ['pg']],
    [{ kind: 'memory' }, []],
  ])('has the client of its log store, and no other, before it keeps leases as a node: %j', async (logs, clients) => {
    const { stdout } = await promisify(execFile)(process.execPath, [withLogs, JSON.stringify(logs)]);
    expect(JSON.parse(stdout)).toEqual(clients);
  });

  it('serves as a node without the client of its log store, and says what to install', async () => {
    const asModule = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;
    const hook = asModule(`export const resolve = (name, context, next) =>
      next(name, name === 'pg' ? { ...context, parentURL: 'file:///nowhere.js' } : context);`);
    const preload = asModule(`import { register } from 'node:module'; register(${JSON.stringify(hook)});`);
    const logs = JSON.stringify({ kind: 'postgres', url: 'postgres://127.0.0.1:1' });
    const { stdout, stderr } = await promisify(execFile)(process.execPath, ['--import', preload, withLogs, logs]);
    expect(JSON.parse(stdout)).toEqual([]);
    expect(stderr).toContain('npm install pg');
  });

  it('loads neither a node nor the maker of certificates if it is a command that needs none', async () => {
    const list = 'JSON.stringify([process.moduleLoadList, Object.keys(require.cache)])';
    const program = `import(process.argv[1]).then(() => console.log(${list}))`;
    const { stdout } = await promisify(execFile)(process.execPath, ['-e', program, muster, 'ps', '--help']);
    expect(stdout).toContain('muster ps');
    expect(stdout).toContain('"NativeModule crypto"');
    expect(stdout).not.toMatch(/"NativeModule http"|node-forge/);
  });
});
