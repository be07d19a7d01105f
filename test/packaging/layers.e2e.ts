import { testFolder } from '@muster/rigs/cleanup';
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { parts, root } from '../harness/root.ts';

/** The files that the linter refuses, of some that each import one module. */
function refused(imports: Readonly<Record<string, string>>): string[] {
  const dir = testFolder('muster-layers-');
  for (const [file, id] of Object.entries(imports)) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), `export { one } from '${id}';\n`);
  }
  const words = [
    join(root, 'node_modules/oxlint/bin/oxlint'),
    '-c',
    join(root, 'scripts/folders.lint.mjs'),
    '-f',
    'json',
  ];
  const { stdout } = spawnSync(process.execPath, words, { cwd: dir, encoding: 'utf8' });
  const { diagnostics } = JSON.parse(stdout) as { diagnostics: { filename: string }[] };
  return diagnostics.map(({ filename }) => filename).toSorted();
}

it('The linter refuses an import from a higher layer or the same one, and allows one from a lower layer', () => {
  const wrong = {
    'features/queue/src/above.ts': 'muster',
    'features/queue/src/beside.ts': '@muster/workflow',
    'features/queue/src/past-the-entry.ts': '@muster/worker',
    'features/sql/src/by-path.ts': '../../../libs/base/src/index.ts',
    'libs/log/src/above.ts': '@muster/rexi',
    'packages/coordinator/src/request/beside.ts': '@muster/worker/jobs',
    'packages/worker/src/pool/above.ts': '@muster/actor/node',
  };
  const right = {
    'features/queue/src/below.ts': '@muster/actor',
    'features/queue/src/entry.ts': '@muster/worker/extension',
    'packages/worker/src/pool/any.test.ts': 'muster',
  };
  expect(refused({ ...wrong, ...right })).toEqual(Object.keys(wrong));
});

it('Each part is in a layer, below the command line', () => {
  const files = parts.filter((part) => part !== 'tools/cli').map((part) => `${part}/src/above.ts`);
  expect(refused(Object.fromEntries(files.map((file) => [file, '@muster/cli'])))).toEqual(files.toSorted());
});
