// The simulation's invariants about objects on nodes: they keep their bytes, and live exactly as long as their owner.
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Valid reasons for a missing object. */
const misses: ReadonlySet<string> = new Set(['missing', 'evicted', 'lost', 'full', 'timeout', 'cancelled', 'closed']);

/** An object, as its job has reported it to the caller. */
interface Made {
  readonly key: string;
  readonly ref: string;
  readonly size: number;
  /** Whether it belongs to the session, not only to its job. */
  readonly kept: boolean;
  /** When the caller got its key. */
  readonly at: number;
}

function madeIn(historyIndex: HistoryIndex): ReadonlyMap<string, Made> {
  const all = historyIndex.named('object-made').map((event) => ({ ...(event as unknown as Made), at: msOf(event) }));
  return new Map(all.map((made) => [made.key, made]));
}

/** Invariant: a read returns the bytes that were put, or reports that the object is missing. */
export function objectsAreAsPut(historyIndex: HistoryIndex): Finding[] {
  const made = madeIn(historyIndex);
  return historyIndex.named('object-told').flatMap((event) => {
    const key = String(event['key']);
    const object = made.get(key);
    const refused = event['refused'];
    const at = msOf(event);
    if (refused !== undefined) {
      const foreign = event['kind'] === 'drop' && refused === 'foreign';
      return misses.has(String(refused)) || foreign ? [] : [{ at, what: `${key} was refused as ${String(refused)}.` }];
    }
    if (event['size'] === undefined || object === undefined) return [];
    if (event['size'] === object.size && event['whole'] === object.ref.slice(0, object.size)) return [];
    return [
      {
        at,
        what: `${key} has ${String(event['size'])} bytes of ${String(event['whole'])}, which is not what was put.`,
      },
    ];
  });
}

/** When the object's owner has ended: its job, or the session of that job. Undefined: never. */
function ownerEnded(historyIndex: HistoryIndex, { ref, kept, at }: Made): number | undefined {
  const job = historyIndex.jobs.get(ref);
  if (job === undefined) return undefined;
  if (!kept) return job.over;
  const over = job.over ?? at;
  // If the link has broken, the caller may get the key only after the object was lost.
  const lost = historyIndex
    .hitting([`s ${job.node}`], Math.min(over, at), historyIndex.end)
    .filter(({ kind }) => kind === 'store-lost');
  const ended = [...historyIndex.named('session-ended'), ...historyIndex.named('node-down')].filter(
    (event) =>
      event.on === job.node && (event.incarnation ?? job.incarnation) === job.incarnation && msOf(event) >= over,
  );
  const ends = [...ended.map(msOf), ...lost.map((fault) => fault.at)];
  return ends.length === 0 ? undefined : Math.min(...ends);
}

/** An object is released when its owner ends, and cannot be found afterwards. */
export function objectsEndWithOwners(historyIndex: HistoryIndex): Finding[] {
  const made = madeIn(historyIndex);
  return historyIndex.named('object-told').flatMap((event) => {
    const object = made.get(String(event['key']));
    const ended = object && ownerEnded(historyIndex, object);
    if (event['there'] !== true || ended === undefined || Number(event['began']) <= ended + settles) return [];
    return [
      { at: msOf(event), what: `${object?.key} still exists, although its owner ended at ${ended.toFixed(1)} ms.` },
    ];
  });
}

/** Time in ms until an agent has noticed the end of a job. */
const settles = 1_000;

/** An object exists as long as its owner, unless a fault prevents the read. */
export function objectsStay(historyIndex: HistoryIndex): Finding[] {
  const made = madeIn(historyIndex);
  const dropped = new Set(historyIndex.named('object-dropped').map((event) => event['key']));
  return historyIndex.named('object-told').flatMap((event) => {
    const object = made.get(String(event['key']));
    const at = msOf(event);
    const isMiss = event['there'] === false || event['refused'] === 'evicted' || event['refused'] === 'missing';
    if (!isMiss || object?.kept !== true || dropped.has(object.key)) return [];
    if ((ownerEnded(historyIndex, object) ?? Infinity) <= at) return [];
    return [{ at, what: `${object.key} is gone, although its session still exists.` }];
  });
}
