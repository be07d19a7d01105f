// The simulation's invariants about sharded requests: covers, quorums, exclusive jobs and hedging.
import { answerOf, argsOf, sixteenths } from '../scenario/shard-jobs.ts';
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Invariant: no hash of a ring is answered for twice. If the request is complete, each one was answered for. */
export function hashesAnsweredOnce(historyIndex: HistoryIndex): Finding[] {
  const covers = new Map<unknown, Set<number>>();
  return historyIndex.events.flatMap((event) => {
    if (event.on !== 'caller') return [];
    const request = event['request'];
    if (event.event === 'asked' && event['kind'] === 'cover') covers.set(request, new Set());
    const places = covers.get(request);
    if (places === undefined) return [];
    const name = `Request ${String(request)}`;
    const place = Number(event['place']);
    if (event.event === 'row' && places.has(place))
      return [{ at: msOf(event), what: `${name} got hash ${place} twice, the second time from ${event.ref}.` }];
    if (event.event === 'row') places.add(place);
    if (event['how'] !== 'complete' || places.size === sixteenths) return [];
    return [{ at: msOf(event), what: `${name} is complete with ${places.size} of ${sixteenths} hashes.` }];
  });
}

/** The result of a quorum was the answer of enough replicas. */
export function quorumsAgree(historyIndex: HistoryIndex): Finding[] {
  const asked = new Map(historyIndex.named('asked').map((event) => [event['request'], event]));
  const opinions = jobsByArgs(historyIndex, 'opinion');
  return historyIndex.named('row').flatMap((event) => {
    const request = asked.get(event['request']);
    if (request?.['kind'] !== 'quorum') return [];
    const says = answerOf(event.ref ?? '');
    const all = opinions.get(argsOf(request['request'])) ?? [];
    const same = all.filter(({ ref = '' }) => historyIndex.jobs.get(ref)?.how === 'reply' && answerOf(ref) === says);
    if (same.length >= Number(request['read'])) return [];
    const what = `Request ${String(request['request'])} got "${says}", which was the answer of ${same.length} replicas instead of ${String(request['read'])}.`;
    return [{ at: msOf(event), what }];
  });
}

/** An exclusive job never runs twice at the same time. */
export function exclusiveRunsAlone(historyIndex: HistoryIndex): Finding[] {
  return [...jobsByArgs(historyIndex, 'alone').values()].flatMap((all) =>
    all.flatMap((event, i) => {
      const at = msOf(event);
      const before = all.slice(0, i).find(({ ref = '' }) => (historyIndex.jobs.get(ref)?.over ?? Infinity) > at);
      return before === undefined || wasStopped(historyIndex, before.on, at)
        ? []
        : [{ at, what: `${event.ref} started at ${event.on} while ${before.ref} ran at ${before.on}.` }];
    }),
  );
}

/** Without faults, only a limited share of the requests is hedged. */
export function hedgesLimited(historyIndex: HistoryIndex): Finding[] {
  const trouble = Math.min(...historyIndex.faults.map(({ at }) => at));
  let [asked, begun] = [0, 0];
  for (const event of historyIndex.events) {
    if (msOf(event) >= trouble) break;
    if (event.event === 'asked' && event['kind'] === 'hedged') asked += 1;
    if (event.event !== 'job-begun' || event['job'] !== 'unhurried') continue;
    begun += 1;
    if (begun > asked * 1.05 + 1e-6)
      return [{ at: msOf(event), what: `${asked} hedged requests have started ${begun} jobs.` }];
  }
  return [];
}

/** The starts of a job, grouped by request. The history keeps the first bytes of the arguments, which name it. */
function jobsByArgs(historyIndex: HistoryIndex, job: string): Map<string, HistoryEvent[]> {
  const jobs = new Map<string, HistoryEvent[]>();
  for (const event of historyIndex.named('job-begun')) {
    if (event['job'] !== job) continue;
    const [args = ''] = /\d+\.$/.exec(Buffer.from(String(event['args']), 'hex').toString('latin1')) ?? [];
    const same = jobs.get(args);
    if (same === undefined) jobs.set(args, [event]);
    else same.push(event);
  }
  return jobs;
}

/** Whether the node was stopped recently. Then its jobs may exceed every bound. */
function wasStopped(historyIndex: HistoryIndex, node: string, at: number): boolean {
  return historyIndex.hitting([node], at - 20_000, at).some(({ kind }) => kind.startsWith('stop'));
}
