import { describe, expect, it, onTestFinished } from 'vitest';
import { Cgroup, hasCgroup } from '../../packages/testkit/dist/chaos/process/cgroup.js';
import { Project } from '../harness/project.ts';
import { skipsFor } from '../harness/skips.ts';

const lacksCgroups = skipsFor(!hasCgroup('memory') && 'No cgroup can be made: run as root.');

const jobs = `
  import { execFileSync } from 'node:child_process';
  export function hungry() {
    const parts = [];
    while (parts.length < 50) parts.push(Buffer.alloc(10 * 2 ** 20, 1));
  }
  export const hungryProgram = () => void execFileSync(process.execPath, ['-e', \`(\${hungry})()\`]);
  export const killed = () => process.kill(process.pid, 'SIGKILL');
  export const killedProgram = () => void execFileSync('sh', ['-c', 'kill -9 $$']);
  export const double = (n) => 2 * n;`;

it(
  'The kernel prefers the process of a call to that of an actor, and both to the service',
  { timeout: 120_000 },
  async () => {
    const project = new Project(`
    import { readFileSync } from 'node:fs';
    import { actor } from 'muster/jobs';
    export const score = () => Number(readFileSync('/proc/self/oom_score_adj', 'utf8'));
    export const cart = actor({ init: () => ({}), handlers: { score } });`);
    const { output } = await project.run(`
    const { score } = await import('./jobs.js');
    console.log(await cluster.actor('cart', 'a').call('score'), await cluster.jobs.score(), score());`);
    const [ofActor = 0, ofCall = 0, ofService = 0] = output.split(' ').map(Number);
    expect(ofCall).toBe(1_000);
    expect(ofActor).toBeLessThan(ofCall);
    expect(ofActor).toBeGreaterThan(Math.max(ofService, 899));
  },
);

describe.skipIf(lacksCgroups)('When the memory of a container runs out', { timeout: 120_000 }, () => {
  it('the kernel takes a job or its program although the service is larger, and only those errors name memory', async () => {
    const group = new Cgroup('memory');
    onTestFinished(() => group.close());
    group.limit(512 * 2 ** 20);
    const project = new Project(jobs);
    const service = project.service(`
      const cache = Buffer.alloc(280 * 2 ** 20, 1);
      for (const name of ['killedProgram', 'killed', 'hungryProgram', 'hungry']) {
        const error = await cluster.call(name).catch((error) => error);
        console.log(name, error.code, /likely cause .* out of memory/.test(error.message));
      }
      console.log(await cluster.jobs.double(cache[0]));`);
    project.write(
      'wait.js',
      `import { existsSync } from 'node:fs'; while (!existsSync('enclosed')) await new Promise((go) => setTimeout(go, 20));`,
    );
    const child = project.node(['--import', './wait.js', service]);
    group.add([child.pid]);
    project.write('enclosed');
    await child.gone('the service', 90_000);
    expect(child.output.trim().split('\n')).toEqual([
      'killedProgram job_failed false',
      'killed executor_lost false',
      'hungryProgram job_failed true',
      'hungry executor_lost true',
      '2',
    ]);
  });
});
