import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { os } from '../os/index.ts';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { privacyOf, readSecretFile } from './privacy.ts';

const folder = mkdtempSync(join(tmpdir(), 'muster-privacy-'));
afterAll(() => rmSync(folder, { recursive: true }));

let files = 0;
function file(mode: number): string {
  files += 1;
  const path = join(folder, String(files));
  writeFileSync(path, 'the secret');
  chmodSync(path, mode);
  return path;
}

/** What cannot be changed here: a file of another user, or on a read-only mount. */
const fixed = '/proc/self/status';

describe('a file', () => {
  it.each([
    [0o600, 'private'],
    [0o640, 'group'],
    [0o644, 'open'],
    [0o666, 'open'],
  ])('of this user with mode %o is %s', (mode, privacy) => {
    const path = file(mode);
    expect(privacyOf(path, { mode: statSync(path).mode, uid: 1_000 })).toBe(privacy);
  });

  it.each([
    [0o440, 0, 'private'],
    [0o644, 0, 'private'],
    [0o664, 0, 'doubtful'],
    [0o644, 1_000, 'doubtful'],
  ])('that cannot be changed, with mode %o and of user %i, is %s', (mode, uid, privacy) => {
    expect(privacyOf(fixed, { mode, uid })).toBe(privacy);
  });
});

describe('a secret', () => {
  it('that all users can read is refused, with what to do', () => {
    const path = file(0o644);
    expect(() => readSecretFile(path)).toThrow(`(mode 0644); run: chmod 600 ${path}`);
  });

  it('that its group can read is read, with one warning', () => {
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const path = file(0o640);
    expect([readSecretFile(path), readSecretFile(path)]).toEqual(['the secret', 'the secret']);
    expect(warned.mock.calls.map(([text]) => text)).toEqual([
      `Not only its owner can read the secret in ${path} (mode 0640).`,
    ]);
    warned.mockRestore();
  });

  it('is not private by its mode where modes mean nothing, and is read with a warning outside the profile', () => {
    const [inside, outside] = [file(0o644), file(0o600)];
    const place = vi.spyOn(os.files, 'isSheltered').mockImplementation((path) => path === inside);
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    onTestFinished(() => [place, warned].forEach((spy) => spy.mockRestore()));
    expect([readSecretFile(inside), readSecretFile(outside)]).toEqual(['the secret', 'the secret']);
    expect(warned.mock.calls.map(([text]) => text)).toEqual([
      expect.stringContaining(`${outside} is outside your user profile`),
    ]);
  });

  it('that is missing, or a directory, is named', () => {
    expect(() => readSecretFile(folder)).toThrow(`"${folder}" is a directory; name a file.`);
    expect(() => readSecretFile(join(folder, 'none'))).toThrow('cannot be read: ENOENT');
  });
});
