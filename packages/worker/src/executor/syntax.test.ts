import { suiteFolder } from '@muster/rigs/cleanup';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { withPosition } from './syntax.ts';

const dir = suiteFolder('muster-syntax-');

/** The URL of a module that would write a file if it ran, and that imports another one with this source. */
async function importing(text: string): Promise<string> {
  await writeFile(join(dir, 'other.mjs'), text);
  const ran = JSON.stringify(join(dir, 'ran'));
  const jobs = join(dir, 'jobs.mjs');
  await writeFile(
    jobs,
    `import './other.mjs';\nimport { writeFileSync } from 'node:fs';\nwriteFileSync(${ran}, '');\n`,
  );
  return pathToFileURL(jobs).href;
}

it('A syntax error contains the file and the line, even in an imported module', async () => {
  const jobs = await importing('export const a = 1;\nexport const b = ;\n');
  const error = (await withPosition(new SyntaxError("Unexpected token ';'"), jobs)) as Error;
  expect(error.message).toMatch(/^Unexpected token ';' \(.*other\.mjs:2\)$/);
  expect(error.stack).toContain('export const b = ;');
});

it('A syntax error that the module has thrown itself is unchanged, and nothing of the module runs to find that out', async () => {
  const jobs = await importing('export const a = 1;\n');
  const error = new SyntaxError('Unexpected end of JSON input');
  expect(await withPosition(error, jobs)).toBe(error);
  await expect(rm(join(dir, 'ran'))).rejects.toMatchObject({ code: 'ENOENT' });
});
