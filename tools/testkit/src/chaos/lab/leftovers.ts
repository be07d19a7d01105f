// Lists the processes, sockets and files that remain in a chaos lab although they should be gone.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { descendants, filesBelow, isAlive, processOf, socketsOn } from '../process/machine.ts';
import type { Ending } from '../process/child.ts';

interface LabProcess {
  readonly pid: number;
  /** Undefined: the process is running. */
  readonly ending: Ending | undefined;
}

/** The processes that a lab has started, with their files. */
interface Started {
  readonly temporary: string;
  readonly agents: readonly (LabProcess & { readonly dataDir: string })[];
  readonly coordinators: readonly LabProcess[];
  readonly services: readonly LabProcess[];
  orphans(): readonly { readonly pid: number }[];
  readonly objectServer: LabProcess | undefined;
  readonly reapers: ReadonlySet<number>;
  readonly proxies: ReadonlyMap<string, { readonly target: number }>;
}

/**
 * Everything that exists besides running nodes with their executors and reapers: processes, sockets, temporary files, and
 * scratch directories of ended nodes. One sentence each. Empty: nothing is left. `pids`: all processes of the lab.
 */
export function leftovers(lab: Started, pids: readonly number[]): string[] {
  const agents = lab.agents.filter(({ ending }) => ending === undefined);
  const coordinators = [...lab.coordinators, ...lab.services].filter(({ ending }) => ending === undefined);
  const servers = lab.objectServer?.ending === undefined ? [lab.objectServer ?? []].flat() : [];
  const owners = [...agents, ...coordinators, ...servers].map(({ pid }) => pid);
  const below = descendants();
  const expected = new Set([...owners, ...owners.flatMap((pid) => below(pid).map((child) => child.pid))]);
  for (const { pid } of lab.orphans()) expected.delete(pid);
  const reapers = [...lab.reapers].filter((pid) => pid !== 0 && isAlive(pid) && !expected.has(pid));
  const strays = pids.filter((pid) => !expected.has(pid) && isAlive(pid));
  const processes = [...new Set([...strays, ...reapers])].map((pid) => `process ${pid} ${processOf(pid)?.command}`);
  return [...processes, ...(coordinators.length > 0 ? [] : sockets(lab, pids, agents.length > 0)), ...files(lab)];
}

/** Without coordinators there are no links, so a running node only has its listening socket. */
function sockets(lab: Started, pids: readonly number[], running: boolean): string[] {
  const ports = new Set(Array.from(lab.proxies.values(), ({ target }) => target));
  const listens = / 0A$/;
  return socketsOn(ports, pids).flatMap((socket) => (running && listens.test(socket) ? [] : [`socket ${socket}`]));
}

function files(lab: Started): string[] {
  const ended = lab.agents.every(({ ending }) => ending !== undefined);
  const scratch = [...new Set(lab.agents.map(({ dataDir }) => dataDir))].flatMap(scratchOf);
  // Running nodes keep copies of their jobs modules, and the addon and compiled code of their executors.
  const kept = /\/imprint-|\/compiled\/|\/executor\.node$/;
  const left = ended ? scratch : scratch.flatMap(filesBelow).filter((path) => !kept.test(path));
  return [...temporaryFiles(lab.temporary), ...left].map((path) => `file ${path}`);
}

/** The files in a lab's temporary folder, without the caches of compilers, which are meant to stay. */
export function temporaryFiles(dir: string): string[] {
  const cache = /^\/(?:tsx-[^/]+|(?:node|v8)-compile-cache[^/]*|(?:node-)?jiti)\//;
  return filesBelow(dir).filter((path) => !cache.test(path.slice(dir.length)));
}

function scratchOf(dataDir: string): string[] {
  try {
    return readdirSync(dataDir).flatMap((name) => (name.startsWith('executors-') ? [join(dataDir, name)] : []));
  } catch {
    return [];
  }
}
