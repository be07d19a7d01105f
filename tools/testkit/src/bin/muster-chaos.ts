#!/usr/bin/env node
/* oxlint-disable no-restricted-globals -- the command's own process: arguments, exit status, real time for its table */
// The command `muster-chaos`: runs fault scenarios on clusters of real processes, and reports the results.
import { badUsage, commaList, group, helpText, option, readFlags, toggle } from '@muster/base/cli';
import { existsSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { reportPage } from '../chaos/report/page.ts';
import { chaosTable, soakTable } from '../chaos/report/tables.ts';
import { closeLabs } from '../chaos/lab/chaos-lab.ts';
import { soak } from '../chaos/soak/soak.ts';
import { planOf } from '../chaos/runs/plan.ts';
import type { QueueRunRequest, WeekRequest } from '../chaos/runs/run.ts';
import type { RunReport } from '../chaos/runs/run-report.ts';
import { runAll } from '../chaos/runs/run-all.ts';
import { rulesLookedAt } from '../chaos/runs/history.ts';
import type { Scenario } from '../chaos/runs/scenario.ts';
import { lacking } from '../chaos/runs/needs.ts';
import { scenarios, skipped } from '../chaos/runs/table.ts';
import { entryIn } from '../chaos/week/week-cluster.ts';
import { steps } from '../chaos/week/steps.ts';
import { orRefuse, say, wholeNumber } from './command.ts';

const command = {
  about: 'muster-chaos: runs random faults against real processes on this machine, and checks what is left.',
  forms: {
    'muster-chaos [options]': 'a run that fails prints the command that repeats it',
    'muster-chaos --scenario queue-lmdb,queue-postgres': 'checks that a queue loses no job, and no attempts overlap',
  },
  flags: {
    scenario: option('A,B', 'only these scenarios'),
    runs: option('N', 'how many runs (default 30, or one for each named scenario)', wholeNumber),
    seed: option('N', 'chooses the faults', wholeNumber, 1),
    beside: option('N', 'how many run at a time (default: one for each processor)', wholeNumber),
    report: option('FILE', 'writes a report as HTML'),
    ...group('Scenarios with a queue', {
      count: option('N', 'passes at least so many jobs through it (default 2000; with --jobs 100)', wholeNumber),
      postgres: option('URL', 'your own server, which is only cut off'),
      jobs: option('FILE', "a module with your own job, in place of Muster's"),
      job: option('NAME', 'the name of that job'),
      args: option('JSON', 'its arguments'),
    }),
    ...group('Scenarios of a week', {
      steps: option('A,B', `only these steps: ${Object.keys(steps).join(', ')}`, commaList),
      from: option('DIR', "in Muster's repository: begins with the nodes of this built checkout of an earlier release"),
    }),
    ...group('In place of runs', {
      list: toggle('lists the scenarios, and those that this machine cannot run'),
      planted: toggle('plants a known bug in each scenario that has one, and checks that the run fails'),
      soak: toggle('runs at 60 % load with a fault each minute, and checks that memory and descriptors stay flat'),
      minutes: option('N', 'how long --soak takes', wholeNumber, 10),
    }),
  },
  notes: [`scenarios: ${scenarios.map(({ name }) => name).join(' ')}`],
};

const given = await orRefuse('muster-chaos', () => readFlags(process.argv.slice(2), command.flags));

// Close the labs on a signal, or their mounts, frozen control groups and cut links would remain.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => void closeLabs().then(() => process.exit(1)));

function chosen(text: string | undefined): readonly Scenario[] {
  if (text === undefined) return scenarios;
  return text.split(',').map((name) => {
    const found = scenarios.find((scenario) => scenario.name === name);
    if (found === undefined) throw badUsage(`Unknown scenario "${name}" (see --list).`);
    return found;
  });
}

/** The options for scenarios with a queue, as they were given. */
const ofQueues = (['count', 'postgres', 'jobs', 'job', 'args'] as const).filter((name) => given[name] !== undefined);

function queueRequest(from: readonly Scenario[]): QueueRunRequest {
  const { count, postgres, jobs: module, job, args } = given;
  if (ofQueues.length > 0 && from.some(({ queue }) => queue === undefined))
    throw badUsage(`--${ofQueues[0]} needs --scenario queue-lmdb, queue-postgres or queue-copies.`);
  if (postgres !== undefined && !(URL.canParse(postgres) && /^postgres(?:ql)?:\/\/[^/]/.test(postgres)))
    throw badUsage('--postgres must be like postgres://user@host:5432/database.');
  const order = { say, postgres, count };
  if ((module ?? job ?? args) === undefined) return order;
  if (module === undefined || job === undefined) throw badUsage('Your own job needs both --jobs FILE and --job NAME.');
  if (!existsSync(module)) throw badUsage(`--jobs names the file "${module}", which does not exist.`);
  try {
    return { ...order, own: { module, job, args: JSON.parse(args ?? '{}') } };
  } catch {
    throw badUsage(`--args must be JSON; got ${args}.`);
  }
}

const ofWeeks = (['steps', 'from'] as const).filter((name) => given[name] !== undefined);

function weekRequest(from: readonly Scenario[]): WeekRequest {
  if (ofWeeks.length > 0 && from.some(({ week }) => week === undefined))
    throw badUsage(`--${ofWeeks[0]} needs --scenario week, week-postgres or both.`);
  const unknown = given.steps?.find((name) => !Object.hasOwn(steps, name));
  if (unknown !== undefined) throw badUsage(`Unknown step "${unknown}" (see --help).`);
  if (given.from !== undefined && entryIn(given.from, '@muster/testkit/chaos') === undefined)
    throw badUsage(`--from must name a built checkout of Muster; ${given.from} is none.`);
  return { say, steps: given.steps, from: given.from };
}

/** Reports what this machine cannot do, so that nobody believes it was tested. */
function impossible(from: readonly Scenario[]): { readonly name: string; readonly why: string }[] {
  const not = from.flatMap((scenario) => {
    const why = scenario.needs === 'postgres' && given.postgres !== undefined ? undefined : lacking(scenario);
    return why === undefined ? [] : [{ name: scenario.name, why }];
  });
  return [...not, ...skipped];
}

function lineOf({ scenario, seed, verdict, cleanUp, bound, took }: RunReport): string {
  const clean = cleanUp === undefined ? '' : `, clean after ${Math.round(cleanUp)} ms of ${bound}`;
  return `${scenario} (seed ${seed}): ${verdict}${clean}, ${(took / 1_000).toFixed(1)} s`;
}

/** Runs the chosen scenarios and prints the report. Returns whether they passed. */
async function many(): Promise<boolean> {
  const from = chosen(given.scenario);
  const { seed, runs = given.scenario === undefined ? 30 : from.length, beside = availableParallelism() } = given;
  const [queue, week] = [queueRequest(from), weekRequest(from)];
  const not = impossible(from);
  const possible = from.filter(({ name }) => !not.some((one) => one.name === name));
  if (beside === 0) throw badUsage('--beside must be 1 or more.');
  const began = performance.now();
  // The address of a database may have a password.
  const same = [...ofQueues, ...ofWeeks]
    .map((name) => ` --${name} ${name === 'postgres' ? 'URL' : `'${String(given[name])}'`}`)
    .join('');
  let count = 0;
  const putOff = ({ scenario, seed: own, violations }: RunReport): void =>
    say(`${scenario} (seed ${own}): late beside another run, so it is repeated alone at the end: ${violations[0]}`);
  const hear = (report: RunReport): void => {
    say(`${String((count += 1)).padStart(String(runs).length)}/${runs} ${lineOf(report)}`);
    for (const violation of report.violations) say(`    ${violation}`);
    if (report.verdict === 'failed' || report.verdict === 'not judged')
      say(`    npm run chaos -- --scenario ${report.scenario} --seed ${report.seed}${same}`);
  };
  const orders = planOf(seed, runs, possible).map((order) => ({ ...order, queue, week }));
  const reports = await runAll(orders, beside, hear, putOff);
  const failed = reports.filter(({ verdict }) => verdict === 'failed').length;
  const notRun = reports.filter(({ verdict }) => verdict === 'not run').length;
  const unjudged = reports.filter(({ verdict }) => verdict === 'not judged').length;
  const took = performance.now() - began;
  say(`\n${chaosTable(reports, scenarios)}\n`);
  say(
    `${reports.length} runs in ${(took / 1_000).toFixed(0)} s, ${failed} failed, ${notRun} not run, ${unjudged} not judged`,
  );
  say(`rules that each history was checked against: ${rulesLookedAt.join(', ')}`);
  for (const { name, why } of not) say(`skipped: ${name}: ${why}`);
  const undrawn = possible.filter(({ name }) => !reports.some(({ scenario }) => scenario === name));
  if (undrawn.length > 0) say(`not chosen in ${runs} runs: ${undrawn.map(({ name }) => name).join(', ')}`);
  if (given.report !== undefined) writeFileSync(given.report, reportPage(reports, not));
  if (unjudged > 0)
    say(
      'runs that were not judged have not passed: something was late while other programs used the machine; repeat them on a quiet machine',
    );
  return failed === 0 && unjudged === 0 && reports.some(({ verdict }) => verdict === 'passed');
}

/** Tests the checks: each planted bug must make its scenario fail. */
async function planted(): Promise<boolean> {
  const { seed } = given;
  const from = chosen(given.scenario).filter(
    (scenario) => scenario.bug !== undefined && lacking(scenario) === undefined,
  );
  if (from.length === 0) throw badUsage(`No bug can be planted in "${given.scenario}".`);
  const orders = from.map((scenario) => ({ scenario, seed, isPlanted: true }));
  const reports = await runAll(orders, 1, ({ scenario, verdict, violations }) => {
    const { bug } = from.find(({ name }) => name === scenario) as Scenario;
    say(`${scenario} (seed ${seed}): ${verdict === 'failed' ? 'caught' : 'NOT CAUGHT'}: ${bug}`);
    for (const violation of violations.slice(0, 3)) say(`    ${violation}`);
  });
  return reports.every(({ verdict }) => verdict === 'failed');
}

function list(): true {
  for (const { name, says } of scenarios) say(`${name.padEnd(34)}${says}`);
  for (const { name, why } of impossible(scenarios)) say(`skipped: ${name}: ${why}`);
  return true;
}

async function runSoak(): Promise<boolean> {
  const { minutes, seed } = given;
  const { courses, load, faults, violations } = await soak({ minutes, seed, say });
  say(`\n${soakTable(courses)}\n`);
  const failed = Object.entries(load.failed).map(([code, count]) => `${count} ${code}`);
  say(
    `${load.answered} calls answered, ${failed.join(', ') || 'none'} failed, ${load.held} skipped because too many were open`,
  );
  const met = Object.entries(faults).map(([name, count]) => `${count} ${name}`);
  say(`faults: ${met.join(', ') || 'none'}`);
  for (const violation of violations) say(violation);
  const judged = courses.filter(({ verdict }) => verdict !== 'too young');
  return violations.length === 0 && judged.length > 0 && judged.every(({ verdict }) => verdict === 'flat');
}

if (given.help) say(helpText(command, process.stdout.columns));
else
  process.exitCode = (await orRefuse('muster-chaos', () =>
    given.list ? list() : given.planted ? planted() : given.soak ? runSoak() : many(),
  ))
    ? 0
    : 1;
