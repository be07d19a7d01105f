import { ring } from '@muster/coordinator';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Terminal } from './command.ts';
import { main } from './main.ts';

const even = ring({ shards: 4, replicas: 2, nodes: ['a', 'b', 'c', 'd'] });

/** What `muster shards` says of a map, and how it ends. */
async function said(map: unknown, ...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const dir = mkdtempSync(join(tmpdir(), 'muster-shards-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'map.json');
  writeFileSync(file, typeof map === 'string' ? map : JSON.stringify(map));
  const said = { out: '', err: '' };
  const terminal: Terminal = {
    out: (text) => void (said.out += text),
    err: (text) => void (said.err += text),
    isScreen: false,
    pause: () => Promise.resolve(),
    end: new AbortController().signal,
  };
  const code = await main(['shards', file, ...args], terminal, () => '');
  return { code, ...said };
}

describe('muster shards', () => {
  it('prints the shards of a ring, what each node holds, and that it is even', async () => {
    const { out, code } = await said(even);
    const lines = out.split('\n');
    expect([code, lines[0]]).toEqual([0, 'version 1: 4 shards on 4 nodes']);
    expect(lines[2]).toMatch(/^SHARD +SHARE {2}NODES$/);
    expect(lines[3]).toMatch(/^\S+ +25\.0 % {2}[abcd] [abcd]$/);
    expect(lines[8]).toMatch(/^NODE {2}COPIES {2}FIRST +SHARE$/);
    expect(lines[9]).toMatch(/^[abcd] +2 +\d +50\.0 %$/);
    expect(out).toContain('Even: each node has 50.0 %.');
  });

  it('says how far from even a map is, of ranges that it does not know as well', async () => {
    const { out } = await said([
      { id: 1, nodes: ['a', 'b'] },
      { id: 2, nodes: ['a'] },
    ]);
    expect(out).toContain('a          2      2  100.0 %');
    expect(out).toContain(
      'An even spread is 75.0 % per node. The fullest node has 1.33 times that, the emptiest 0.67 times.',
    );
  });

  it('tells the shard of a key, and each share as data', async () => {
    const { out } = await said(even, '--key', 'Kyoto');
    expect(out).toMatch(/^Kyoto is in shard \S+, on [abcd], [abcd]\n$/);
    const [first] = (await said(even, '--json')).out.split('\n');
    expect(JSON.parse(first ?? '')).toMatchObject({ copies: 2, share: 0.5 });
  });

  it.each([
    ['a ring with a hole', { ...even, shards: even.shards.slice(1) }, /nobody|hole|no shard/i],
    ['what is no map', 'x', /cannot be read as a shard map/],
    ['what is no list', { version: 1 }, /shards must be a list/],
  ])('refuses %s, and says why', async (_what, map, says) => {
    const { code, err } = await said(map);
    expect(code).toBe(2);
    expect(err).toMatch(says);
  });

  it('refuses a key where no key has a shard', async () => {
    expect((await said([{ id: 1, nodes: ['a'] }], '--key', 'k')).err).toContain('not a ring');
  });
});
