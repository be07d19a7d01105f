import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { copyPrograms, firstPrograms, root } from '../harness/pages.ts';
import { forRegistry, withNewest } from '../harness/registry.ts';

const lab = new Lab();
afterAll(() => lab.close());

/** With these node-gyp fails, and an addon may not download its binary instead. */
const noCompiler = {
  CC: 'false',
  CXX: 'false',
  MAKE: 'false',
  NODE_GYP_FORCE_PYTHON: 'false',
  npm_config_build_from_source: 'better-sqlite3',
};

/** npm installs and builds the last commit of the workspace for this, which takes minutes and a package registry. */
it('A project that has installed Muster from its Git URL, with the newest npm and no compiler, runs the first programs', async () => {
  const newest = await withNewest('npm', lab.dir);
  const project = join(lab.dir, 'own');
  mkdirSync(project);
  const run = (command: string, ...args: string[]): string => {
    // npm may have its registry from the environment. Its clone is not built, even if this one is.
    const forNpm = { ...process.env, ...lab.env, ...forRegistry, ...newest, ...noCompiler, MUSTER_BUILT: undefined };
    const env = command === 'npm' ? forNpm : lab.env;
    const { stdout, stderr, status } = spawnSync(command, args, { cwd: project, env, encoding: 'utf8' });
    expect(status, stderr).toBe(0);
    return stdout;
  };
  run(
    'npm',
    'install',
    '--allow-git=root',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    `git+${pathToFileURL(root).href}`,
    'lmdb',
  );
  for (const { page, file, prints } of firstPrograms()) {
    copyPrograms(page, project);
    expect(run(process.execPath, file)).toBe(`${prints.join('\n')}\n`);
  }
  const store = "import { openStore } from 'muster/store'; console.log(typeof openStore)";
  expect(run(process.execPath, '--input-type=module', '--eval', store)).toBe('function\n');
  for (const command of ['muster', 'muster-worker'])
    expect(run(`node_modules/.bin/${command}`, '--help')).toContain(`${command} `);
});
