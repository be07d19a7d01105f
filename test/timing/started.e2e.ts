// The bounds of "A node inside its service" in docs/guarantees/clean-up.md, with the default constants.
import { now } from '@muster/testkit/chaos';
import { expect, it } from 'vitest';
import { Project } from '../harness/project.ts';
import { until } from '../harness/wait.ts';

it('The jobs of Cluster.start, their programs and its temporary files are gone within 1 s after the service was killed', async () => {
  const project = new Project(`
    import { spawn } from 'node:child_process';
    export function spin() {
      spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' });
      writeFileSync('spins', 'x');
      for (;;);
    }`);
  const service = project.start('await cluster.jobs.spin();');
  await project.read('spins');
  const killed = service.signal('SIGKILL');
  await until('nothing is left', () => project.processes.length + project.temporaryFiles.length === 0);
  expect(now() - killed).toBeLessThan(1_000);
});
