// long/sweep-bugs.long.ts has all bugs of the till, and its whole sweeps.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { tillSweeper } from '../harness/till.ts';

const sweep = tillSweeper();
/** With this lease, only a fault ends a session, and a busy machine does not. */
const only = (trials: string): string[] => ['--node-arg=--set=lease=60000', '--only', trials];

describe.concurrent('With Cluster.start, muster chaos', { timeout: 300_000 }, () => {
  it('warns of a request that SIGTERM cuts off, also if the load ignores it', async ({ expect }) => {
    const flags = [...only('sigterm,cut-off'), '--load', 'sh load.sh; true'];
    const { code, output, cwd } = await sweep({ bug: 'drops-requests', flags });
    expect(output).toMatch(/sigterm +passed .*warning: 1 failed request.*--strict.*GET \/sell: cut off/s);
    const page = readFileSync(join(cwd, '.muster/chaos.html'), 'utf8');
    expect(page).toMatch(/<\/h1>\s*<table>.*no-fault.*sigterm.*1 failed request.*cut-off.*skipped.*<\/table>/s);
    expect(page).not.toContain('coordinator');
    expect(code).toBe(0);
  });

  it('fails for that request with --strict, and explains it before Ctrl-C', async ({ expect }) => {
    const flags = [...only('sigterm,kill'), '--strict'];
    const { output, errors } = await sweep({ bug: 'drops-requests', flags, stopAt: /Repeat it/ });
    expect(output).toMatch(/sigterm +failed.*GET \/sell: cut off.*--reset .*--strict/s);
    expect(errors).toContain('The sweep was interrupted.');
  });

  it('passes an orderly shutdown, and lets live what a fault of your own has started', async ({ expect }) => {
    const fault = 'restart=touch down; (until test -e asked; do sleep 0.1; done; rm down) &';
    const check = '! test -e down || ! touch asked';
    const flags = [...only('sigterm,before-cast/restart'), '--strict', '--fault', fault, '--check', check];
    const { output, errors, cwd } = await sweep({ flags });
    expect(output).toMatch(/sigterm +passed.*before-cast\/restart +passed/s);
    expect([errors, readFileSync(join(cwd, 'asked'), 'utf8')]).toEqual(['', '']);
  });

  it('kills a script halfway, and skips a moment that the job does not reach', async ({ expect }) => {
    const flags = only('before-last-ack/kill,kill/mid-job:99000ms@transfer');
    const { output, errors } = await sweep({ isScript: true, flags });
    expect(output).toMatch(/ack\/kill +passed.*99000ms\/kill@transfer +skipped/s);
    expect(errors).toBe('');
  });
});
