import { copyFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { installMuster } from '../harness/installed.ts';
import { expectJestToPass } from '../harness/jest.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/root.ts';
import { skipsFor } from '../harness/skips.ts';

const lab = new Lab();
afterAll(() => lab.close());

const jest = join(root, 'test/extras/node_modules/jest/bin/jest.js');

it.skipIf(skipsFor(!existsSync(jest) && 'Jest is missing: node scripts/run.mjs extras.'))(
  'Jest without a configuration loads every entry, tests jobs, and exits by itself',
  async () => {
    const project = join(lab.dir, 'project');
    mkdirSync(project);
    installMuster(project);
    writeFileSync(join(project, 'package.json'), '{ "name": "service" }');
    copyFileSync(join(root, 'test/fixtures/jest/jobs.cjs'), join(project, 'jobs.cjs'));
    copyFileSync(join(root, 'test/fixtures/jest/cases.cjs'), join(project, 'service.test.js'));
    expect(await expectJestToPass(lab, jest, project)).toContain('10 passed, 10 total');
  },
  300_000,
);
