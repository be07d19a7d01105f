// Handles the requests that read a node's stored shard map, or change its replicas while shards move.

import { badOptions } from '@muster/base';
import type { Peer, ShardCommand } from '@muster/rexi';
import type { FieldType } from './question.ts';
import { fieldsOf, oneOf, texts, whole } from './question.ts';
import type { RequestedNode } from './requested-node.ts';

const aTerm = whole(0, Number.MAX_SAFE_INTEGER);
const someBytes: FieldType<Uint8Array> = { matches: (value) => value instanceof Uint8Array, is: 'bytes' };
const anOrder = oneOf<ShardCommand['do']>(
  'claim',
  'release',
  'readers',
  'hold',
  'retire',
  'forget',
  'freeze',
  'thaw',
  'store',
);

/** The request `shard-map`. */
export function storedMap({ agent }: RequestedNode, question: unknown): unknown {
  const { after = 0 } = fieldsOf(question, { after: aTerm });
  const { term, map } = agent.jobs.replicas.holdings;
  return { term, map: map !== undefined && map.term > after ? map : undefined };
}

/** Handles the request `shard-order`: validates a shard mover's command, and applies it to the node's replicas. */
export async function shardOrder(
  { agent, sessions }: RequestedNode,
  { incarnation }: Peer,
  question: unknown,
): Promise<unknown> {
  const {
    do: what,
    term,
    shards = [],
    map,
  } = fieldsOf(question, { do: anOrder, term: aTerm, shards: texts, map: someBytes });
  if (what === undefined || !term || (what === 'store' && map === undefined))
    throw badOptions('An order needs the fields "do" and "term", and "store" needs "map".');
  const session = sessions.open(incarnation);
  const isThere = (): boolean => session !== undefined && sessions.open(incarnation) === session;
  // The map is copied, because the message's buffer is reused.
  const order = (what === 'store' ? { do: what, map: Buffer.from(map ?? []) } : { do: what, shards }) as ShardCommand;
  const answer = await agent.jobs.replicas.obey(order, { incarnation, term, isThere });
  return typeof answer === 'object' && what !== 'claim' ? true : answer;
}
