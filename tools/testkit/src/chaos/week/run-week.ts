import { messageOf } from '@muster/base';
import { connect } from 'muster';
import { nodesFromFile } from '@muster/coordinator';
import { Random } from '../../simulation/random.ts';
import { storyOf } from '../batch/run-batch.ts';
import { chaosLab } from '../lab/chaos-lab.ts';
import { now } from '../process/child.ts';
import { ForeignLoad } from '../process/foreign-load.ts';
import { LateError } from '../process/wait.ts';
import { Database } from '../queue/database.ts';
import { broken, type Broken } from '../runs/judge.ts';
import { endRun, type RunRequest } from '../runs/run.ts';
import type { RunReport } from '../runs/run-report.ts';
import { Service } from './service.ts';
import { jobs, WeekCluster } from './week-cluster.ts';
import { steps } from './steps.ts';
import type { Judge } from './user.ts';
import { uses } from './uses.ts';

/** Takes a cluster under load through the steps of the week-long test, and checks all effects after each. */
export async function runWeek({ scenario, seed, week = {} }: RunRequest): Promise<RunReport> {
  const began = now();
  const lab = await chaosLab({ nodes: [], jobs, coordinator: false, seed });
  const [weekCluster, database, foreignLoad] = [
    new WeekCluster(lab, week.from),
    new Database(),
    new ForeignLoad(lab.temporary),
  ];
  const remove = (): void => database.remove();
  // The command exits at a signal, without waiting for its runs.
  process.once('exit', remove);

  const fired: string[] = [];
  const found = new Map<string, Broken>();
  let step = { name: 'start', isFault: false };
  const tell = (text: string): void =>
    week.say?.(`    ${scenario.name}, ${Math.round((now() - began) / 1_000)} s, ${step.name}: ${text}`);
  const fail = (error: unknown): void =>
    void found.set(messageOf(error), { what: `${step.name}: ${messageOf(error)}`, late: error instanceof LateError });
  const judgeOf = (name: string): Judge => ({
    isFault: () => step.isFault,
    allowsErrors: () => step.isFault || weekCluster.hasEarlierBuild,
    report(what) {
      // One of each sort is enough for a user and a step.
      const sort = [step.name, name, what.split(':')[0]].join();
      if (found.has(sort)) return;
      found.set(sort, broken(`${step.name}: ${name} ${what}`));
      tell(`${name} ${what}`);
    },
  });
  const audit = async (service: Service): Promise<void> => {
    await service.each((user) => user.audit());
    const users = [...service.users.values()];
    const acknowledged = users.reduce((sum, { ledger }) => sum + ledger.acknowledged.size, 0);
    const codes = users.flatMap(({ errors }) => errors.splice(0));
    const counts = [...new Set(codes)].map((code) => `${codes.filter((one) => one === code).length} ${code}`);
    tell(`${acknowledged} acknowledgements checked; errors: ${counts.join(', ') || 'none'}`);
  };

  let service: Service | undefined;
  try {
    const url = await database.create();
    if (scenario.week === 'postgres') weekCluster.store = weekCluster.describe(url);
    if (scenario.week === 'lmdb' && week.from === undefined) await weekCluster.useTls();
    await weekCluster.start('n1', 'n2');
    const keys = { secretFile: lab.secretFile, ...weekCluster.tlsOf('coordinator') };
    const dial = () => connect({ nodes: nodesFromFile(weekCluster.listFile), ...keys });
    service = new Service(await Promise.all([dial(), dial(), dial()]), lab.dir, judgeOf);
    // Only the main jobs module is copied beside another build.
    await service.open(Object.keys(uses).filter((name) => name !== 'transfers' || week.from === undefined));
    await audit(service);
    for (const [name, next] of Object.entries(steps)) {
      if (week.steps?.includes(name) === false || next.fits?.(weekCluster) === false) continue;
      step = { name, isFault: next.isFault === true };
      lab.timeline.note('lab', 'note', `the step "${name}" begins`);
      await next.run({ weekCluster, service, database, url, tell, random: new Random(`${name}/${seed}`) });
      await audit(service);
      fired.push(name);
    }
  } catch (error) {
    fail(error);
  }
  await service?.each((user) => user.close()).catch(fail);
  await Promise.all((service?.clusters ?? []).map((cluster) => cluster.close()));
  await Promise.all(weekCluster.listed.map((id) => weekCluster.drain(id).catch(fail)));
  await database.stop();
  process.off('exit', remove);
  remove();
  const [story, missed] = [
    storyOf(lab, { services: [] }, began),
    week.steps?.filter((name) => !fired.includes(name)) ?? [],
  ];
  return endRun({ scenario, seed, lab, foreignLoad, began, violations: [...found.values()], story, fired, missed });
}
