// test/long/readme-install.long.ts has the real Yarn.
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Project } from '../harness/project.ts';
import { root } from '../harness/root.ts';

const preload = `
  const promises = require('node:fs/promises');
  const { open } = promises;
  const missing = () => { throw new Error('Method not implemented.'); };
  promises.open = async (...given) => Object.assign(await open(...given), { sync: missing, datasync: missing, [Symbol.asyncDispose]: undefined });
  require('node:module').syncBuiltinESMExports();`;

it("A durable actor keeps its state, and backups work, with the file handles of Yarn's Plug'n'Play", async () => {
  const project = new Project(`
    import { actor } from 'muster/jobs';
    export const counter = actor({ durable: true, init: () => ({ n: 0 }), handlers: { add: async (state) => (state.n += 1) } });`);
  project.write('handles.cjs', preload);
  const launch = { options: { dataDir: 'state' }, env: { NODE_OPTIONS: `--require ${project.path('handles.cjs')}` } };
  const code = "console.log(await cluster.actors.counter('a').add()); await cluster.close();";
  for (const output of ['1\n', '2\n']) expect(await project.run(code, launch)).toEqual({ code: 0, output, errors: '' });

  for (const words of ['export backup --logs ./state/n1/logs', 'import backup --logs ./restored']) {
    const command = project.node([join(root, 'lib/cli/bin/muster.js'), 'actors', ...words.split(' ')], launch.env);
    expect((await command.gone(words, 90_000)).code, command.errors).toBe(0);
  }
});
