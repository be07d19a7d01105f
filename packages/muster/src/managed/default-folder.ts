/* oxlint-disable no-restricted-globals -- this shell finds out why its process runs, and notices its end */
// Chooses the folder in which `Cluster.start` and `Cluster.local` keep state and the files of jobs.
import { orUndefined, serviceEnvironment, systemEntropy } from '@muster/base';
import { defaultFolder, isMissingInProduction } from '@muster/base/files';
import { livenessOf, machineMark } from '@muster/base/os';
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Settings } from './settings.ts';
import { inScratch } from './settings.ts';

export interface Folder {
  /** The folder is created on first use. */
  readonly path: string;
  /** Set if the folder must not be created: the reason. */
  readonly refusal?: string;
  /** Whether it is a test's folder, which only this process uses, and removes at its exit. */
  readonly isOfTest?: boolean;
  /** Called when the cluster has ended. */
  readonly release?: () => void;
}

export function isTest(): boolean {
  const { NODE_ENV, NODE_TEST_CONTEXT, VITEST, JEST_WORKER_ID } = serviceEnvironment();
  // Mocha and Jasmine set no variable. A service that is taken for a test would lose its state, so one global is not enough.
  const hasGlobals = NODE_ENV !== 'production' && 'describe' in globalThis && 'it' in globalThis;
  return Boolean(NODE_ENV === 'test' || NODE_TEST_CONTEXT || VITEST || JEST_WORKER_ID || hasGlobals);
}

/** Chooses the folder for these settings. Undefined: the state ends with the cluster. */
export function folderOf({ jobs, dataDir, logs, temporary, nodes = 1 }: Settings): Folder | undefined {
  if (temporary) return undefined;
  if (dataDir !== undefined) return { path: dataDir };
  if (logs?.kind === 'memory') return undefined;
  // A module that is missing fails the start.
  const defaultPath = orUndefined(() => defaultFolder(jobs));
  if (defaultPath === undefined) return undefined;
  // The scratch folder of a sweep stands for one that exists, and outlasts the service.
  if (process.env['MUSTER_CHAOS_DATA']) return { path: inScratch(defaultPath) };
  if (isTest()) return testFolder(defaultPath, nodes);
  if (!isMissingInProduction(defaultPath)) return { path: defaultPath };
  const refusal = `With NODE_ENV=production, Muster does not create ${defaultPath}, since a deploy would leave it behind. Set dataDir to a folder that lasts.`;
  return { path: defaultPath, refusal };
}

/** The test folders of this process, by the default folder that each replaces. */
const testFolders = new Map<string, string>();
const inUse = new Set<string>();

function testFolder(defaultPath: string, nodes: number): Folder {
  if (testFolders.size === 0) {
    removeEndedTestFolders();
    process.on('exit', () => testFolders.forEach(remove));
  }
  const path = testFolders.get(defaultPath) ?? newTestFolder();
  testFolders.set(defaultPath, path);
  // A folder that more nodes have used would be refused.
  if (inUse.has(path) || existsSync(join(path, `n${nodes + 1}`))) {
    const fresh = newTestFolder();
    testFolders.set(fresh, fresh);
    return { path: fresh, isOfTest: true, release: () => remove(fresh) };
  }
  inUse.add(path);
  return { path, isOfTest: true, release: () => void inUse.delete(path) };
}

/** The prefix of test folders. It is the same only for processes that can see each other's PIDs. */
const testPrefix = (): string => `muster-test-${(machineMark() ?? '').replaceAll(/\W/g, '').slice(-16)}-`;

function newTestFolder(): string {
  return join(tmpdir(), `${testPrefix()}${process.pid}-${Buffer.from(systemEntropy.bytes(8)).toString('hex')}`);
}

/** Removes the test folders of dead processes. Test runners kill their workers, which then cannot clean up. */
function removeEndedTestFolders(): void {
  const prefix = testPrefix();
  for (const name of orUndefined(() => readdirSync(tmpdir())) ?? []) {
    const pid = name.startsWith(prefix) ? Number.parseInt(name.slice(prefix.length), 10) : 0;
    if (pid > 0 && livenessOf(pid) === 'ended') remove(join(tmpdir(), name));
  }
}

function remove(path: string): void {
  orUndefined(() => rmSync(path, { recursive: true, force: true, maxRetries: 3 }));
}
