import { Cluster } from 'muster';
import { mkdirSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Project } from '../harness/project.ts';
import { failureOf, until } from '../harness/wait.ts';

function projectWith(files: Readonly<Record<string, string>>): Project {
  const project = new Project('');
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(project.path(file)), { recursive: true });
    project.write(file, text);
  }
  return project;
}

describe('The default folder for state', () => {
  const named = '{ "name": "shop" }';
  const standalone = {
    'shop/.next/package.json': '{}',
    'shop/.next/standalone/package.json': named,
    'shop/.next/standalone/.next/package.json': '{}',
  };
  const nitro = { 'shop/site/nitro.json': '{}', 'shop/site/server/package.json': '{ "name": "shop-prod" }' };
  const source = { 'shop/package.json': named };

  it.each([
    ['in the project around .next', { ...source, ...standalone }, '.next/server', '.'],
    ['in the project around a standalone output', { ...source, ...standalone }, '.next/standalone/.next/jobs', '.'],
    ["in the project around Nitro's output", { ...source, ...nitro }, 'site/server', '.'],
    ['in an output with no project around it', nitro, 'site/server', 'site/server'],
    [
      'in an output that has state already',
      { ...source, ...standalone, 'shop/.next/standalone/.muster/state/n1/notes': '' },
      '.next/standalone',
      '.next/standalone',
    ],
  ])('is %s', async (_, files, built, home) => {
    const module = `shop/${built}/jobs.mjs`;
    const project = projectWith({ ...files, [module]: 'export const where = (_, ctx) => ctx.dataDir;' });
    await using cluster = await Cluster.start(project.path(module), { spares: 0 });
    expect(await cluster.call('where')).toBe(join(realpathSync(project.dir), 'shop', home, '.muster/state/n1'));
  });
});

describe('A start that fails', () => {
  it.each([
    ['a file that a build has left out', '/nowhere/jobs.ts'],
    ['the URL of an asset', new URL('https://localhost/jobs.ts')],
  ])('says what to do about %s', async (_, module) => {
    const { code, message } = await failureOf(Cluster.start(module));
    expect([code, message]).toEqual(['bad_options', expect.stringMatching(/it is not there.*muster\/vite/)]);
  });

  it.each([
    ['$lib/images', true],
    ['@/lib/images', true],
    ['#imports', true],
    ['@shop/images', true],
    ['@other/images', false],
  ])('tells whether %s is an alias: %s', async (name, isAlias) => {
    const project = projectWith({
      'tsconfig.json': '{ "compilerOptions": { "paths": { "@shop/*": ["./src/*"] } } }',
      'jobs.js': `import '${name}';`,
    });
    const { code, message } = await failureOf(Cluster.start(project.path('jobs.js'), { spares: 0 }));
    expect([code, message.includes('cannot resolve the alias')], message).toEqual(['unavailable', isAlias]);
  });
});

const vite = `
  import { createServer } from 'vite';
  await createServer({ server: { middlewareMode: true, ws: false }, optimizeDeps: { noDiscovery: true }, cacheDir: 'cache' });`;

it.each([
  ['Vite', vite, {}],
  ['Next.js', '', { NODE_ENV: 'development', NEXT_RUNTIME: 'nodejs' }],
  ['Nitro', '', { NITRO_DEV_WORKER_ID: '1' }],
])(
  'Without the plugin, a saved job causes a warning in the surroundings that %s has in development',
  async (_, setup, env) => {
    const project = projectWith({
      'jobs.js': "export { greet } from './greet.js';",
      'greet.js': "export const greet = () => 'Hello';",
      'dev.js': `${setup}
      import { Cluster } from 'muster';
      const cluster = await Cluster.start('jobs.js', { spares: 0 });
      for (;;) console.log(await cluster.jobs.greet(), await new Promise((go) => setTimeout(go, 100, '')));`,
    });
    const server = project.node(['dev.js'], { NODE_ENV: undefined, ...env });
    // The first look at the files may come after a save.
    await until('the job has answered for a while', () => server.output.split('Hello').length > 5, 60_000);
    project.write('greet.js', "export const greet = () => 'Goodbye';");
    await until('it warns', () => server.errors.includes('has changed'), 60_000);
    expect(server.errors).toMatch(/the old code runs .* muster\/vite/);
  },
);
