// The core of the plugins, under the workspace's Vite. test/long/frameworks.long.ts has the real frameworks.
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { packedIn } from '../harness/packed.ts';
import { root } from '../harness/root.ts';

const lab = new Lab();
const { project, modules, installPackage, outputOf } = packedIn(lab);
beforeAll(async () => {
  await installPackage();
  for (const name of ['vite', 'vitest', 'esbuild']) symlinkSync(join(root, 'node_modules', name), join(modules, name));
}, 300_000);
afterAll(() => lab.close());

const common = {
  'package.json': '{ "name": "app", "type": "module" }',
  'vite.config.js': `
    import { muster } from 'muster/vite';
    export default { plugins: [muster()], logLevel: 'silent', resolve: { alias: { $lib: import.meta.dirname + '/lib' } } };`,
  'lib/word.txt': 'Hello',
  'lib/word.ts': `
    import { readFileSync } from 'node:fs';
    export const word: string = readFileSync(new URL('word.txt', import.meta.url), 'utf8');`,
  'jobs.ts': `
    import { word } from '$lib/word';
    export const greet = async () => word;`,
  'cluster.ts': `
    import { Cluster } from 'muster';
    export const cluster = await Cluster.start<typeof import('./jobs')>(new URL('./jobs.ts', import.meta.url), { ...globalThis.options });`,
};

function appWith(files: Readonly<Record<string, string>>): string {
  const app = mkdtempSync(join(project, 'app-'));
  for (const [name, text] of Object.entries({ ...common, ...files })) {
    mkdirSync(dirname(join(app, name)), { recursive: true });
    writeFileSync(join(app, name), text);
  }
  return app;
}

function linkLmdb(app: string): void {
  mkdirSync(join(app, 'node_modules'), { recursive: true });
  symlinkSync(join(root, 'node_modules/lmdb'), join(app, 'node_modules/lmdb'));
}

const run = (file: string, folder: string): Promise<string> => outputOf(process.execPath, [file], folder);

/** Runs a program beside a development server. `load()` loads cluster.ts anew. */
function develop(program: string, files: Readonly<Record<string, string>> = {}): Promise<string> {
  const main = `
    import { writeFileSync } from 'node:fs';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { createServer } from 'vite';
    for (const name of ['VITEST', 'NODE_ENV']) delete process.env[name];
    const vite = await createServer({ server: { middlewareMode: true, ws: false, watch: null }, optimizeDeps: { noDiscovery: true } });
    async function load() {
      vite.moduleGraph.invalidateAll();
      return (await vite.ssrLoadModule('/cluster.ts')).cluster;
    }
    async function until(holds) {
      while (!(await holds())) await sleep(50);
    }
    ${program}
    await vite.close();`;
  return run('main.js', appWith({ ...files, 'main.js': main }));
}

/** A job that writes beside the sources, and reads a file there. */
const withReports = {
  'reports/old.txt': '',
  'jobs.ts': "export * from './lib/reports';",
  'lib/reports.ts': `
    import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
    import { dirname, join } from 'node:path';
    import { fileURLToPath } from 'node:url';
    const here = dirname(fileURLToPath(import.meta.url));
    export async function save(name: string) {
      mkdirSync(new URL('../reports/', import.meta.url), { recursive: true });
      writeFileSync(join(import.meta.dirname, '..', 'reports', name), '');
      return readFileSync(join(here, 'word.txt'), 'utf8');
    }`,
};

