/** The reports for observers about a node's recent past and its parts. Nothing changes, and every list has a maximum length. */
import { messageOf } from '@muster/base';
import type { ExecutorFacts, NodeEvents, OperationAnswers, PartFacts, Peer } from '@muster/rexi';
import { maxListed } from '@muster/rexi';
import type { Executor, ExecutorProcess, Usage } from '../../contract/executor.ts';
import type { ChildInfo } from '../../supervisor/spec.ts';
import { fieldsOf, whole } from './question.ts';
import { byIncarnation, defaultLimit, limit } from './reports.ts';
import type { RequestedNode } from './requested-node.ts';

/** How long an answer may wait for an event, in ms. */
const maxWait = 10_000;
/** Above this many jobs per second, short jobs are aggregated. */
const defaultRate = 2_000;
const maxRate = 100_000;
/** How long a measured usage is valid, in ms, because each measurement reads several files. */
const usageMs = 2_000;
/** The maximum number of listed children of a part. */
export const maxChildren = 500;

export function events({ agent }: RequestedNode, peer: Peer, value: unknown): NodeEvents | Promise<NodeEvents> {
  const fields = { after: whole(0, Number.MAX_SAFE_INTEGER), wait: whole(0, maxWait), limit, rate: whole(1, maxRate) };
  const { after, wait = 0, limit: most = maxListed, rate = defaultRate } = fieldsOf(value, fields);
  return agent.jobs.history.ask(peer, { after, wait, limit: most, rate });
}

export function executorFacts({ executors, clock }: RequestedNode, value: unknown): OperationAnswers['node-executors'] {
  const { limit: longest = defaultLimit } = fieldsOf(value, { limit });
  const { all, most } = executors.processes ?? { all: [], most: undefined };
  const now = clock.now();
  const some = all.slice(0, longest).flatMap((one) => executorOf(one, now) ?? []);
  return { executors: some, more: Math.max(0, all.length - longest), ...(most !== undefined && { most }) };
}

function executorOf({ executor, state, jobs, since }: ExecutorProcess, now: number): ExecutorFacts | undefined {
  const { id, pid, isolation } = executor;
  if (isolation === 'inline') return undefined;
  const { memory, cpu } = usageOf(executor, now) ?? {};
  const usage = memory === undefined || cpu === undefined ? {} : { memory, cpu };
  return { id, ...(pid !== undefined && { pid }), isolation, state, jobs, age: Math.round(now - since), ...usage };
}

const measured: WeakMap<Executor, { readonly at: number; readonly usage: Usage | undefined }> = new WeakMap();

function usageOf(executor: Executor, now: number): Usage | undefined {
  const known = measured.get(executor);
  if (known !== undefined && now - known.at < usageMs) return known.usage;
  const usage = executor.usage();
  measured.set(executor, { at: now, usage });
  return usage;
}

export function failureGroups({ agent, clock }: RequestedNode, value: unknown): OperationAnswers['node-failures'] {
  const { limit: most = defaultLimit } = fieldsOf(value, { limit });
  const all = agent.jobs.exits.failures.groups(clock.now());
  return { failures: all.slice(0, most), more: Math.max(0, all.length - most) };
}

export function objectFacts({ agent, objects }: RequestedNode, value: unknown): OperationAnswers['node-objects'] {
  const { limit: most = defaultLimit } = fieldsOf(value, { limit });
  const all = objects.table.owners();
  const peers = byIncarnation(agent.peers);
  const owners = all.slice(0, most).map(({ session, ...sums }) => {
    const [coordinator = ''] = session.split('/');
    return { coordinator, name: peers.get(coordinator)?.[0]?.id, ...sums };
  });
  const { objects: count, bytes, budget, refused } = objects.table.stats();
  return { owners, more: Math.max(0, all.length - most), objects: count, bytes, budget, refused };
}

export function partFacts({ agent, shell, lanes, clock }: RequestedNode): PartFacts[] {
  const parts = (shell.tree?.() ?? []).map((part) => partOf(part, clock.now(), (id) => lanes.watch?.trouble(id)));
  return [...parts, ...agent.jobs.extensions.flatMap((each) => each.parts ?? [])];
}

function partOf(part: ChildInfo, now: number, trouble: (id: string) => string | undefined): PartFacts {
  const { id, state, restarts, startsAt, lastError, children } = part;
  const below = id === 'lanes' ? trouble : (): undefined => undefined;
  const listed = children
    ?.slice(0, maxChildren)
    .map((child) => ({ ...partOf(child, now, below), ...causeOf(below(child.id)) }));
  const more = (children?.length ?? 0) - (listed?.length ?? 0);
  return {
    id,
    state,
    restarts,
    ...(startsAt !== undefined && { startsIn: Math.max(0, Math.round(startsAt - now)) }),
    ...(lastError !== undefined && causeOf(messageOf(lastError))),
    ...(listed && { children: listed, more }),
  };
}

function causeOf(cause: string | undefined): Pick<PartFacts, 'cause'> {
  return cause === undefined ? {} : { cause };
}
