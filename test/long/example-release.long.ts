import { readFileSync, readlinkSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { examplesIn } from '../harness/examples.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/root.ts';
import { within } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());
const { copies, node, wordsOf, compile } = examplesIn(lab);

describe('The example release', () => {
  const folder = join(copies, 'release');
  const [machines, database] = [join(folder, 'world/machines'), join(folder, 'world/database/customers.json')];
  const muster = join(root, 'lib/cli/bin/muster.js');
  const versions = () => ['a', 'b', 'c'].map((machine) => readlinkSync(join(machines, machine, 'current')));

  /** A command as the README has it; its last line, and whether it has succeeded. */
  async function command(...words: string[]): Promise<string> {
    const program = node('release', [muster, ...words]);
    const { code } = await within(`muster ${words.join(' ')} has ended`, 110_000, program.ended);
    return `${code} ${program.output}`;
  }

  it('fails, continues, pauses, goes live and goes back, as its README says', async () => {
    expect(compile('release')).toBe('');
    const before = readFileSync(database, 'utf8');

    const failed = await command(...wordsOf('release'));
    expect(failed).toMatch(/^1 [^]*The disk of c is full\. -> Remove .*FULL\.[^]*release: failed install-c\n/);
    expect([versions(), readFileSync(database, 'utf8')]).toEqual([
      ['1', '1', '1'],
      expect.stringContaining('language'),
    ]);

    rmSync(join(machines, 'c/FULL'));
    const paused = await command(...wordsOf('release'));
    expect(paused).toMatch(/^0 [^]*install-c: done[^]*release: paused\n/);
    expect(paused).not.toContain('install-a: running');
    expect(await command('runs')).toMatch(/release +paused/);
    expect(await command('runs', 'resume', 'release')).toMatch(/^0 [^]*release: completed\n$/);
    expect(versions()).toEqual(['2', '2', '2']);

    expect(await command('run', 'dist/release.js', '--back-to', 'migrate')).toMatch(/^0 /);
    expect([versions(), readFileSync(database, 'utf8')]).toEqual([['1', '1', '1'], before]);
  });
});
