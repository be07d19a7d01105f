// Runs a list of chaos scenarios, each with the runner of its workload.
import type { RunRequest } from './run.ts';
import type { RunReport } from './run-report.ts';
import { runBank } from '../bank/run-bank.ts';
import { runBatch } from '../batch/run-batch.ts';
import { runQueue } from '../queue/run-queue.ts';
import { runScenario } from './run.ts';

function runOne(order: RunRequest): Promise<RunReport> {
  const { bank, queue, strikes, week } = order.scenario;
  if (week !== undefined) return import('../week/run-week.ts').then(({ runWeek }) => runWeek(order));
  if (queue !== undefined) return runQueue(order, queue);
  if (bank !== undefined) return runBank(order, bank);
  return strikes === undefined ? runScenario(order) : runBatch(order);
}

/**
 * Runs several scenarios at a time, each on its own cluster. If a run was late while others used the processors, it proves
 * nothing. It is repeated alone, and only the second report counts.
 */
export async function runAll(
  orders: readonly RunRequest[],
  beside: number,
  heard: (report: RunReport) => void,
  putOff: (report: RunReport) => void = () => undefined,
  run: (order: RunRequest) => Promise<RunReport> = runOne,
): Promise<RunReport[]> {
  const reports: RunReport[] = [];
  const again: RunRequest[] = [];
  const waiting = [...orders];
  const hear = (report: RunReport): void => {
    reports.push(report);
    heard(report);
  };
  const runSome = async (): Promise<void> => {
    for (let order = waiting.shift(); order !== undefined; order = waiting.shift()) {
      const report = await run(order);
      if (report.verdict !== 'not judged' || beside === 1) {
        hear(report);
        continue;
      }
      again.push(order);
      putOff(report);
    }
  };
  await Promise.all(Array.from({ length: beside }, runSome));
  for (const order of again) hear(await run(order));
  return reports;
}
