/* oxlint-disable vitest/no-conditional-tests -- CI refuses skipped tests, and these never apply elsewhere */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { os, type HeldName } from './index.ts';

const { sockets } = os;
/** Wine 8 lets a second server make the first instance of a pipe. */
const isExclusive = os.name !== 'windows' || process.env['WINEPREFIX'] === undefined;

async function serve(name: string, word: string): Promise<HeldName> {
  const server = createServer((socket) => socket.on('error', () => undefined).write(word));
  const held = await sockets.listen(server, name);
  onTestFinished(() => held.close());
  return held;
}

async function hear(name: string): Promise<string> {
  const socket = connect(sockets.pathOf(name));
  try {
    return String((await once(socket, 'data'))[0]);
  } finally {
    socket.destroy();
  }
}

/** Another process at the name. Resolves with what kills it. */
async function otherOwner(name: string): Promise<() => Promise<unknown>> {
  const program = `net.createServer((s) => s.on('error', () => {}).write('other')).listen(JSON.parse(process.argv[1]), () => console.log())`;
  const child = spawn(process.execPath, ['-e', program, JSON.stringify(sockets.pathOf(name))]);
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  return () => (child.kill('SIGKILL'), once(child, 'exit'));
}

const nobody = { code: expect.stringMatching(/^(ECONNREFUSED|ENOENT)$/) as string };

describe(`A local socket on ${os.name}`, () => {
  it('is another one for a name that differs only in case, form or punctuation', async () => {
    const id = randomUUID();
    const ends = ['a', 'A', 'a.', 'a/b', String.raw`a\b`, '\u00E9', 'e\u0301', 'x'.repeat(60)];
    for (const end of ends) await serve(id + end, end);
    for (const end of ends) expect(await hear(id + end)).toBe(end);
  });

  it('has nobody before its owner comes and after that has closed, and then takes the next owner', async () => {
    const name = randomUUID();
    await expect(hear(name)).rejects.toMatchObject(nobody);
    const first = await serve(name, 'first');
    first.close();
    await expect(hear(name)).rejects.toMatchObject(nobody);
    await serve(name, 'second');
    first.close();
    expect(await hear(name)).toBe('second');
  });

  it('is free again when its owner was killed', async () => {
    const name = randomUUID();
    const kill = await otherOwner(name);
    expect(await hear(name)).toBe('other');
    await kill();
    await expect(hear(name)).rejects.toMatchObject(nobody);
    await serve(name, 'next');
    expect(await hear(name)).toBe('next');
  });

  if (isExclusive) {
    it('stays with a process that lives', async () => {
      const name = randomUUID();
      await otherOwner(name);
      await expect(serve(name, 'late')).rejects.toMatchObject({ code: 'EADDRINUSE' });
      expect(await hear(name)).toBe('other');
    });

    it('goes to one of many that ask at once after a kill', async () => {
      const name = randomUUID();
      await (
        await otherOwner(name)
      )();
      const ask = (word: string): Promise<unknown> =>
        serve(name, word).then(
          () => word,
          ({ code }: NodeJS.ErrnoException) => code,
        );
      const answers = await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map(ask));
      expect(answers.filter((answer) => answer !== 'EADDRINUSE')).toEqual([await hear(name)]);
    });
  }

  if (os.name === 'macos')
    it('lies where no other user can enter, and leaves no file', async () => {
      const name = randomUUID();
      const path = sockets.pathOf(name);
      (await serve(name, '')).close();
      expect(statSync(dirname(path)).mode & 0o777).toBe(0o700);
      expect([path, `${path}.lock`].filter((file) => existsSync(file))).toEqual([]);
    });
});
