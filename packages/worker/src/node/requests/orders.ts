import { badOptions, within } from '@muster/base';
/**
 * Handles the commands by which operators change a node: kill, drain, reload and log level. Each is recorded in the
 * node's history, with the operator's id.
 */
import type { OperationAnswers, Peer } from '@muster/rexi';
import { logLevels, maxListed, parseRef, shownJobs } from '@muster/rexi';
import type { Job, Reason } from '../jobs/job.ts';
import { aText, fieldsOf, oneOf, texts, whole } from './question.ts';
import type { RequestedNode } from './requested-node.ts';

/** The longest timer that Node supports, in ms. It fires longer ones at once. */
const maxTimer = 2 ** 31 - 1;

/** Kills jobs. The answer comes when they have ended, or after a timeout with the surviving ones. */
export async function kill(node: RequestedNode, { id }: Peer, value: unknown): Promise<OperationAnswers['kill']> {
  const { agent, clock, constants, note } = node;
  const { refs, coordinator, why = '' } = fieldsOf(value, { refs: texts, coordinator: aText, why: aText });
  const { found, unknown } = selectJobs(node, refs, coordinator);
  note('operator', { by: id, did: 'kill', refs: found.map(({ task }) => task.ref), why });
  const ended = agent.jobs.termination.killAll(found, reasonOf(id, why));
  await within(ended, { ms: constants.killGrace + constants.kill, clock });
  const left = found.filter((job) => !job.isOver).map(({ task }) => task.ref);
  return { killed: found.length - left.length, unknown, left: left.slice(0, maxListed) };
}

function selectJobs(
  { agent }: RequestedNode,
  refs: readonly string[] | undefined,
  coordinator: string | undefined,
): { found: Job[]; unknown: string[] } {
  if ((refs === undefined) === (coordinator === undefined)) {
    throw badOptions('A kill needs either refs or coordinator, for all of its jobs.');
  }
  if (coordinator !== undefined) return { found: agent.jobs.table.of(coordinator), unknown: [] };
  const found = new Set<Job>();
  const unknown: string[] = [];
  for (const ref of refs ?? []) {
    const job = agent.jobs.table.find(parseRef(ref));
    if (job === undefined) unknown.push(ref);
    else found.add(job);
  }
  return { found: [...found], unknown };
}

/** The reason for the job's caller: which operator killed the job, and why. */
function reasonOf(id: string, why: string): Reason {
  const message = why === '' ? `Killed by the operator "${id}".` : `Killed by the operator "${id}": ${why}`;
  return { code: 'killed', detail: `operator ${id}`, message };
}

export function drain(node: RequestedNode, { id }: Peer, value: unknown): OperationAnswers['drain'] {
  const { agent, constants, shell, note } = node;
  const { ms = constants.drain } = fieldsOf(value, { ms: whole(0, maxTimer) });
  note('operator', { by: id, did: 'drain', ms });
  const jobs = agent.jobs.all.length;
  shell.drain(ms);
  return { jobs, ms };
}

export async function reload(
  { shell, executors, note }: RequestedNode,
  { id }: Peer,
): Promise<OperationAnswers['reload']> {
  note('operator', { by: id, did: 'reload' });
  await shell.reload();
  return { jobs: shownJobs(executors.jobs.keys()), release: executors.jobsRelease };
}

export function logLevel({ shell, note }: RequestedNode, { id }: Peer, value: unknown): OperationAnswers['log-level'] {
  const { level } = fieldsOf(value, { level: oneOf(...logLevels) });
  if (level === undefined) throw badOptions(`The field "level" is missing; it must be ${logLevels.join(', ')}.`);
  const before = shell.log.level;
  note('operator', { by: id, did: 'log-level', level });
  shell.log.level = level;
  return { before, level };
}
