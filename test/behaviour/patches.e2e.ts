import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { readPage } from '../harness/pages.ts';

const program = fileURLToPath(new URL('../fixtures/patches/main.mjs', import.meta.url));
const [, section = ''] = readPage('packages/worker/CLEAN-UP.md').split('## What an executor replaces');
const listed = [...(section.split('\n## ')[0] ?? '').matchAll(/^\| (`.+?`) \|/gm)].flatMap(([, names = '']) =>
  names.replaceAll('`', '').split(', '),
);

async function signsOf(how: string): Promise<Map<string, string>> {
  const { stdout } = await promisify(execFile)(process.execPath, [program, how]);
  return new Map(JSON.parse(stdout) as [path: string, sign: string][]);
}

describe('What an executor replaces of Node', () => {
  it.each(['local', 'start'])('is what CLEAN-UP.md lists, with Cluster.%s', async (how) => {
    const [plain, own] = await Promise.all([signsOf('plain'), signsOf(how)]);
    const replaced = [...new Set([...plain.keys(), ...own.keys()])].filter((path) => own.get(path) !== plain.get(path));
    const isOld = Number.parseInt(process.versions.node) < 24;
    const expected = listed.filter((path) => isOld || path !== 'globalThis.queueMicrotask');
    expect(replaced.toSorted()).toEqual(expected.toSorted());
  });

  it('never grows', () => {
    expect(listed.length, 'Find a way that needs no patch of Node.').toBeLessThanOrEqual(34);
  });
});