describe('Under the development server', () => {
  it("a job writes into the project's own folders", async () => {
    const program = `
      await (await load()).jobs.save('may.txt');
      console.log(...(await import('node:fs')).readdirSync('reports').sort());`;
    expect(await develop(program, withReports)).toBe('may.txt old.txt\n');
  });

  it('a saved import of a job is reloaded, and the old job runs while the new one does not compile', async () => {
    const said = await develop(`
      const warnings = [];
      globalThis.options = { logger: { info() {}, error() {}, warn: (facts) => warnings.push(facts.why) } };
      const { jobs } = await load();
      writeFileSync('lib/word.ts', "export { word } from '$lib/other';");
      await until(() => warnings.length > 0);
      console.log(await jobs.greet(), warnings[0].includes('Could not resolve'));
      writeFileSync('lib/other.ts', "export const word = 'Goodbye';");
      await until(async () => (await jobs.greet()) !== 'Hello');
      console.log(await jobs.greet());`);
    expect(said).toBe('Hello true\nGoodbye\n');
  });

  it('a module gets its cluster back while that is open and the options are equal, but never in a test', async () => {
    const said = await develop(`
      const first = await load();
      console.log('again', first === (await load()));
      globalThis.options = { timeout: 60_000 };
      const second = await load();
      console.log('other options', first === second, await first.jobs.greet().catch(({ code }) => code));
      await second.close();
      const third = await load();
      console.log('closed', second === third);
      process.env.VITEST = 'true';
      console.log('test', third === (await load()));`);
    expect(said).toBe('again true\nother options false closed\nclosed false\ntest false\n');
  });

  it('a module that names other jobs gets another cluster', async () => {
    const program = `
      await load();
      writeFileSync('cluster.ts', ${JSON.stringify(common['cluster.ts'].replace('jobs.ts', 'other.ts'))});
      console.log(await (await load()).jobs.greet());`;
    expect(await develop(program, { 'other.ts': "export const greet = async () => 'Other';" })).toBe('Other\n');
  });

  it('jobs get the variables of .env files, also after a change', async () => {
    const program = `
      console.log(await (await load()).jobs.greet());
      writeFileSync('.env.development', 'WORD=Goodbye');
      console.log(await (await load()).jobs.greet());`;
    const word = "import { env } from '$env/dynamic/private'; export const word = env.WORD;";
    expect(await develop(program, { '.env': 'WORD=Hello', 'lib/word.ts': word })).toBe('Hello\nGoodbye\n');
  });

  it("jobs get the variables that SvelteKit's src/env.ts declares, as its schemas convert them", async () => {
    const files = {
      '.env': 'LIMIT=41',
      'src/env.ts': `
        import { defineEnvVars } from '@sveltejs/kit/env';
        export const variables = defineEnvVars({ LIMIT: { schema: Number }, UNUSED: {} });`,
      'lib/word.ts': "import { LIMIT } from '$app/env/private'; export const word = LIMIT + 1;",
    };
    expect(await develop('console.log(await (await load()).jobs.greet());', files)).toBe('42\n');
  });

  it('a start says which alias is unknown, and waits for the correction', async () => {
    const program = `
      process.once('warning', () => writeFileSync('lib/word.ts', "export const word = 'Mended';"));
      console.log(await (await load()).jobs.greet());`;
    const said = await develop(program, { 'lib/word.ts': "export { word } from '$env/static/private';" });
    expect(said).toMatch(/^Mended\n.*waits until you save[^]*Could not resolve "\$env\/static\/private"[^]*tsconfig/);
  });
});

