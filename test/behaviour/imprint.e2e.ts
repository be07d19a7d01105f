import { suiteFolder } from '@muster/rigs/cleanup';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import * as nodeModule from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { root } from '../harness/pages.ts';

const lab = suiteFolder('muster-imprint-');

const urlOf = (path: string): string => JSON.stringify(pathToFileURL(path).href);
const built = (name: string): string => urlOf(join(root, `lib/worker/imprint/${name}.js`));

/** A project whose jobs module has one job, `run`. */
class Project {
  readonly #dir = mkdtempSync(join(lab, 'project-'));
  readonly #jobs: string;
  readonly #imprint = join(this.#dir, 'imprint');

  constructor(jobs: string, files: Readonly<Record<string, string>>) {
    this.#jobs = urlOf(this.at(jobs));
    this.write(files);
  }

  at(name: string): string {
    return join(this.#dir, name);
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(this.at(name)), { recursive: true });
      writeFileSync(this.at(name), text);
    }
  }

  remove(...names: string[]): void {
    for (const name of names) rmSync(this.at(name), { recursive: true });
  }

  link(name: string, to: string): void {
    mkdirSync(dirname(this.at(name)), { recursive: true });
    rmSync(this.at(name), { force: true });
    symlinkSync(to, this.at(name));
  }

  /** What the job says in a process that has loaded the module as it is, and has taken its imprint. */
  first(meanwhile: string = '', options: readonly string[] = []): string {
    const code = `
      const entry = import.meta.resolve(${this.#jobs});
      const jobs = await import(entry);
      ${meanwhile}
      const { takeImprint } = await import(${built('take')});
      await takeImprint({ dir: ${JSON.stringify(this.#imprint)}, entry, since: performance.timeOrigin });`;
    return this.#run(code, options);
  }

  /** What it says in one that starts later. */
  later(options: readonly string[] = []): string {
    const code = `
      const { loadAsBefore } = await import(${built('load')});
      const jobs = await loadAsBefore(${this.#jobs}, ${JSON.stringify(this.#imprint)});`;
    return this.#run(code, options);
  }

  #run(code: string, options: readonly string[]): string {
    const script = `${code}\nconsole.log(JSON.stringify(await jobs.run()));`;
    const flags = ['--experimental-import-meta-resolve', '--throw-deprecation', '--input-type=module', '-e'];
    const { stdout, stderr } = spawnSync(process.execPath, [...options, ...flags, script], { encoding: 'utf8' });
    return stdout.trim() || (/^\w*Error.*$/m.exec(stderr)?.[0] ?? stderr);
  }
}

const broken = 'throw new Error("broken on purpose");';

