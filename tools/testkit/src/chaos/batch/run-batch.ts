import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '../../simulation/random.ts';
import { chaosLab, type ChaosLab } from '../lab/chaos-lab.ts';
import { now } from '../process/child.ts';
import { ForeignLoad } from '../process/foreign-load.ts';
import { LateError } from '../process/wait.ts';
import { broken, type Broken } from '../runs/judge.ts';
import { endRun, sentence, type RunRequest } from '../runs/run.ts';
import type { RunReport } from '../runs/run-report.ts';
import { lifeOf, storyOfNodes, type Story } from '../runs/story.ts';
import { lease, Pipeline } from './pipeline.ts';
import { brokenPromises } from './promises.ts';

const jobs = new URL('./jobs.js', import.meta.url);
const forgetfulJobs = new URL('./forgetful-jobs.js', import.meta.url);

/** Kills the parts of a pipeline at random while rows go through it, and checks the results that its services got. */
export async function runBatch({ scenario, seed, isPlanted = false }: RunRequest): Promise<RunReport> {
  const began = now();
  const random = new Random(`${scenario.name}/${seed}`);
  const lab = await chaosLab({
    nodes: 3,
    jobs: isPlanted ? forgetfulJobs : jobs,
    args: ['--spares', '1'],
    coordinator: false,
    seed,
  });
  const foreignLoad = new ForeignLoad(lab.temporary);
  const violations: Broken[] = [];
  const pipeline = new Pipeline(lab, random.fork('services'), isPlanted);
  const strikes = random.shuffled(scenario.strikes ?? []);
  let blow = now();
  try {
    await pipeline.begin();
    blow = now();
    for (const strike of strikes) {
      await pause(random.between(100, 1_500));
      if (pipeline.isCaught) break;
      await pipeline.strike(strike);
    }
    await pipeline.end();
  } catch (error) {
    violations.push({ what: sentence(error), late: error instanceof LateError });
  }
  violations.push(...brokenPromises(pipeline.notes, lease).map(broken));
  for (const service of pipeline.services) service.signal('SIGKILL');
  const story = storyOf(lab, pipeline, blow);
  const missed = strikes.filter((strike) => !pipeline.fired.has(strike));
  return endRun({ scenario, seed, lab, foreignLoad, began, violations, story, fired: [...pipeline.fired], missed });
}

export function storyOf(lab: ChaosLab, { services }: Pick<Pipeline, 'services'>, blow: number): Story {
  const story = storyOfNodes(lab, blow);
  const spans = services.map((one) => ({
    ...lifeOf('services', one, story.to),
    what: `${one.order.role} (process ${one.pid})`,
  }));
  return { ...story, spans, links: [] };
}
