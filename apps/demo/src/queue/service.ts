/**
 * A service that adds jobs to a queue, says when all are accepted, and waits to be killed.
 *
 *     node service.js '{"nodes":[…],"secretFile":"…","workFile":"…"}'
 */
import { readFileSync } from 'node:fs';
import { connect } from 'muster';
import type { Report } from '../kill/second-coordinator.ts';
import { onChild } from '../stage/known-processes.ts';
import type * as jobs from './jobs.ts';

/** What it is told. */
export interface ServiceOrder {
  readonly nodes: readonly string[];
  readonly secretFile: string;
  /** The arguments of its jobs, as JSON. */
  readonly workFile: string;
}

const { nodes, secretFile, workFile } = JSON.parse(process.argv[2] ?? '') as ServiceOrder;
const report = (message: Report): void => void process.send?.(message);

process.on('disconnect', () => process.exit(1));
onChild((child) => report({ child }));
const secret = readFileSync(secretFile, 'utf8');
const cluster = await connect<typeof jobs>({ id: 'service', nodes, secret, minNodes: nodes.length });
const { tally } = cluster.queue('work').jobs;
await Promise.all((JSON.parse(readFileSync(workFile, 'utf8')) as jobs.Tally[]).map((args) => tally.add(args)));
report({ incarnation: cluster.incarnation });
