// long/sweep-bugs.long.ts has all bugs of the till, and its whole sweeps.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { tillSweeper } from '../harness/till.ts';

const sweep = tillSweeper();
/** With this lease, only a fault ends a session, and a busy machine does not. */
const only = (trials: string): string[] => ['--node-arg=--set=lease=60000', '--only', trials];

describe.concurrent('With Cluster.start, muster chaos', { timeout: 300_000 }, () => {
  it('fails for a request that SIGTERM cuts off, also if the load ignores it', async ({ expect }) => {
    const flags = [...only('sigterm,cut-off'), '--load', 'sh load.sh; true'];
    const { code, output, cwd } = await sweep({ bug: 'drops-requests', flags });
    expect(output).toMatch(/sigterm +failed .*1 failed request.*GET \/sell: cut off/s);
    const page = readFileSync(join(cwd, '.muster/chaos.html'), 'utf8');
    expect(page).toMatch(/<table>.*no-fault.*sigterm.*1 failed request.*<\/table>/s);
    expect(page).not.toContain('coordinator');
    expect(code).toBe(1);
  });

  it('explains that request before Ctrl-C, and still takes --strict', async ({ expect }) => {
    const flags = [...only('sigterm,kill'), '--strict'];
    const { output, errors } = await sweep({ bug: 'drops-requests', flags, stopAt: /Repeat it/ });
    expect(output).toMatch(/sigterm +failed.*GET \/sell: cut off.*--reset /s);
    expect(output).toMatch(/Not tried: all further trials.*\n.*passed, 1 failed, 0 skipped. The sweep is incomplete./);
    expect(errors).toContain('The sweep was interrupted.');
  });

  it('passes an orderly shutdown, and lets live what a fault of your own has started', async ({ expect }) => {
    const fault = 'restart=touch down; (until test -e asked; do sleep 0.1; done; rm down) &';
    const check = '! test -e down || ! touch asked';
    const flags = [...only('sigterm,before-cast/restart'), '--fault', fault, '--check', check];
    const { output, errors, cwd } = await sweep({ flags });
    expect(output).toMatch(/sigterm +passed.*before-cast\/restart +passed/s);
    expect([errors, readFileSync(join(cwd, 'asked'), 'utf8')]).toEqual(['', '']);
  });

  it('lets the timer of a job fire as the service does, and names the option that it cannot use', async ({
    expect,
  }) => {
    const jobs = `import { writeFileSync } from 'node:fs';
      export const order = () => void setTimeout(() => writeFileSync('audit', ''), 300);`;
    const script = `import { existsSync, rmSync } from 'node:fs';
      import { setTimeout as sleep } from 'node:timers/promises';
      import { Cluster } from 'muster';
      const cluster = await Cluster.start('jobs.mjs', { logger: console });
      await cluster.jobs.order();
      while (!existsSync('audit')) await sleep(20);
      rmSync('audit');`;
    const files = { 'jobs.mjs': jobs, 'script.mjs': script, 'check.mjs': '' };
    const { code, output } = await sweep({ isScript: true, files, flags: only('no-fault') });
    expect(output).toMatch(/no-fault +passed.*does not use the option logger, since its nodes write their own log/s);
    expect(code).toBe(0);
  });

  it('poisons no job by its kills, and says what it has covered', async ({ expect }) => {
    const files = {
      'sell.mjs': `export const sell = async (cluster) => void (await cluster.jobs.transfer({ order: 'a' }));`,
    };
    const trials = [10, 20, 30, 99_000].map((ms) => `kill-job/mid-job:${ms}ms@transfer`);
    const { code, output, cwd } = await sweep({
      files,
      flags: ['--only', [...trials, 'add-node', 'kill-job/after-init'].join()],
    });
    expect(output).not.toContain('failed request');
    const page = readFileSync(join(cwd, '.muster/chaos.html'), 'utf8');
    for (const text of [output.slice(output.indexOf('Faults that')), page.slice(0, page.indexOf('<table>'))]) {
      expect(text).toContain('4 trials passed, 1 skipped.');
      expect(text).toContain('Faults that landed: 3 × kill-job.');
      expect(text).toMatch(
        /Not tried: charge, which the load does not run.*\(--only\).*tried: mid-job:99000ms\S+ \(skipped\)/s,
      );
    }
    expect(page.slice(page.indexOf('<table>'))).not.toContain('add-node');
    expect(code).toBe(0);
  });

  it('warns of a file that the next load repairs', async ({ expect }) => {
    const flags = ['--only', 'after-start/kill-job@transfer'];
    const { code, output } = await sweep({ bug: 'half-a-file', flags });
    expect(output).toMatch(
      /kill-job@transfer +passed.*kill-job@transfer would fail with --strict-check.*Half a statement/s,
    );
    expect(code).toBe(0);
  });

  it('kills the real node with the service, and loses the state that it has in memory', async ({ expect }) => {
    // A failing check would be repeated until the timeout.
    const flags = ['--only', 'before-cast/kill', '--check', 'node check.mjs 2>> lost; true'];
    const { output, cwd } = await sweep({ bug: 'state-in-memory', flags });
    expect(output).toMatch(/before-cast\/kill +passed/);
    expect(readFileSync(join(cwd, 'lost'), 'utf8')).toContain('Points were lost');
  });

  it('kills a script halfway, and fails if the job reaches none of its moments', async ({ expect }) => {
    const flags = only('before-last-ack/kill,kill/mid-job:99000ms@transfer');
    const { output, errors } = await sweep({ isScript: true, flags });
    expect(output).toMatch(/ack\/kill +passed.*99000ms\/kill@transfer +skipped/s);
    expect(errors).toContain('All trials of @transfer were skipped.');
  });
});
