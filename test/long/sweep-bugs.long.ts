// fixtures/till/README.md says how to add a bug.
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { exec } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, it, vi } from 'vitest';
import { root } from '../harness/root.ts';
import { kindsOfNode, tillSweeper, type TillSweep } from '../harness/till.ts';

interface Bug extends Omit<TillSweep, 'stopAt'> {
  readonly bug: string;
  /** What the explanation of the first failed trial must say. It begins with the name of that trial. */
  readonly says: RegExp;
  /** A step, a fault or a job. It only saves time: without it, the whole sweep runs up to its first failure. */
  readonly only?: string;
}

const bugs: readonly Bug[] = [
  { bug: 'charges-twice', only: '@charge', says: /kill-node@charge: .*Twice in charges/s },
  { bug: 'drops-requests', only: 'sigterm', says: /sigterm: .*GET \/sell: cut off/s },
  { bug: 'unsafe-fourth-second', only: 'mid-job', says: /mid-job:\d{4}ms\/kill@transfer: .*off by -10/s },
  { bug: 'detached-child', only: 'kill', says: /process \d+ of service \(sleep 321\)/ },
  { bug: 'not-idempotent', only: 'kill-job,kill-node', says: /@transfer: .*Twice in ledger/s },
  { bug: 'script-keeps-lock', isScript: true, only: 'kill', says: /\/kill.*EEXIST/s },
  { bug: 'ignores-client', only: 'client-leaves', says: /@transfer: .*went on after its client had left/s },
  { bug: 'leaves-receipt', only: 'client-leaves', says: /client-leaves.*receipt-/s },
  { bug: 'unhandled-rejection', only: 'client-leaves', says: /client-leaves.*has ended with exit code 1/s },
  // A busy machine shifts a job by more than the 10 ms in which this one is unsafe.
  { bug: 'claims-before-charging', only: '@charge', flags: ['--for', '10m'], says: /@charge: .*Never charged/s },
  { bug: 'done-too-early', only: '@charge', says: /@charge: .*Done, but never charged/s },
  {
    bug: 'half-a-file',
    only: 'mid-job@transfer',
    flags: ['--strict-check'],
    says: /until the load had run again.*Half a statement/s,
  },
  { bug: 'job-keeps-lock', only: '@charge', says: /@charge: .*EEXIST/s },
  { bug: 'closes-cluster-first', only: 'sigterm', says: /sigterm: .*GET \/sell.*503/s },
  { bug: 'drops-short-requests', only: 'sigterm', says: /sigterm: .*GET \/sell: cut off/s },
  { bug: 'answers-400', only: 'sigterm', says: /sigterm: .*GET \/sell: 400/s },
  { bug: 'waits-for-lock', only: 'kill-node/mid-job@charge', says: /@charge: .*does not finish any more/s },
];

/** Each seed has another kind of cluster, unless a row names one. */
const ways = [
  { seed: '1', cluster: 'start' },
  { seed: '2', cluster: 'local' },
  { seed: '3', cluster: 'connect' },
] as const;

/** The till with another body of the job `transfer`. */
function transferWith(body: string): Record<string, string> {
  const jobs = `import { setTimeout as sleep } from 'node:timers/promises';
    import { job } from 'muster/jobs';
    import { read, write } from './books.mjs';
    export * from './correct/jobs.mjs';
    export const transfer = job({ idempotent: true, async run({ order }) { ${body} } });`;
  return { 'jobs.mjs': jobs };
}

/** A fault that only tells a job that the sweep has measured it. */
const faster = ['--fault', 'faster=echo yes > data/faulted'];

const sweep = tillSweeper();
/** A failing check is repeated for so long. */
const impatient = ['--timeout', '15000'];
// Sweeps mostly wait.
vi.setConfig({ maxConcurrency: 4 });

