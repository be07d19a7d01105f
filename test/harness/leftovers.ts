import { childrenOf, filesBelow, isExecutors, processesWith, processOf, socketsOn } from '@muster/testkit/chaos';
import { readdirSync } from 'node:fs';
import type { Coordinator } from './coordinator.ts';
import type { Worker } from './worker.ts';

/** What a lab has started, and where. `Lab` documents the members. */
interface Started {
  readonly mark: string;
  readonly temporary: string;
  readonly workers: readonly Worker[];
  readonly coordinators: readonly Coordinator[];
  readonly proxies: readonly { readonly port: number }[];
  readonly ports: ReadonlySet<number>;
  socketsAt(port: number): number;
  isKnownAlive(): readonly number[];
}

/** What is left of a lab whose nodes have all ended: processes, sockets, temporary files. A sentence each. */
export function leftovers(lab: Started): string[] {
  const marked = processesWith(lab.mark).map(({ pid }) => pid);
  const processes = [...new Set([...marked, ...lab.isKnownAlive()])].map(
    (pid) => `process ${pid} ${processOf(pid)?.command}`,
  );
  const sockets = socketsOn(lab.ports, [process.pid, ...marked]).map((socket) => `socket ${socket}`);
  const files = filesBelow(lab.temporary).map((file) => `file ${file}`);
  const scratch = lab.workers.flatMap(scratchOf).map((dir) => `directory ${dir}`);
  return [...processes, ...sockets, ...files, ...scratch];
}

/**
 * What is not as it is while nothing runs, in a lab whose nodes are up: processes of jobs, guardians and coordinators
 * that are over, files of jobs. Executors that wait for the next job belong to their nodes.
 */
export function strays(lab: Started): string[] {
  const agents = lab.workers.filter(({ ending }) => ending === undefined).map(({ pid }) => pid);
  const executors = agents.flatMap((agent) => childrenOf(agent).map(({ pid }) => pid));
  const coordinators = lab.coordinators.filter(({ ending }) => ending === undefined).map(({ pid }) => pid);
  const theirs = coordinators.flatMap((pid) => childrenOf(pid).map((child) => child.pid));
  const expected = new Set([...agents, ...executors, ...coordinators, ...theirs]);
  const processes = processesWith(lab.mark).filter(({ pid }) => !expected.has(pid));
  const files = lab.workers.flatMap(scratchOf).flatMap(filesBelow);
  // Nodes keep their jobs modules as they were loaded, and the addon and compiled code of their executors.
  const scratch = files.filter((file) => !/\/imprint-|\/compiled\/|\/executor\.node$/.test(file));
  const ports = [...lab.workers.filter(({ ending }) => ending === undefined), ...lab.proxies].map(({ port }) => port);
  // The kernel takes milliseconds to list its sockets.
  const sockets = socketsOn(new Set(ports));
  const socketsAt = (port: number): string[] =>
    sockets.filter((socket) => socket.includes(`:${port.toString(16).toUpperCase().padStart(4, '0')} `));
  const crowded = ports.filter((port) => socketsAt(port).length !== lab.socketsAt(port));
  return [
    ...crowded.map(
      (port) => `sockets at ${port}, where ${lab.socketsAt(port)} are expected: ${socketsAt(port).join(', ')}`,
    ),
    ...processes.map(({ pid, command }) => `process ${pid} ${isExecutors(pid) ? 'of a job: ' : ''}${command}`),
    ...[...filesBelow(lab.temporary), ...scratch].map((file) => `file ${file}`),
  ];
}

/** The directories of a node's executors. */
export function scratchOf({ dataDir }: Worker): string[] {
  try {
    return readdirSync(dataDir).flatMap((name) => (name.startsWith('executors-') ? [`${dataDir}/${name}`] : []));
  } catch {
    return [];
  }
}
