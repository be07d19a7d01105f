// Reports the warnings that jobs send to the service, each text only once, and only if it applies to the request.
import { warn } from '@muster/base';
import type { JobWarning, Selection } from '@muster/rexi';
import type { NodeOwner } from './node-owner.ts';

/** Jobs choose the texts, so there is a limit. */
const maxWarnings = 1_000;

export type WarnOfJob = (
  warning: JobWarning & { readonly message: string },
  request: {
    readonly job: string;
    readonly parts: readonly { readonly shard: unknown }[];
    readonly selection?: Selection | undefined;
  },
) => void;

/** Forwards each warning about a job to the service only once. */
export function jobWarnings(report: NodeOwner['warn'] = (text, code) => warn(text, { code })): WarnOfJob {
  const warned = new Set<string>();
  return ({ message, code, overShards, ordersKey }, { job, parts, selection = {} }) => {
    const text = overShards ? `The job "${job}" ran on several shards. ${message}` : message;
    if (warned.has(text) || warned.size >= maxWarnings) return;
    if (overShards && parts.every(({ shard }) => shard === parts[0]?.shard)) return;
    if (ordersKey !== undefined && !ordersBy(selection, ordersKey)) return;
    warned.add(text);
    report(text, code);
  };
}

/**
 * Whether a selection depends on the order of this element of the key. A limit without an order takes the first keys.
 */
function ordersBy({ where = [], orderBy = [], limit = Infinity }: Selection, index: number): boolean {
  return (
    orderBy.some((by) => (typeof by === 'object' ? by.field : by) === index) ||
    where.some(([field, relation]) => field === index && /^[<>]/.test(relation)) ||
    (orderBy.length === 0 && limit !== Infinity)
  );
}
