import { rounds } from '@muster/rexi/testing';
import { testFolder } from '@muster/rigs/cleanup';
import { freePort } from '@muster/rigs/servers';
import { Child } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { installMuster } from '../harness/installed.ts';
import { copyPrograms, readPage } from '../harness/pages.ts';
import { lacksPhoto, realPhoto } from '../harness/photo.ts';

const sweeps = rounds(2);

it.skipIf(lacksPhoto())(
  `The README's chaos command passes on the README's server with a real photo, ${sweeps} times in a row`,
  { timeout: sweeps * 600_000 },
  async () => {
    const cwd = testFolder('muster-readme-chaos-');
    installMuster(cwd);
    copyPrograms('README.md', cwd);
    copyFileSync(realPhoto, join(cwd, 'photo.jpg'));
    const [, printed = ''] = /^npx (muster chaos .*)/m.exec(readPage('README.md')) ?? [];
    for (let round = 1; round <= sweeps; round += 1) {
      const PORT = String(await freePort());
      const line = `exec node_modules/.bin/${printed.replace('8080', PORT)}`;
      const command = new Child(spawn(line, { cwd, env: { ...process.env, PORT }, shell: true }));
      onTestFinished(() => void command.signal('SIGTERM'));
      const { code, at } = await command.ended;
      const { output, errors } = command;
      console.log(`Sweep ${round}, ${Math.round((at - command.begun) / 1_000)} s: ${output.split('\n').at(-2)}`);
      expect({ round, code, errors }).toEqual({ round, code: 0, errors: '' });
      expect(output).toMatch(/^Faults that landed: (?=.*× kill[,.])(?=.*× kill-job)/m);
    }
  },
);
