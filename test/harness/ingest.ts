import type { Project } from './project.ts';

/** The jobs of a project whose job `ingest` executes a workflow. Its second step waits for the file `go`. */
export const ingest: string = `
  import { Engine } from '@muster/workflow';
  import { checkpoint } from '@muster/workflow/jobs';
  import { queue } from 'muster/queue';
  export { runs } from '@muster/workflow/jobs';
  export const documents = queue({ lease: 3_000 });
  export const extract = checkpoint(async (id) => { appendFileSync(id, 'extract '); });
  export const embed = checkpoint(async (id) => { writeFileSync(id + '-began', 'yes'); await whenThere('go'); appendFileSync(id, 'embed'); });
  export async function ingest({ id, changed }, ctx) {
    const engine = new Engine(ctx.cluster, { run: id }).register('extract', { args: id }).register('embed', { args: id });
    return (await engine.execute({ changed }).done).status;
  }`;

export async function changeFirstStep(project: Project): Promise<void> {
  project.write('jobs.js', (await project.read('jobs.js')).replace("'extract ');", "'extract '); void 1;"));
}
