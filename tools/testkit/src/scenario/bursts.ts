// The simulation's scenario `bursts`: many exclusive streams at once, which compete for slots and executors.
import type { SimRow } from './sim-row.ts';
import { Caller } from './request.ts';
import type { CoordinatorRun } from './workload.ts';

/** Milliseconds between two bursts, on average. */
const every = 4_000;

/** More exclusive streams at once than a node has slots in their lane, which has more slots than the node has executors. */
export function bursts({ coordinator, nodes, note, random, next, open }: CoordinatorRun): void {
  const { cluster, process } = coordinator;
  const caller = new Caller(process, note);
  const ask = (): Promise<void> => {
    const args = { count: 1 + random.int(3), batch: 1, gap: random.int(3) };
    const asked = { request: next(), kind: 'scatter', job: 'rowsAlone', parts: nodes.length, count: args.count };
    const reading = { pause: 0, leave: Infinity };
    return caller.read({ ...asked, expected: ['complete'] }, () => cluster.scatter<SimRow>('rowsAlone', args), reading);
  };
  const goOn = (): void => {
    if (!open() || coordinator.closed) return;
    for (let request = 0; request < 80; request += 1) void ask();
    process.clock.after(random.exponential(every), goOn);
  };
  void cluster.whenUp(nodes.length).then(goOn, goOn);
}