describe('A jobs module that was loaded once is loaded the same', () => {
  const modules = {
    'jobs.mjs': `import { one } from './one.mjs';
      import two from './two.json' with { type: 'json' };
      export const run = async () => [one, two, (await import('./three.mjs')).three, import.meta.url.endsWith('/jobs.mjs')];`,
    'one.mjs': 'export const one = 1;',
    'two.json': '2',
    'three.mjs': 'export const three = 3;',
  };

  it('when its files are others', () => {
    const project = new Project('jobs.mjs', modules);
    expect([project.first(), project.later()]).toEqual(['[1,2,3,true]', '[1,2,3,true]']);
    project.write({ 'jobs.mjs': broken, 'one.mjs': '', 'two.json': '{', 'three.mjs': 'export const three = 4;' });
    expect(project.later()).toBe('[1,2,3,true]');
  });

  it("when its files were written anew as they were, by Node's own loader", () => {
    const files = {
      'jobs.mjs': `import module from 'node:module'; export const run = async () => String(module._resolveFilename);`,
    };
    const project = new Project('jobs.mjs', files);
    const first = project.first();
    project.write(files);
    expect(project.later()).toBe(first);
    project.write({ 'jobs.mjs': broken });
    expect(project.later()).not.toBe(first);
  });

  it('when its files are gone', () => {
    const project = new Project('jobs.mjs', modules);
    project.first();
    project.remove(...Object.keys(modules));
    expect(project.later()).toBe('[1,2,3,true]');
  });

  it('when a preloaded module has hooks, which get the files under their own names', () => {
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `import { name } from /** same */ './same.mjs'; import { gone } from // gone\r\n'./gone.mjs';
        export const run = async () => ['old NAME', name, gone];`,
      'same.mjs': `export const name = 'NAME' + new URL(import.meta.url).search;`,
      'gone.mjs': `export const gone = 'NAME';`,
      'hooks.mjs': `const after = (result, go) => (result.then ? result.then(go) : go(result));
        export const resolve = (name, context, next) =>
          after(next(name, context), (found) => (name === './same.mjs' ? { ...found, url: found.url + '?traced' } : found));
        export const load = (url, context, next) =>
          after(next(url, context), (loaded) => {
            const [name] = /\\w+(?=\\.mjs)/.exec(url) ?? [];
            return name ? { ...loaded, source: Buffer.from(loaded.source).toString().replace('NAME', name) } : loaded;
          });`,
      'preload.mjs': `import module from 'node:module'; import * as hooks from './hooks.mjs';
        if (module.registerHooks) module.registerHooks({ ...hooks });
        else module.register('./hooks.mjs', import.meta.url);`,
    });
    const options = ['--import', pathToFileURL(project.at('preload.mjs')).href];
    expect(project.first('', options)).toBe('["old jobs","same?traced","gone"]');
    project.write({ 'jobs.mjs': broken });
    project.remove('gone.mjs');
    expect(project.later(options)).toBe('["old jobs","same?traced","gone"]');
    project.write({ 'same.mjs': broken });
    expect(project.later(options)).toBe('["old jobs","same","gone"]');
  });

  it('when a preloaded hook in another thread takes the source for text, and it says so if the hook reads the file itself', () => {
    const withHook = (source: string): string => {
      const project = new Project('jobs.mjs', {
        'jobs.mjs': `export { run } from './run.mjs';`,
        'run.mjs': `export const run = async () => 'old';`,
        'hooks.mjs': `import { readFileSync } from 'node:fs';
          export async function load(url, context, next) {
            const loaded = await next(url, context);
            return url.endsWith('/jobs.mjs') ? { ...loaded, source: ${source} } : loaded;
          }`,
        'preload.mjs': `import { register } from 'node:module';
          process.noDeprecation = true;
          register('./hooks.mjs', import.meta.url);`,
      });
      project.first();
      project.write({ 'run.mjs': `export const run = async () => 'new';` });
      return project.later(['--import', pathToFileURL(project.at('preload.mjs')).href]);
    };
    expect(withHook('loaded.source.toString()')).toBe('"old"');
    expect(withHook('readFileSync(new URL(url))')).toMatch(/A preloaded loader reads \S+jobs\.mjs itself/);
  });

  it('when it is CommonJS', () => {
    const files = {
      'jobs.js': `const [one, two, { three }] = [require('./one'), require('./two.json'), require('./more')];
        exports.run = async () => [one, two, three, __filename.endsWith('/jobs.js')];`,
      'one.js': 'module.exports = 1;',
      'two.json': '2',
      'more/index.js': 'exports.three = 3;',
    };
    const project = new Project('jobs.js', files);
    expect([project.first(), project.later()]).toEqual(['[1,2,3,true]', '[1,2,3,true]']);
    project.write({ 'jobs.js': broken, 'one.js': 'module.exports = 4;' });
    project.remove('two.json', 'more');
    expect(project.later()).toBe('[1,2,3,true]');
  });

  it('when the text of its files hides which kind of module they are', () => {
    const files = {
      'jobs.mjs': `import { one } from './typed/one.js'; import './typed/strict.js';
        const { two } = await import(/* a comment */ './two.js');
        export const run = async () => [one, two, globalThis.isStrict];`,
      'typed/package.json': '{ "type": "module" }',
      'typed/one.js': '/** One. */ export const one = 1;',
      'typed/strict.js': 'globalThis.isStrict = (function () { return this === undefined; })();',
      'two.js': '/** Two. */ export const two = 2;',
    };
    const project = new Project('jobs.mjs', files);
    expect(project.first()).toBe('[1,2,true]');
    project.remove('typed', 'two.js');
    expect(project.later()).toBe('[1,2,true]');
  });

  it('when it looks for a file in other folders under a name that it has required', () => {
    const project = new Project('jobs.cjs', {
      'jobs.cjs': `const own = require('./config.json');
        exports.run = async () => [own, require(require.resolve('./config.json', { paths: [__dirname + '/other'] }))];`,
      'config.json': '1',
      'other/config.json': '2',
    });
    expect(project.first()).toBe('[1,2]');
    project.remove('jobs.cjs');
    expect(project.later()).toBe('[1,2]');
  });

  it('when only a file has changed that a CommonJS module exports again', () => {
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `const words = ["from"];import { größe } from "./all.cjs"; export const run = async () => größe;`,
      'all.cjs': `module.exports = require('./one.cjs');`,
      'one.cjs': 'exports.größe = 1;',
    });
    expect(project.first()).toBe('1');
    project.write({ 'one.cjs': 'exports.größe = 2;' });
    expect(project.later()).toBe('1');
    project.remove('all.cjs');
    expect(project.later()).toBe('1');
  });

  it('when it imports all names of a CommonJS module, which are those that Node has found', () => {
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `import * as all from /* rules */ "./bob's.cjs"; export const run = async () => Object.entries(all);`,
      "bob's.cjs": `exports['en-GB'] = 1; Object.assign(exports, { hidden: 2 }); // exports.moved = 3`,
    });
    const first = project.first();
    project.write({ "bob's.cjs": broken });
    expect([first, project.later()]).toEqual([expect.stringContaining('["en-GB",1]'), first]);
  });

  it('when its package gets another type', () => {
    const project = new Project('jobs.js', {
      'package.json': '{}',
      'jobs.js': `const one = require('./one.js'); exports.run = async () => one;`,
      'one.js': 'module.exports = 1;',
    });
    expect(project.first()).toBe('1');
    project.write({ 'package.json': '{ "type": "module" }', 'jobs.js': broken });
    expect(project.later()).toBe('1');
  });

  it('when a file is gone whose name it has computed for require', () => {
    const project = new Project('jobs.cjs', {
      'jobs.cjs': `let port = 0; try { port = require('./config/' + 'test'); } catch {} exports.run = async () => port;`,
      'config/test.json': '1',
    });
    expect(project.first()).toBe('1');
    project.remove('config');
    expect(project.later()).toBe('1');
  });

  it('when only a link to a folder, or a name in its package.json, leads elsewhere', () => {
    const imports = (to: number): string => JSON.stringify({ imports: { '#named': `./${to}/one.mjs` } });
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `import linked from './shared/one.mjs'; import named from '#named'; export const run = async () => [linked, named];`,
      'package.json': imports(1),
      '1/one.mjs': 'export default 1;',
      '2/one.mjs': 'export default 2;',
    });
    project.link('shared', '1');
    expect(project.first()).toBe('[1,1]');
    project.write({ 'package.json': imports(2) });
    expect(project.later()).toBe('[1,1]');
    project.write({ 'package.json': imports(1) });
    project.link('shared', '2');
    expect(project.later()).toBe('[1,1]');
  });

  it('when it requires an ES module whose import has changed; Node 20 says that it cannot', () => {
    const project = new Project('jobs.cjs', {
      'jobs.cjs': `const { one } = require('./all.mjs'); exports.run = async () => one;`,
      'all.mjs': `export { one } from './one.mjs';`,
      'one.mjs': 'export const one = 1;',
    });
    expect(project.first()).toBe('1');
    project.write({ 'one.mjs': 'export const one = 2;' });
    expect(project.later()).toMatch(
      'registerHooks' in nodeModule ? /^1$/ : /cannot load the earlier version of .*one\.mjs/,
    );
  });

  it('when it imports names that a CommonJS module only might have set', () => {
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `import * as all from './one.cjs'; import { one, none } from './one.cjs';
        export const run = async () => [one, typeof none, all.__esModule];`,
      'one.cjs': `Object.defineProperty(exports, '__esModule', { value: true }); exports.one = 1; if (!exports.one) exports.none = 0;`,
    });
    expect(project.first()).toBe('[1,"undefined",true]');
    project.remove('one.cjs');
    expect(project.later()).toBe('[1,"undefined",true]');
  });

  it('when packages are gone, and when there are others', () => {
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `import { kind } from 'both'; import old, { name } from 'old'; export const run = async () => [kind, old.kind, name];`,
      'node_modules/both/package.json': '{ "exports": { "import": "./both.mjs", "require": "./both.cjs" } }',
      'node_modules/both/both.mjs': 'export const kind = "module";',
      'node_modules/both/both.cjs': 'exports.kind = "commonjs";',
      'node_modules/old/package.json': '{ "main": "lib/old" }',
      'node_modules/old/lib/old.js': 'exports.kind = require("both").kind; exports.name = "old";',
    });
    expect(project.first()).toBe('["module","commonjs","old"]');
    renameSync(project.at('node_modules'), project.at('elsewhere'));
    expect(project.later()).toBe('["module","commonjs","old"]');
    project.write({
      'node_modules/both/package.json': '{ "exports": "./new.mjs" }',
      'node_modules/both/new.mjs': 'export const none = 0;',
      'node_modules/old/package.json': '{ "type": "module", "exports": "./lib/old.js" }',
      'node_modules/old/lib/old.js': 'export default 0;',
    });
    expect(project.later()).toBe('["module","commonjs","old"]');
  });

  it('when a link to a package leads to another version', () => {
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `export { run } from '@a/p';`,
      'store/1/package.json': '{ "type": "module", "exports": "./p.js" }',
      'store/1/p.js': 'export const run = async () => 1;',
      'store/2/package.json': '{ "type": "module", "exports": "./p.js" }',
      'store/2/p.js': 'export const run = async () => 2;',
    });
    project.link('node_modules/@a/p', '../../store/1');
    expect(project.first()).toBe('1');
    project.link('node_modules/@a/p', '../../store/2');
    expect(project.later()).toBe('1');
  });

  it('when a link leads to another release, also when the one from before is gone', () => {
    const release = (version: number): string => `export const run = async () => ${version};`;
    const project = new Project('current/jobs.mjs', { '1/jobs.mjs': release(1), '2/jobs.mjs': release(2) });
    project.link('current', '1');
    expect(project.first()).toBe('1');
    project.link('current', '2');
    expect(project.later()).toBe('1');
    project.remove('1');
    expect(project.later()).toBe('1');
  });

  it.runIf('typescript' in process.features && process.features.typescript)('when it is TypeScript', () => {
    const project = new Project('jobs.ts', {
      'package.json': '{ "type": "module" }',
      'jobs.ts': `import type { One } from './one.ts'; import { one } from './one.ts'; export const run = async (): Promise<One> => one;`,
      'one.ts': 'export type One = number; export const one: One = 1;',
    });
    expect(project.first()).toBe('1');
    project.write({ 'jobs.ts': broken, 'one.ts': broken });
    expect(project.later()).toBe('1');
  });
});