describe('A build', () => {
  /** `during` runs where a framework prerenders its pages. */
  const building = (during = ''): string => `
    import { build } from 'vite';
    const prerender = { name: 'prerender', async writeBundle() { const service = await import('./dist/service.js'); ${during} } };
    await build({ build: { ssr: 'service.ts' }, plugins: [prerender] }).catch(({ message }) => console.log(message));`;

  const withQueue = {
    'jobs.ts': `
      import { existsSync, writeFileSync } from 'node:fs';
      import { setTimeout as sleep } from 'node:timers/promises';
      import { queue } from 'muster/queue';
      export const work = queue();
      export const greet = async () => 'Hello';
      export async function finish() {
        while (!existsSync('deployed')) await sleep(50);
        writeFileSync('finished', '');
      }`,
  };

  it('ships two jobs modules with their packages and files, so that only its output is needed', async () => {
    const app = appWith({
      'build.js': building(),
      'node_modules/old/package.json': '{ "dependencies": { "version": "1" } }',
      'node_modules/old/deep.js': "module.exports = require('version');",
      'node_modules/old/node_modules/version/package.json': '{}',
      'node_modules/old/node_modules/version/index.js': 'module.exports = 1;',
      'node_modules/version/package.json': '{}',
      'node_modules/version/index.js': 'module.exports = 2;',
      'node_modules/late/package.json': '{}',
      'node_modules/late/index.js': 'module.exports = 3;',
      'other/texts/four.txt': '4',
      'other/legacy.cjs':
        "module.exports = require('fs').readFileSync(require('path').join(__dirname, 'texts', 'four.txt'), 'utf8');",
      'other/jobs.ts': `
        import { createRequire } from 'node:module';
        import four from './legacy.cjs';
        import old from 'old/deep';
        import version from 'version';
        import 'muster/engine/jobs';
        class Named { static make = () => new Named(); }
        export const versions = async () => [old, version, createRequire(import.meta.url)('late'), four, Named.name];`,
      'service.ts': `
        import { Cluster } from 'muster';
        import { cluster } from './cluster';
        const url = new URL('other/jobs.js', import.meta.url);
        const other = await Cluster.start(url);
        export const answer = async () => [await cluster.jobs.greet(), ...(await other.jobs.versions())];`,
    });
    expect(await run('build.js', app)).toBe('');
    const output = join(lab.dir, 'output');
    cpSync(join(app, 'dist'), output, { recursive: true });
    rmSync(app, { recursive: true });
    writeFileSync(join(output, 'main.mjs'), "console.log(...(await (await import('./service.js')).answer()));");
    expect(await run('main.mjs', output)).toBe('Hello 1 2 3 4 Named\n');
  });

  it("makes a server whose jobs use the project's files where it is there, and else the single files that they name", async () => {
    const main = "console.log(await (await import('./service.js')).cluster.jobs.save('may.txt'));";
    const built = appWith({ ...withReports, 'build.js': building(), 'service.ts': "export * from './cluster';" });
    expect(await run('build.js', built)).toBe('');
    writeFileSync(join(built, 'dist/main.mjs'), main);
    const app = `${built}-moved`;
    renameSync(built, app);
    writeFileSync(join(app, 'lib/word.txt'), 'Edited');
    expect(await run('dist/main.mjs', app)).toBe('Edited\n');
    expect(readdirSync(join(app, 'reports')).toSorted()).toEqual(['may.txt', 'old.txt']);

    // As in an image that has only package.json and the output.
    for (const path of ['jobs.ts', 'lib', 'reports']) rmSync(join(app, path), { recursive: true });
    expect(await run('dist/main.mjs', app)).toBe('Hello\n');
    expect(readdirSync(join(app, 'reports'))).toEqual(['may.txt']);
    expect(readdirSync(join(app, 'dist/muster-jobs/project'))).toEqual(['lib']);
  });

  it('touches no state, however late a framework prerenders, and a server that it starts afterwards is real', async () => {
    const app = appWith({
      'jobs.js': `
        import { queue } from 'muster/queue';
        export const work = queue();`,
      'service.ts': `
        import { Cluster } from 'muster';
        const cluster = await Cluster.start(new URL('./jobs.js', import.meta.url), { dataDir: 'state' });
        console.log(await cluster.queue('work').stats().then(() => 'real', ({ message }) => message.slice(0, 14)));
        await cluster.close();`,
      'unseen.js': `
        import { Cluster } from 'muster';
        const options = { dataDir: 'state', spares: 0 };
        for (const cluster of [await Cluster.start('jobs.js', options), await Cluster.local({ ...options, jobs: 'jobs.js', nodes: 1 })]) {
          console.log(await cluster.queue('work').stats().then(() => 'real', ({ message }) => message.slice(0, 14)));
          await cluster.close();
        }`,
      'node_modules/framework/build.mjs': `
        import { createBuilder } from 'vite';
        export const build = async (config) => (await createBuilder(config)).buildApp();`,
      'build.js': `
        import { execFileSync } from 'node:child_process';
        import { existsSync } from 'node:fs';
        import { build } from 'framework/build.mjs';
        const run = (file) => void execFileSync(process.execPath, [file], { stdio: 'inherit' });
        const late = { name: 'late', enforce: 'post', buildApp: { order: 'post', handler: async () => run('unseen.js') } };
        await build({
          plugins: [late],
          environments: { pages: { build: { rollupOptions: { input: 'service.ts', output: { entryFileNames: 'service.js' } } } } },
          builder: { buildApp: ({ build, environments }) => build(environments.pages) },
        });
        await import('./dist/service.js');
        await import('./unseen.js');
        console.log(existsSync('state'));
        run('dist/service.js');`,
    });
    linkLmdb(app);
    expect(await run('build.js', app)).toBe(`${'During a build\n'.repeat(5)}false\nreal\n`);
  });

  /** Prints whether a cluster starts for real. That of a build has no node before its first call. */
  const starting = (method = 'start'): Record<string, string> => ({
    'jobs.js': 'export const greet = async () => 1;',
    'start.js': `
      import { Cluster } from 'muster';
      const options = { dataDir: 'state' };
      try {
        const cluster = await Cluster.${method}(${method === 'start' ? "'jobs.js', options" : "{ ...options, jobs: 'jobs.js', nodes: 1 }"});
        console.log(cluster.nodes().length > 0 ? 'real' : 'stand-in');
        await cluster.close();
      } catch ({ message }) {
        console.log(message);
      }`,
  });

  it.each([
    ['start', 'bundle', "import './start.js'; import 'muster/vite';", ''],
    ['local', 'native', "import './start.js'; import 'muster/vite';", ''],
    ['start', 'runner', "import 'muster/vite'; import './start.js';", ''],
    ['start', 'bundle', "import 'muster/vite'; await new Promise(setImmediate); await import('./start.js');", ''],
    ['start', 'bundle', "import './start.js';", "import 'muster/vite';"],
  ])('refuses Cluster.%s while the loader %s runs the configuration %s', async (method, loader, config, imports) => {
    const app = appWith({
      ...starting(method),
      'vite.config.js': `${config} export default {};`,
      'build.js': `${imports}
        import { resolveConfig } from 'vite';
        await resolveConfig({ configLoader: '${loader}' }, 'build');`,
    });
    expect(await run('build.js', app)).toContain('before the bundler has said whether this is a build');
    expect(existsSync(join(app, 'state'))).toBe(false);
  });

  it.each([
    ['@nuxt/kit', 'loadNuxtConfig'],
    ['nitro', '_loadUserConfig'],
  ])('refuses a start while %s runs a configuration, which imports no plugin', async (name, load) => {
    const app = appWith({
      ...starting(),
      [`node_modules/${name}/index.mjs`]: `export async function ${load}(url) { await import(url); }`,
      'build.js': `
        import { ${load} } from '${name}/index.mjs';
        await ${load}(new URL('start.js', import.meta.url));`,
    });
    expect(await run('build.js', app)).toContain('before the bundler has said whether this is a build');
    expect(existsSync(join(app, 'state'))).toBe(false);
  });

  it('is not suspected in a server that only imports the plugins', async () => {
    const main = "import 'vite'; import 'muster/next'; import './vite.config.js'; await import('./start.js');";
    const app = appWith({ ...starting(), 'main.js': main });
    expect(await run('main.js', app)).toBe('real\n');
  });

  it.each(['[muster()]', '[]'])('is not suspected in Vitest with the plugins %s', async (plugins) => {
    const app = appWith({
      ...starting(),
      'vite.config.js': `
        import { muster } from 'muster/vite';
        export default { plugins: ${plugins}, test: { globalSetup: 'setup.js' } };`,
      'setup.js': "import './local.js'; export default () => {};",
      'local.js': starting('local')['start.js'] ?? '',
      'start.test.js': "import { it } from 'vitest'; it('starts', () => import('./start.js'), 60_000);",
    });
    const said = await outputOf(process.execPath, [join(modules, 'vitest/vitest.mjs'), 'run'], app);
    expect(stripVTControlCharacters(said)).toMatch(/^real$[^]*^real$[^]*1 passed/m);
  });

  it.each([
    ['build', 'stand-in'],
    ['start', 'real'],
  ])(
    'of Next.js is known from its command: in next %s, a hook of the configuration gets a %s cluster',
    async (command, said) => {
      const app = appWith({
        ...starting(),
        [`node_modules/next/dist/cli/next-${command}.js`]: `
        const loadConfig = async () => (await import('../../../../next.config.js')).default;
        loadConfig().then((config) => config.redirects());`,
        'node_modules/next/package.json': '{}',
        'next.config.js': `
        import { withMuster } from 'muster/next';
        const redirects = () => new Promise(setImmediate).then(() => import('./start.js'));
        export default { ...withMuster({ redirects }) };`,
      });
      expect(await run(`node_modules/next/dist/cli/next-${command}.js`, app)).toBe(`${said}\n`);
    },
  );

  it("through Vite's API refuses each later start in its process, until that makes a server of Vite", async () => {
    const app = appWith({
      ...starting(),
      'local.js': starting('local')['start.js'] ?? '',
      'service.ts': "export * from './cluster';",
      'build.js': `${building().replace('[prerender]', '[]')}
        await import('./start.js');
        await import('./local.js');
        await import('./dist/service.js').catch(({ message }) => console.log(message));
        const vite = await (await import('vite')).createServer({ server: { middlewareMode: true, ws: false, watch: null } });
        await import('./start.js?again');
        await vite.close();`,
    });
    expect(await run('build.js', app)).toMatch(/^(.*in a process that has built.*\n){3}real\n$/);
  });

  it("through Vite's API drops no job that is added after its end", async () => {
    const during = `
      globalThis.add = () => service.cluster.queue('work').jobs.greet.add().then(() => 'dropped', ({ message }) => message);
      console.log(await add());`;
    const app = appWith({
      ...withQueue,
      'build.js': `${building(during)} console.log(await add());`,
      'service.ts': "export * from './cluster';",
    });
    expect(await run('build.js', app)).toMatch(/^dropped\nDuring a build.*a process of its own/);
  });

  it("through a framework's API drops no job once its process serves", async () => {
    const app = appWith({
      ...withQueue,
      'service.ts': "export * from './cluster';",
      'node_modules/framework/build.mjs': `
        import * as vite from 'vite';
        export const build = async (config) => void (await vite.build(config));`,
      'build.js': `
        import { createServer } from 'node:http';
        import { once } from 'node:events';
        import { build } from 'framework/build.mjs';
        await build({ build: { ssr: 'service.ts' } });
        const { cluster } = await import('./dist/service.js');
        const add = () => cluster.queue('work').jobs.greet.add().then(() => 'dropped', ({ message }) => message);
        console.log(await add());
        const server = createServer().listen(0, '127.0.0.1');
        await once(server, 'listening');
        console.log(await add());
        server.close();`,
    });
    expect(await run('build.js', app)).toMatch(/^dropped\nDuring a build.*a process of its own/);
  });

  it.each(['astro', 'svelte', 'vue'])('ships the jobs of a .%s file, or fails with its line', async (extension) => {
    const page = `page.${extension}`;
    const app = appWith({
      [page]: `<script>${common['cluster.ts'].replace(/<.*>/, '')}</script>`,
      'main.js': "console.log(await (await import('./dist/page.js')).cluster.jobs.greet());",
      // Like a real compiler, it moves the lines.
      'build.js': `
        import { build } from 'vite';
        const compiler = { name: 'compiler', transform: (code) => code.replace('<script>', '\\n\\n').replace('</script>', '') };
        await build({ build: { ssr: '${page}' }, plugins: [compiler] }).catch(({ message }) => console.log(message));`,
    });
    expect(await run('build.js', app)).toBe('');
    expect(await run('main.js', app)).toBe('Hello\n');
    writeFileSync(join(app, page), "<script>\nimport { Cluster } from 'muster';\nCluster.start(path);</script>");
    expect(await run('build.js', app)).toContain(`${join(app, page)}:3.`);
  });

  it('makes each entry that would load a cluster on demand load it at its start, and no other', async () => {
    const app = appWith({
      'cluster.ts': `${common['cluster.ts']} console.log(await cluster.jobs.greet());`,
      'route.ts': "export const page = () => import('./cluster');",
      'server.ts': "export const route = () => import('./route');",
      'migrate.ts': "console.log('migrated');",
      'build.js': `
        import { build } from 'vite';
        await build({ build: { ssr: true, rollupOptions: { input: ['server.ts', 'migrate.ts'] } } });`,
    });
    expect(await run('build.js', app)).toBe('');
    expect([await run('dist/server.js', app), await run('dist/migrate.js', app)]).toEqual(['Hello\n', 'migrated\n']);
  });

  it('starts the cluster at its first call, runs no queued job, refuses to read state, and ends', async () => {
    const during = `
      const { cluster, work } = service;
      console.log(cluster.nodes().length);
      console.log((await (await service.rows()).text()).trim(), cluster.nodes().length);
      await work.jobs.greet.add();
      console.log(await cluster.jobs.greet(), await work.stats().catch(({ message }) => message));
      await cluster.shutdown();`;
    const app = appWith({
      'build.js': building(during),
      'jobs.ts': `${common['jobs.ts']}
        import { queue } from 'muster/queue';
        export const work = queue();
        export async function* rows() { yield 'row'; }`,
      'service.ts': `
        import { cluster } from './cluster';
        export { cluster };
        import { dashboard } from 'muster/dashboard';
        import { ndjsonResponse } from 'muster/http';
        export const page = dashboard({ cluster, may: () => 'observer' });
        export const rows = () => ndjsonResponse(cluster.jobs.rows.stream());
        export const work = cluster.on('trouble', () => {}).queue('work');`,
    });
    expect(await run('build.js', app)).toMatch(/^0\n"row" 1\nHello During a build.*Do not prerender.*\n$/);
    expect(existsSync(join(app, '.muster'))).toBe(false);
  });

  it('refuses to wait for a queued job, and ends', async () => {
    const during = `
      const work = service.cluster.queue('work');
      const job = await work.jobs.greet.add();
      await job.result().catch(({ message }) => console.log(message));
      try { for await (const _ of work.watch(job.id)); } catch ({ code }) { console.log(code); }`;
    const app = appWith({ ...withQueue, 'build.js': building(during), 'service.ts': "export * from './cluster';" });
    expect(await run('build.js', app)).toMatch(
      /^A build runs no queued job.*do not prerender this page.\nunavailable\n/,
    );
  });

  it('makes a server that runs the jobs queued before that build without a request, and exits if its cluster cannot start', async () => {
    // As much of SvelteKit as the plugin sees: an adapter that writes assets into its folder, and entries that load a route on demand.
    const app = appWith({
      ...withQueue,
      'package.json': '{ "name": "app", "type": "module", "dependencies": { "muster": "*" } }',
      'index.ts': "export const route = () => import('./cluster');",
      'handler.ts': 'export const handler = () => {};',
      'build.js': `
        import { build } from 'vite';
        const adapter = { name: '@sveltejs/adapter-node', adapt: async (builder) => builder.writeClient('site/client/shop') };
        const plugins = [{ name: 'kit', api: { options: { adapter, files: {}, paths: { base: '/shop' } } } }];
        await build({ plugins, build: { ssr: true, outDir: 'site', rollupOptions: { input: ['index.ts', 'handler.ts'] } } });
        await adapter.adapt({ writeClient() {} });`,
      'add.js': `
        globalThis.options = { dataDir: 'state' };
        const { cluster } = await (await import('./site/index.js')).route();
        await cluster.queue('work').jobs.finish.add();
        await cluster.close();`,
      'serve.js': `
        import { existsSync, writeFileSync } from 'node:fs';
        import { setTimeout as sleep } from 'node:timers/promises';
        globalThis.options = { dataDir: 'state' };
        writeFileSync('deployed', '');
        const { route } = await import('./site/index.js');
        for (let looks = 0; looks < 600 && !existsSync('finished'); looks++) await sleep(50);
        console.log(existsSync('finished'));
        await (await route()).cluster.shutdown();`,
      'fail.js': `
        globalThis.options = { dataDir: 1 };
        process.on('unhandledRejection', () => {}).on('exit', (code) => console.log('exit', code));
        await import('./site/handler.js');`,
    });
    linkLmdb(app);
    expect(await run('build.js', app)).toBe('');
    expect(await run('add.js', app)).toBe('');
    expect(await run('build.js', app)).toBe('');
    expect(await run('serve.js', app)).toBe('true\n');
    expect(await run('fail.js', app)).toMatch(/^exit 1\n.*dataDir/);
  });

  it('of Next.js says what to put into instrumentation.ts, if queued jobs would wait for a request', async () => {
    const app = appWith({
      'src/app/page.tsx': '',
      'src/instrumentation.ts': "import './tracing';",
      'src/lib/jobs.ts': 'export const greet = async () => 1;',
      'build.js': `
        import { mkdirSync, writeFileSync } from 'node:fs';
        import { withMuster } from 'muster/next';
        const { turbopack, compiler } = withMuster({});
        const [{ loader, options }] = Object.values(turbopack.rules)[0].loaders;
        const projectDir = import.meta.dirname;
        const context = { resourcePath: projectDir + '/src/lib/cluster.ts', rootContext: projectDir, getOptions: () => options };
        mkdirSync('.next/server', { recursive: true });
        writeFileSync('.next/server/route.js', (await import(loader)).default.call(context, ${JSON.stringify(common['cluster.ts'])}));
        await compiler.runAfterProductionCompile({ projectDir, distDir: projectDir + '/.next' });`,
    });
    expect(await run('build.js', app)).toBe('');
    writeFileSync(join(app, 'src/lib/jobs.ts'), withQueue['jobs.ts']);
    const [, file = '', line = ''] = /Add this to (.*):\n(.*)/.exec(await run('build.js', app)) ?? [];
    expect(file).toBe(join(app, 'src/instrumentation.ts'));
    expect(line).toContain("import('./lib/cluster')");
    writeFileSync(file, line);
    expect(await run('build.js', app)).toBe('');
  });

  it('answers a statement as its first call', async () => {
    const app = appWith({
      'build.js': building(
        'for await (const row of service.rows()) console.log(row.sum); await service.cluster.close();',
      ),
      'sales.csv': 'price\n1\n2\n',
      'jobs.ts': `
        import { declareTables } from 'muster/sql';
        export const tables = declareTables({ files: { sales: 'sales.csv' } });`,
      'service.ts': `
        import { query, sql } from 'muster/sql';
        import { cluster } from './cluster';
        export { cluster };
        export const rows = () => query(cluster, sql\`SELECT sum(price)::int AS sum FROM sales\`);`,
    });
    const driver = join(modules, '@duckdb');
    symlinkSync(join(root, 'node_modules/@duckdb'), driver);
    // The other tests would ship it.
    expect(await run('build.js', app).finally(() => rmSync(driver))).toBe('3\n');
  });

  it('fails if the jobs module is missing', async () => {
    const app = appWith({ 'build.js': building(), 'service.ts': "export * from './cluster';" });
    rmSync(join(app, 'jobs.ts'));
    expect(await run('build.js', app)).toContain(`The jobs module ${join(app, 'jobs.ts')} does not exist`);
  });
});
