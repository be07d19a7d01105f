// A `Cluster.start` service with a queue and a dashboard, as an operator meets it.
import type { Child } from '@muster/testkit/chaos';
import { Project } from './project.ts';

const jobs = `
  import { later, queue } from 'muster/queue';
  export const work = queue({ attempts: 1, schedules: { yearly: { job: 'mail', cron: '0 3 29 2 *' } } });
  export const ping = () => 'pong';
  export function mail({ to }, ctx) {
    ctx.log('writing to ' + to);
    ctx.progress({ sentTo: to });
    return { receipt: to };
  }
  export function resize({ file, why = 'no such format' }) {
    throw new Error(why);
  }
  export const linger = () => sleep(600_000);
  export function throttled() {
    throw later(600_000, { holds: 'key' });
  }`;

export const operatedProject = (): Project => new Project(jobs);

export interface OperatedService {
  readonly child: Child;
  /** The page for an operator. */
  readonly url: string;
  /** The same page for an observer. */
  readonly observerUrl: string;
}

let started = 0;

/** `code` runs first, with `cluster` and the queue `work`. The page's `format` hides the word "secret". */
export async function startOperated(project: Project, code: string, options: object = {}): Promise<OperatedService> {
  const file = `port-${(started += 1)}`;
  const service = `
    import { dashboard } from '@muster/dashboard';
    import { createServer } from 'node:http';
    const work = cluster.queue('work');
    ${code}
    const may = ({ url }) => (url.startsWith('/ops/') ? 'operator' : 'observer');
    const format = (text) => text.replaceAll('secret', '***');
    const [page, open] = [false, true].map((showJobData) => dashboard({ cluster, may, format, showJobData }));
    const server = createServer((request, response) => {
      if (request.url === '/ping') return cluster.jobs.ping().then((text) => response.end(text));
      return (request.url.startsWith('/open/') ? open : page).node(request, response);
    }).listen(0, '127.0.0.1', () => writeFileSync('${file}', String(server.address().port)));`;
  const child = project.start(service, { options });
  const origin = `http://127.0.0.1:${await project.read(file)}`;
  return { child, url: `${origin}/ops/`, observerUrl: `${origin}/look/` };
}
