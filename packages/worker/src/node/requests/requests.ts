// Answers the requests that peers send to a node, such as `node-info` or `drain`: checks the peer's role, calls the
// handler, and packs the response.

import { badOptions } from '@muster/base';
import type { OperationName, Peer, Request, Response } from '@muster/rexi';
import { ClusterError, mayAsk, maxListed, operationsOf, ProtocolError, ValueCodec } from '@muster/rexi';
import { drain, kill, logLevel, reload } from './orders.ts';
import { aSwitch, aText, fieldsOf } from './question.ts';
import { events, executorFacts, failureGroups, objectFacts, partFacts } from './observations.ts';
import { errorFacts, extensionFacts, jobFacts, nodeFacts, noHolds, sessionFacts } from './reports.ts';
import type { RequestedNode } from './requested-node.ts';
import { shardOrder, storedMap } from './shard-orders.ts';

/** The peer that made a request, and the way to answer it. */
export interface Requester {
  readonly peer: Peer;
  /** @throws ClusterError `limit` for an answer that is too large. */
  readonly send: (response: Response) => void;
}

/** `read` returns the value of the request. */
type RequestHandler = (node: RequestedNode, peer: Peer, read: () => unknown) => unknown;

const codec = new ValueCodec();

/**
 * The answer to each request, as a plain value or a promise of one. A coordinator sees its own jobs, and only the
 * number of others. Extensions answer the rest.
 */
const answers: Readonly<Partial<Record<OperationName, RequestHandler>>> = {
  ping: () => 'pong',
  stats,
  jobs: ({ agent }, { incarnation }) =>
    [...agent.jobs.table.of(incarnation), ...agent.jobs.table.finishing(incarnation)].map(
      ({ task, entry, state, sent, since, isAnswered, isOver }) => ({
        ref: task.ref,
        job: entry.name,
        state,
        rows: sent.rows,
        since,
        ...((isAnswered || isOver) && { late: true }),
      }),
    ),
  errors: ({ agent }, { incarnation }) =>
    agent.jobs.exits.failures.list.filter(({ ref }) => ref.startsWith(incarnation)),
  circuit,
  'object-forget': ({ objects, sessions }, { incarnation }, read) =>
    objects.forget(sessions.open(incarnation), fieldsOf(read(), { key: aText }).key ?? ''),
  'shard-map': (node, _peer, read) => storedMap(node, read()),
  'shard-order': (node, peer, read) => shardOrder(node, peer, read()),
  'node-info': nodeFacts,
  'node-sessions': (node, _peer, read) => sessionFacts(node, read()),
  'node-jobs': (node, _peer, read) => jobFacts(node, read()),
  'node-errors': (node, _peer, read) => errorFacts(node, read()),
  'node-config': ({ shell }) => shell.config(),
  'node-events': (node, peer, read) => events(node, peer, read()),
  'node-executors': (node, _peer, read) => executorFacts(node, read()),
  'node-failures': (node, _peer, read) => failureGroups(node, read()),
  'node-objects': (node, _peer, read) => objectFacts(node, read()),
  'node-tree': partFacts,
  kill: (node, peer, read) => kill(node, peer, read()),
  drain: (node, peer, read) => drain(node, peer, read()),
  reload: (node, peer) => reload(node, peer),
  'log-level': (node, peer, read) => logLevel(node, peer, read()),
};

function circuit({ sessions }: RequestedNode, { incarnation }: Peer, read: () => unknown): void {
  const { open = false } = fieldsOf(read(), { open: aSwitch });
  for (const session of sessions.all) if (session.incarnation === incarnation) session.avoids = open;
}

function stats({ agent, lanes, executors, objects, sessions }: RequestedNode, { incarnation }: Peer): unknown {
  const { formerQueues } = extensionFacts(agent);
  const session = sessions.open(incarnation);
  const { all, streams, table } = agent.jobs;
  return {
    node: agent.id,
    jobs: all.length,
    rows: streams.rowsSent,
    tombstones: table.tombstones,
    links: agent.links,
    lanes: lanes.load,
    objects: { ...objects.table.stats(), own: session === undefined ? 0 : objects.countOf(session) },
    holds: executors.holds ?? noHolds,
    ...(formerQueues && { formerQueues }),
  };
}

/**
 * Answers a request. If it is unknown, not allowed, or its answer is too large, the answer is an error.
 * @throws ProtocolError `badValue` for a value that cannot be unpacked.
 */
export async function answer(node: RequestedNode, { peer, send }: Requester, request: Request): Promise<void> {
  const { id, name } = request;
  try {
    if (!mayAsk(peer.role, name)) throw notAllowed(peer, name);
    const read = (): unknown => valueOf(request);
    const extension = node.agent.jobs.extensions.find(({ requests }) => requests?.[name] !== undefined);
    const made = extension ? extension.requests?.[name]?.(peer, read) : answers[name]?.(node, peer, read);
    const value = codec.pack(made instanceof Promise ? await made : made);
    send({ type: 'response', id, ok: true, value });
  } catch (error) {
    if (!(error instanceof ClusterError) || error instanceof ProtocolError) throw error;
    send({ type: 'response', id, ok: false, value: codec.pack(error.message) });
  }
}

/** Maximum size of a request's value: the longest list of references. */
const maxValueBytes = 262_144;
/** A request is a record of strings, numbers and one list. The limits keep decoding from blocking the agent. */
const requestCodec = new ValueCodec({ limits: { depth: 2, items: maxListed + 64, entries: 0 } });

function valueOf({ name, value }: Request): unknown {
  if (value.length > maxValueBytes) {
    throw new ClusterError(
      'limit',
      `The value of "${name}" may have at most ${maxValueBytes} bytes; got ${value.length}.`,
    );
  }
  return value.length === 0 ? undefined : requestCodec.unpack(value);
}

function notAllowed({ role }: Peer, name: string): ClusterError {
  const known = operationsOf(role).join(', ');
  const whose = mayAsk('operator', name) && role === 'observer' ? ': it is only for operators' : '';
  return badOptions(`The role "${role}" may not send the request "${name}"${whose}; allowed requests: ${known}.`);
}
