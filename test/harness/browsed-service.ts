// Services with a dashboard, whose jobs are those of fixtures/jobs/browsed.mjs.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Child } from '@muster/testkit/chaos';
import { Project } from './project.ts';

export const browsedJobs: string = fileURLToPath(new URL('../fixtures/jobs/browsed.mjs', import.meta.url));

/** It also has the queue `work`, for which nodes would need their peers. */
export function browsedProject(): Project {
  return new Project(`${readFileSync(browsedJobs, 'utf8')}
    import { queue } from '@muster/queue';
    export const work = queue();`);
}

let started = 0;

/**
 * Starts a service that runs `code`, and then serves its dashboard: for operators at `url`, and for observers at
 * `url + 'observer/'`. The dashboard has the definitions of the workflows whose names begin with `release`.
 */
export async function startBrowsed(
  project: Project,
  code: string,
  options: object = {},
): Promise<{ readonly url: string; readonly child: Child }> {
  const file = `url-${(started += 1)}`;
  const child = project.start(
    `import { createServer } from 'node:http';
    import { dashboard } from '@muster/dashboard';
    import { Engine } from '@muster/workflow';
    const engineOf = (run) => new Engine(cluster, { run }).register('build').register('install').register('publish');
    const page = dashboard({
      cluster,
      may: ({ url }) => (url.startsWith('/observer/') ? 'observer' : 'operator'),
      format: (text) => text.replaceAll('ann@example.com', '[mail]'),
      workflows: (name) => (name.startsWith('release') ? engineOf(name) : undefined),
    });
    ${code};
    const server = createServer(page.node).listen(0, '127.0.0.1', () =>
      writeFileSync('${file}', 'http://127.0.0.1:' + server.address().port + '/'),
    );`,
    { options },
  );
  return { url: await project.read(file), child };
}
