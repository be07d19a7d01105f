import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, sep } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { savesOf, sourcesOf } from './sources.ts';

let dir: string;
beforeEach(() => void (dir = realpathSync(mkdtempSync(join(tmpdir(), 'muster-sources-')))));
afterEach(() => rmSync(dir, { recursive: true }));

function save(file: string, text: string): string {
  const path = join(dir, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

const found = (module: string): string[] =>
  Array.from(sourcesOf(module), (path) => relative(dir, path).replaceAll(sep, '/'));

describe('The files of a jobs module', () => {
  it('are those that it imports, and theirs, once each', () => {
    const jobs = save('jobs.mjs', `import a from './a.mjs';\nexport * from "./lib/b.mjs";\nawait import('./c.json');`);
    save('a.mjs', `import './lib/b.mjs'; import './jobs.mjs';`);
    save('lib/b.mjs', `import '../d.ts'; import { readFile } from 'node:fs';`);
    expect(found(jobs).toSorted()).toEqual(
      expect.arrayContaining(['a.mjs', 'c.json', 'd.ts', 'jobs.mjs', 'lib/b.mjs']),
    );
  });

  it('include those whose name follows a comment, or stands in backticks', () => {
    const jobs = save('jobs.mjs', 'await import(/** @vite-ignore */ "./a.mjs"); await import(`./b.mjs`);');
    expect(found(jobs)).toEqual(expect.arrayContaining(['a.mjs', 'b.mjs']));
  });

  it('include those that are missing, whatever ending they may get', () => {
    const jobs = save('jobs.cjs', `require('./later'); require('./typed.js');`);
    expect(found(jobs)).toEqual(expect.arrayContaining(['later.js', 'later/index.js', 'typed.js', 'typed.ts']));
  });

  it('include those of linked packages, but not of installed ones', () => {
    save('shared/package.json', '{ "exports": { ".": { "import": "./src/main.js" }, "./*": "./src/*" } }');
    save('shared/src/main.js', `import './other.js';`);
    save('app/node_modules/installed/package.json', '{ "main": "main.js" }');
    symlinkSync(join(dir, 'shared'), join(dir, 'app/node_modules/linked'), 'junction');
    const files = found(save('app/src/jobs.mjs', `import 'linked'; import 'installed'; import 'none';`));
    expect(files).toEqual(expect.arrayContaining(['shared/src/main.js', 'shared/src/other.js']));
    expect(files.filter((file) => file.includes('node_modules'))).toEqual([]);
  });

  it.each([
    ['{ "exports": { "./*": "./lib/*.js" } }', 'linked/tax'],
    ['{}', 'linked/lib/tax.js'],
    ['{ "main": "lib/tax" }', 'linked'],
  ])('include that of a linked package %s which is imported as %s', (settings, name) => {
    save('shared/package.json', settings);
    mkdirSync(join(dir, 'app/node_modules'), { recursive: true });
    symlinkSync(join(dir, 'shared'), join(dir, 'app/node_modules/linked'), 'junction');
    expect(found(save('app/jobs.mjs', `import 'linked/other'; import '${name}';`))).toContain('shared/lib/tax.js');
  });

  it.each([
    [`import 'own/rates';`, 'lib/rates.js'],
    [`import './Card';`, 'Card/index.tsx'],
    [`import './Mail';`, 'Mail.jsx'],
    [`import '#db';`, 'db/main.js'],
    [`import '@x/e';`, 'db/x/e.ts'],
    [`import(new URL('url.js', import.meta.url));`, 'url.js'],
    [`require('.');`, 'index.js'],
    [`require('./db');`, 'db/main.js'],
    [`require(path.join(__dirname, 'j.js'));`, 'j.js'],
  ])('include that of %s', (text, file) => {
    save('package.json', '{ "name": "own", "exports": { "./*": "./lib/*.js" }, "imports": { "#db": "db" } }');
    save('tsconfig.json', '{ "extends": "db/base.json" }');
    save('db/package.json', '{ "main": "main.js" }');
    save('db/base.json', '{ "compilerOptions": { "paths": { "@x/*": ["./x/*"] } } }');
    mkdirSync(join(dir, 'node_modules'));
    symlinkSync(join(dir, 'db'), join(dir, 'node_modules/db'), 'junction');
    expect(found(save('jobs.js', text))).toContain(file);
  });

  it('include those that a file imports from where a link leads', () => {
    save('far/lib/rates.js', `import '../tax.js';`);
    symlinkSync(join(dir, 'far/lib'), join(dir, 'near'), 'junction');
    expect(found(save('jobs.mjs', `import './near/rates.js';`))).toContain('far/tax.js');
  });

  it('include those behind the paths and the baseUrl of a tsconfig.json, also of one that it extends', () => {
    save('base.json', '{ /* Why. */ "compilerOptions": { "baseUrl": "libs", "paths": { "@lib/*": ["*/src"], }, } }');
    save('app/tsconfig.json', '// The app.\n{ "extends": "../base" }');
    const files = found(save('app/src/jobs.ts', `import '@lib/rates'; import 'plain/one.js';`));
    expect(files).toEqual(expect.arrayContaining(['libs/rates/src/index.ts', 'libs/plain/one.ts']));
  });

  it('include those behind the imports of a package.json', () => {
    save('package.json', '{ "imports": { "#db": { "node": "./db.js" }, "#lib/*.js": "./lib/*.js" } }');
    const files = found(save('src/jobs.mjs', `import '#db'; import '#lib/rates.js';`));
    expect(files).toEqual(expect.arrayContaining(['db.js', 'lib/rates.js']));
  });
});

describe('A save', () => {
  it('is waited for although the module names a file that is no code', async () => {
    save('seed.sql', '');
    const jobs = save('jobs.mjs', `// The rows come from './seed.sql'.`);
    const saves = savesOf(jobs, { pause: async () => undefined, end: new AbortController().signal });
    expect((await saves.next()).value).toContain(jobs);
  });

  it('is also the end of an installation of packages, in any folder above the module', async () => {
    const jobs = save('apps/shop/jobs.mjs', `import 'missing';`);
    const saves = savesOf(jobs, { pause: async () => undefined, end: new AbortController().signal });
    const isTold = async (): Promise<boolean> => (await saves.next()).value !== undefined;
    expect([await isTold(), await isTold()]).toEqual([true, false]);
    save('node_modules/.package-lock.json', '{}');
    expect([await isTold(), await isTold(), await isTold()]).toEqual([false, true, false]);
  });

  it('is told when the files have come to rest, and once for several that belong together', async () => {
    const jobs = save('jobs.mjs', `import './a.mjs';`);
    const end = new AbortController();
    /** What is saved before each look. */
    const steps = [['jobs.mjs'], ['a.mjs'], [], [], ['jobs.mjs'], [], []];
    const told: boolean[] = [];
    const pause = async (): Promise<void> => {
      const step = steps.shift();
      if (step === undefined) end.abort();
      for (const file of step ?? []) save(file, `import './a.mjs'; // ${steps.length}`);
    };
    for await (const files of savesOf(jobs, { pause, end: end.signal })) told.push(files !== undefined);
    expect(told).toEqual([true, false, false, true, false, false, true, false]);
  });
});
