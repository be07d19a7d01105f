import { defaults } from '@muster/rexi';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { acknowledgedTransfersStay, moneyIsConserved } from '../../checker/bank.ts';
import { HistoryIndex } from '../../checker/history-index.ts';
import { Random } from '../../simulation/random.ts';
import { storyOf } from '../batch/run-batch.ts';
import { chaosLab } from '../lab/chaos-lab.ts';
import { now } from '../process/child.ts';
import { ForeignLoad } from '../process/foreign-load.ts';
import { LateError } from '../process/wait.ts';
import { broken, type Broken } from '../runs/judge.ts';
import { endRun, sentence, type RunRequest } from '../runs/run.ts';
import type { RunReport } from '../runs/run-report.ts';
import type { BankStrike, Scenario } from '../runs/scenario.ts';
import { Bank, writeJobs } from './bank.ts';
import { startLogServer } from './log-server.ts';

const strikes: readonly BankStrike[] = ['kill', 'drain', 'unlist', 'roll-back', 'partition'];

/** Runs the bank workload, injects each kind of fault into its nodes once, and audits the accounts. */
export async function runBank(order: RunRequest, store: NonNullable<Scenario['bank']>): Promise<RunReport> {
  const server = store === 'lmdb' ? undefined : await startLogServer(store);
  const dir = mkdtempSync(join(tmpdir(), 'muster-bank-'));
  try {
    return await run(order, join(dir, 'jobs.mjs'), server === undefined ? [] : ['--logs', server.file]);
  } finally {
    rmSync(dir, { recursive: true, force: true });
    await server?.stop();
  }
}

async function run({ scenario, seed }: RunRequest, jobs: string, args: readonly string[]): Promise<RunReport> {
  const began = now();
  const random = new Random(`${scenario.name}/${seed}`);
  writeJobs(jobs);
  const lab = await chaosLab({ nodes: 3, jobs, args: ['--spares', '1', ...args], coordinator: false, seed });
  const foreignLoad = new ForeignLoad(lab.temporary);
  const bank = new Bank(lab, jobs, random.fork('bank'));
  const violations: Broken[] = [];
  const fired: BankStrike[] = [];
  let blow = now();
  try {
    await bank.begin();
    blow = now();
    for (const strike of random.shuffled(strikes)) {
      await bank.strike(strike);
      fired.push(strike);
    }
    const sum = await bank.audit();
    if (sum !== 0) violations.push(broken(`The balances add up to ${sum} instead of 0.`));
    const historyIndex = new HistoryIndex(bank.history.events, defaults);
    for (const { what } of [...moneyIsConserved(historyIndex), ...acknowledgedTransfersStay(historyIndex)].slice(0, 10))
      violations.push(broken(what));
  } catch (error) {
    violations.push({ what: sentence(error), late: error instanceof LateError });
  }
  await bank.close();
  const story = storyOf(lab, { services: [] }, blow);
  return endRun({ scenario, seed, lab, foreignLoad, began, violations, story, fired });
}
