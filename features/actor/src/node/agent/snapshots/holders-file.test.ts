import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { HoldersFile } from './holders-file.ts';

function newPath(): string {
  const dir = mkdtempSync(join(tmpdir(), 'muster-holders-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return join(dir, 'holders.json');
}

it('A disk that serves under a new name does not wait for its former one', async () => {
  const path = newPath();
  await new HoldersFile(path, 'a').add(['a', 'b']);
  const { names, formerNames } = new HoldersFile(path, 'c');
  expect({ names, formerNames }).toEqual({ names: ['c', 'b'], formerNames: ['a'] });
});

it.each([
  ['is damaged', '{', /cannot be read/],
  ['has a later version', '{"version":2}', /Upgrade this node/],
])('A file of holders that %s does not count as empty', (_, text, message) => {
  const path = newPath();
  writeFileSync(path, text);
  expect(() => new HoldersFile(path, 'a').names).toThrow(message);
});
