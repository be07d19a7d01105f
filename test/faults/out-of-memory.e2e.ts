import { describe, expect, it, onTestFinished } from 'vitest';
import { Cgroup, hasCgroup } from '@muster/testkit/cgroup';
import { Project } from '../harness/project.ts';
import { skipsFor } from '../harness/skips.ts';

const lacksCgroups = skipsFor(!hasCgroup('memory') && 'No cgroup can be made: run as root.');

const jobs = `
  import { execFileSync } from 'node:child_process';
  export function hungry() {
    const parts = [];
    // A pause lets the node act before the kernel also on a busy machine.
    const pause = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    while (parts.push(Buffer.alloc(4 * 2 ** 20, 1)) < 125) pause();
  }
  export const hungryProgram = () => void execFileSync(process.execPath, ['-e', \`(\${hungry})()\`]);
  export const killed = () => process.kill(process.pid, 'SIGKILL');
  export const killedProgram = () => void execFileSync('sh', ['-c', 'kill -9 $$']);
  export const double = (n) => 2 * n;`;

/** Returns the output of the service. */
async function runIn512MiB(module: string, code: string): Promise<string> {
  const group = new Cgroup('memory');
  onTestFinished(() => group.close());
  group.limit(512 * 2 ** 20);
  const project = new Project(module);
  project.write(
    'wait.js',
    `import { existsSync } from 'node:fs'; while (!existsSync('enclosed')) await new Promise((go) => setTimeout(go, 20));`,
  );
  const child = project.node(['--import', './wait.js', project.service(code)]);
  group.add([child.pid]);
  project.write('enclosed');
  await child.gone('the service', 270_000);
  return child.output.trim();
}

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

describe.skipIf(lacksCgroups)('When the memory of a container runs out', () => {
  it('the node ends a job with its program although the service is larger, and only those errors name memory', async () => {
    const output = await runIn512MiB(
      jobs,
      `
      const cache = Buffer.alloc(280 * 2 ** 20, 1);
      for (const name of ['killedProgram', 'killed', 'hungryProgram', 'hungry']) {
        const error = await cluster.call(name).catch((error) => error);
        console.log(name, error.code, /container ran out of memory/.test(error.message));
      }
      console.log(await cluster.jobs.double(cache[0]));`,
    );
    expect(output.split('\n')).toEqual([
      'killedProgram job_failed false',
      'killed executor_lost false',
      'hungryProgram limit true',
      'hungry limit true',
      '2',
    ]);
  });
});

describe.skipIf(lacksCgroups)('In a container of 512 MiB', () => {
  it('600 MB of arguments wait for their jobs, which get what the caller had at the time of the call', async () => {
    const output = await runIn512MiB(
      "export function ends(bytes) { blockUntil('called'); return [bytes[0], bytes.at(-1)]; }",
      `const bytes = Buffer.alloc(4_000_000);
      const calls = [];
      for (let n = 0; n < 150; n += 1) {
        calls.push(cluster.jobs.ends(bytes.fill(n)));
        await sleep(0);
      }
      writeFileSync('called', '');
      console.log((await Promise.all(calls)).every(([first, last], n) => first === n && last === n));`,
    );
    expect(output).toBe('true');
  });

  it('the service gives back the memory of its dead buffers', async () => {
    const output = await runIn512MiB(
      'export const double = (n) => 2 * n;',
      `// Small buffers come from malloc's heap, and the last one keeps that from shrinking.
      const burst = () => Array.from({ length: 4_500 }, () => Buffer.alloc(65_536, 1)).slice(-1);
      const buffers = burst();
      const isLarge = () => process.memoryUsage.rss() > 200 * 2 ** 20;
      for (let look = 0; look < 400 && isLarge(); look += 1) await sleep(50);
      console.log(buffers.length, isLarge());`,
    );
    expect(output).toBe('1 false');
  });

  it('an executor keeps little garbage, although its own cgroup hides the limit from Node', async () => {
    const output = await runIn512MiB(
      `import { getHeapSpaceStatistics } from 'node:v8';
      export function churn() {
        const kept = Array.from({ length: 1_000_000 }, (_, n) => ({ n }));
        return kept.length && getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space').space_size;
      }`,
      'console.log((await cluster.jobs.churn()) / 2 ** 20);',
    );
    expect(Number.parseFloat(output)).toBeLessThanOrEqual(8);
  });

  it(
    'actors call a burst of parents whose children are parents, and all keep their state',
    { tags: 'long' },
    async () => {
      const output = await runIn512MiB(
        `import { actor } from 'muster/jobs';
      export const descend = async (depth, { cluster }) => (depth === 0 ? sleep(50) : cluster.jobs.descend(depth - 1));
      const handlers = { add: async ({ items }, depth, { cluster }) => items.push(await cluster.jobs.descend(depth)) };
      export const cart = actor({ isolation: 'shared', init: () => ({ items: [] }), handlers });`,
        `const add = (depth) => Promise.all(Array.from({ length: 60 }, (_, n) => cluster.actors.cart('key ' + n).add(depth).catch(({ code }) => code)));
      for (const depth of [1, 2]) console.log(...new Set(await add(depth)));`,
      );
      expect(output).toBe('1\n2');
    },
  );
});