it('A process that reads a file while it is saved does not report the error of the new version', () => {
  const project = new Project('jobs.mjs', {
    'jobs.mjs': `import { existsSync, writeFileSync } from 'node:fs';
      const late = new URL('late.mjs', import.meta.url);
      if (existsSync(new URL('save', late))) writeFileSync(late, '${broken}');
      export const { run } = await import('./late.mjs');`,
    'late.mjs': 'export const run = async () => 1;',
  });
  expect(project.first()).toBe('1');
  project.write({ save: '' });
  expect(project.later()).toBe('Error: its files have changed while it was loaded');
});

describe('A jobs module is loaded as it is', () => {
  it('when it has changed while it was loaded, which is said', () => {
    const project = new Project('jobs.mjs', { 'jobs.mjs': 'export const run = async () => 1;' });
    const change = `(await import('node:fs')).writeFileSync(new URL(entry), 'export const run = async () => 2;');`;
    expect(project.first(change)).toMatch(/jobs\.mjs has changed while it was loaded/);
    expect(project.later()).toBe('2');
  });

  it('when it cannot be loaded as it was, and the other way round, in turns', () => {
    const project = new Project('jobs.mjs', {
      'jobs.mjs': `import { readFileSync } from 'node:fs'; readFileSync(new URL('data', import.meta.url)); export const run = async () => 1;`,
      data: '',
    });
    expect(project.first()).toBe('1');
    project.remove('data');
    project.write({ 'jobs.mjs': broken });
    expect([project.later(), project.later()]).toEqual([expect.stringMatching(/ENOENT/), 'Error: broken on purpose']);
    project.write({ data: '' });
    expect(project.later()).toBe('1');
    project.remove('data');
    project.write({ 'jobs.mjs': 'export const run = async () => 2;' });
    expect([project.later(), project.later(), project.later()]).toEqual([expect.stringMatching(/ENOENT/), '2', '2']);
  });
});
