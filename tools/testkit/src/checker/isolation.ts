// The simulation's invariants about isolation: one job, actor or client does not harm or starve another.
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Cancelling a job that only waits harms no other job. Simulated jobs never block the event loop of their executor. */
export function cancelHarmsNoOtherJob(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.named('job-over').flatMap((event) => {
    const cause = String(event['cause'] ?? '');
    if (!cause.startsWith('blocked event loop of ') || cause.endsWith(` ${event.ref}`)) return [];
    return [{ at: msOf(event), what: `${event.ref} at ${event.on} died with its executor: ${cause}.` }];
  });
}

/** Time in ms before a refusal in which a node must have had no fault, because messages from before may still wait. */
const calmBefore = 3_000;

/** No job is refused for lack of an executor while an idle actor with snapshots occupies one. */
export function idleActorsMakeRoom(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.named('no-executor').flatMap((event) => {
    const at = msOf(event);
    const left = Number(event['idle']) - Number(event['asked']);
    if (left <= 0 || !historyIndex.calm([event.on, `x ${event.on}`], at - calmBefore, at)) return [];
    return [{ at, what: `${event.on} had no executor for a job, although ${left} idle actors kept theirs.` }];
  });
}

/** The callbacks of a request run in the async context of its caller. */
export function callbacksKeepTheirContext(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.named('heard').flatMap((event) => {
    const { request, within, what } = event;
    if (within === request) return [];
    const of = within === undefined ? 'no request' : `request ${String(within)}`;
    return [{ at: msOf(event), what: `${String(what)} of request ${String(request)} ran in the context of ${of}.` }];
  });
}

/** A client that waits for a slot of a lane. */
interface WaitingClient {
  readonly client: string;
  /** Number of slots that each other client has got since. */
  readonly served: Map<string, number>;
}

/** Invariant: clients with the same priority take turns in a lane. None gets two slots while another one waits. */
export function clientsTakeTurns(historyIndex: HistoryIndex): Finding[] {
  const lanes = new Map<string, Map<unknown, WaitingClient>>();
  return historyIndex.among('slot-wanted', 'slot-given', 'slot-left').flatMap((event) => {
    const lane = [event['life'], event['lane'], event['priority']].join(' ');
    const waiting = lanes.get(lane) ?? new Map<unknown, WaitingClient>();
    lanes.set(lane, waiting);
    const client = String(event['client']);
    if (event.event === 'slot-wanted') waiting.set(event['wait'], { client, served: new Map() });
    else waiting.delete(event['wait']);
    if (event.event !== 'slot-given') return [];
    return [...waiting.values()].flatMap(({ client: other, served }) => {
      const slots = (served.get(client) ?? 0) + 1;
      served.set(client, slots);
      // The other client may have earlier jobs in the queue.
      const isNext = [...waiting.values()].find((one) => one.client === other)?.served === served;
      if (other === client || !isNext || slots !== 2 || (served.get(other) ?? 0) > 0) return [];
      const what = `${client} got two slots of the lane "${String(event['lane'])}" of ${event.on} while ${other} waited.`;
      return [{ at: msOf(event), what }];
    });
  });
}