describe.concurrent.each(ways)('With the seed $seed and $cluster, muster chaos', ({ seed, cluster }) => {
  const usual = ['--seed', seed];

  it('passes the correct service', async ({ expect }) => {
    const { code, output, errors, ms } = await sweep({ cluster, flags: usual });
    console.log(`${cluster}: ${Math.round(ms / 1_000)} s\n${output}`);
    expect([errors, code]).toEqual(['', 0]);
    expect(output).toMatch(/kill-node@charge +passed.*sigterm +passed/s);
    expect(output).toMatch(/mid-job:\S+@transfer +passed/);
  });

  it.for(bugs)('names the bug $bug', async ({ says, only, flags = [], ...row }, { expect }) => {
    const all = [...usual, ...impatient, ...(only === undefined ? [] : ['--only', only]), ...flags];
    const { code, output, errors } = await sweep({ cluster, ...row, flags: all, stopAt: /Repeat it: / });
    expect(output + errors).toMatch(/no-fault +passed.* failed \(/s);
    expect(output.slice(output.indexOf(' failed ('))).toMatch(says);
    expect(code).toBe(1);
  });
});

describe.concurrent('muster chaos', () => {
  it('passes the correct script', async ({ expect }) => {
    const { code, output, errors } = await sweep({ cluster: 'local', isScript: true });
    expect([errors, code]).toEqual(['', 0]);
    expect(output).toMatch(/mid-job:\d+ms\/kill +passed.*sigterm +passed.*local-nodes +passed/s);
  });

  it.skipIf(lacksPostgres())(
    'names a double charge of a job that comes through an inbox',
    async ({ expect, onTestFinished }) => {
      const server = await startPostgres();
      onTestFinished(() => server.stop());
      const flags = [
        ...impatient,
        '--only',
        'sigterm,before-last-ack@charge',
        '--reset',
        `echo ${server.url} > data/database`,
      ];
      const { errors, cwd } = await sweep({ bug: 'charges-twice-by-inbox', flags });
      expect(readFileSync(join(cwd, '.muster/chaos.html'), 'utf8')).toContain('SIGTERM. The job was charge');
      expect(errors).toMatch(/kill-node@charge: .*Twice in charges/s);
    },
  );

  it.skipIf(lacksPostgres())('waits for an inbox as long as --timeout says', async ({ expect, onTestFinished }) => {
    const server = await startPostgres();
    onTestFinished(() => server.stop());
    // The service answers at once, and commits 7 s later.
    const sell = readFileSync(join(root, 'test/fixtures/till/bugs/charges-twice-by-inbox/sell.mjs'), 'utf8').replace(
      /await transaction.query\('commit'\);.*end\(\);/s,
      "setTimeout(() => transaction.query('commit').then(() => transaction.end()), 7_000);",
    );
    const flags = ['--only', 'sigterm', '--reset', `echo ${server.url} > data/database`];
    const { output } = await sweep({ bug: 'charges-twice-by-inbox', files: { 'sell.mjs': sell }, flags });
    expect(output).toMatch(/no-fault +passed.*sigterm +passed/s);
  });

  it('fails if no fault has hit a chosen job', async ({ expect }) => {
    const { errors } = await sweep({ flags: ['--only', 'leaks,kill-node@chrage'] });
    expect(errors).toContain('All trials of @chrage,kill,kill-both were skipped');
  });

  it('repeats no job whose repetition at its end is skipped', async ({ expect }) => {
    const flags = ['--only', 'leaks,kill-job', '--skip', 'before-last-ack/kill-node@transfer'];
    expect(await sweep({ bug: 'not-idempotent', flags })).toMatchObject({ code: 0 });
  });

  it('goes on after wrong data, and prints a command that repeats the failure', async ({ expect }) => {
    const flags = [...impatient, '--only', 'mid-job:150ms/kill-job@transfer,sigterm'];
    const { output, cwd, env } = await sweep({ bug: 'not-idempotent', flags });
    expect(output).toMatch(/kill-job@transfer +failed.*sigterm +passed/s);
    const [, line] = /Repeat it: npx (.*)/.exec(output) ?? [];
    const again = promisify(exec)(`echo 'wrong 1' > data/ledger; ../node_modules/.bin/${line}`, { cwd, env });
    await expect(again).rejects.toThrow(/\nmid-job:150ms\/kill-job@transfer: .*Twice in ledger/s);
  });

  it('chooses its moments by the warm job, although the first run was slow', async ({ expect }) => {
    const { output } = await sweep({ flags: ['--only', 'kill-job', '--reset', 'echo 3000 > data/warm-up'] });
    expect(output).toMatch(/\d +mid-job:\d{1,3}ms\/kill-job@transfer +passed/);
    expect(output).not.toMatch(/mid-job:\d{4}ms/);
  });

  it('measures a job again that has become faster since', async ({ expect }) => {
    const files = transferWith(`await sleep(read('faulted').length === 0 ? 1_500 : 300);`);
    const { output } = await sweep({ files, flags: ['--only', 'before-cast/faster,kill-job', ...faster] });
    expect(output).toMatch(/skipped.*\+ +mid-job:\d{1,3}ms\/kill-job@transfer +passed/s);
  });

  it('tries a moment twice more that the job has not reached', async ({ expect }) => {
    // The first trial has two runs, and the next two are too short.
    const files = transferWith(`if (read('faulted').length > 0) write('later', order);
      await sleep([3, 4].includes(read('later').length) ? 0 : 600);`);
    const flags = ['--only', 'before-cast/faster,kill/mid-job:400ms@transfer', ...faster];
    const { output, cwd } = await sweep({ files, flags });
    expect(output).toMatch(/mid-job:400ms\/kill@transfer +passed/);
    expect(readFileSync(join(cwd, 'data/later'), 'utf8').match(/\n/g)).toHaveLength(6);
  });

  it('names work that is marked as done 15 ms before the end of a longer job', async ({ expect }) => {
    const jobs = transferWith(`if (read('done').includes(order)) return;
      await sleep(300);
      write('done', order);
      await sleep(15);
      write('charges', order);`);
    const sell = `export const sell = async (cluster) => void (await cluster.jobs.transfer({ order: crypto.randomUUID() }));`;
    const files = { ...jobs, 'sell.mjs': sell };
    // Only a quiet machine keeps the length of a job within 15 ms.
    const flags = [...impatient, '--only', 'kill-job', '--for', '5m'];
    const { output } = await sweep({ bug: 'done-too-early', files, flags, stopAt: /Repeat it: / });
    expect(output).toMatch(/kill-job@transfer: .*Done, but never charged/s);
  });

  it.for(kindsOfNode)('with %s, kills a job of no length, and so passes', async ([, node], { expect }) => {
    const flags = [...node, '--only', 'after-start/kill@transfer'];
    const { code, output } = await sweep({ files: transferWith(''), flags });
    expect([code, output]).toEqual([0, expect.stringContaining('Faults that landed: 1 × kill.')]);
  });

  it.for([
    ['only adds queued jobs', `cluster.queue('billing').jobs.charge.add({ order: crypto.randomUUID() })`, 'charge'],
    ['only calls an actor', `cluster.actors.till('a').sell()`, 'till.sell'],
  ])('kills a service that %s while its job runs', async ([, call, job], { expect }) => {
    const files = {
      'jobs.mjs': `import { actor } from 'muster/jobs';
        import { setTimeout as sleep } from 'node:timers/promises';
        import { read, write } from './books.mjs';
        export * from './correct/jobs.mjs';
        // Only its first run takes any time.
        export const charge = ({ order }) => (read('charges').length > 0 ? null : sleep(200).then(() => write('charges', order)));
        export const till = actor({ init: () => ({}), handlers: { sell: () => 'sold' } });`,
      'sell.mjs': `export const sell = async (cluster) => void (await ${call});`,
    };
    const { code, cwd } = await sweep({ files, flags: ['--only', 'after-start/kill'] });
    expect(readFileSync(join(cwd, '.muster/chaos.html'), 'utf8')).toContain(`is killed. The job was ${job} `);
    expect(code).toBe(0);
  });

  it('fails if no kill of the service has landed', async ({ expect }) => {
    const { code, errors } = await sweep({ flags: ['--only', 'sigterm,after-init'] });
    expect([code, errors]).toEqual([1, expect.stringContaining('kill,kill-both were skipped')]);
  });

  it.for(kindsOfNode)('with %s, takes no lane down by twelve kills of a job', async ([, node], { expect }) => {
    const files = {
      'sell.mjs': `export const sell = async (cluster) => void (await cluster.jobs.transfer({ order: 'a' }));`,
    };
    const only = Array.from({ length: 12 }, (_, at) => `mid-job:${10 + at}ms/kill-job@transfer`).join();
    const { output } = await sweep({ files, flags: [...node, '--only', only, '--check', 'true'] });
    expect(output).toContain('13 trials passed, 0 skipped.');
    // The job is repeated, so only a refusal could fail a request.
    expect(output).not.toContain('failed request');
  });

  it('does not count its kills as the crashes of an actor', async ({ expect }) => {
    const files = {
      'jobs.mjs': `import { setTimeout as sleep } from 'node:timers/promises';
        import { actor } from 'muster/jobs';
        const restart = { maxRestarts: 1, withinMs: 600_000 };
        export const till = actor({ restart, init: () => ({}), handlers: { sell: () => sleep(300, 'sold') } });`,
      'sell.mjs': `export const sell = (cluster) => cluster.actors.till('a').sell();`,
    };
    const { code, output } = await sweep({ files, flags: [...impatient, '--only', 'kill-job'] });
    expect([code, output]).toEqual([0, expect.stringMatching(/[3-9] × kill-job/)]);
  });

  it('only warns of a check that waits for the next load', async ({ expect }) => {
    const check = `until test "$(tail -1 data/statement)" = end; do sleep 0.1; done`;
    const flags = [...impatient, '--only', 'after-start/kill-job@transfer', '--check', check];
    const { code, output } = await sweep({ bug: 'half-a-file', flags });
    expect([code, output]).toEqual([0, expect.stringContaining('would fail with --strict-check')]);
  });

  it('tries further moments until the time of --for is over', async ({ expect }) => {
    const { output, code } = await sweep({ flags: ['--only', 'kill-job', '--for', '40s'] });
    expect(new Set(output.match(/mid-job:\d+ms/g)).size).toBeGreaterThan(3);
    expect(code).toBe(0);
  });

  it('explains a check that is still failing at Ctrl-C', async ({ expect }) => {
    const check = 'mkdir once || { mkdir twice || kill -INT $PPID; echo wrong row; false; }';
    const { output, errors, cwd } = await sweep({ flags: ['--only', 'sigterm', '--check', check] });
    for (const text of [output, readFileSync(join(cwd, '.muster/chaos.html'), 'utf8')])
      expect(text).toMatch(/Interrupted before the check had passed.*\n *wrong row/s);
    expect(errors).toContain('The sweep was interrupted.');
  });
});
