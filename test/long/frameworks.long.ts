import { testFolder } from '@muster/rigs/cleanup';
import { freePort } from '@muster/rigs/servers';
import { Child, childrenOf, isAlive, processesWith } from '@muster/testkit/chaos';
import { execFile, spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { isDeepStrictEqual, promisify } from 'node:util';
import sharp from 'sharp';
import { describe, expect, it, onTestFinished } from 'vitest';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { lacksPhoto, realPhoto } from '../harness/photo.ts';
import { forRegistry } from '../harness/registry.ts';
import { skipsFor } from '../harness/skips.ts';
import { until } from '../harness/wait.ts';

interface Framework {
  readonly name: string;
  /** With their versions. */
  readonly packages: readonly string[];
  /** Whether it refuses the oldest Node that Muster runs on. */
  readonly needsNewNode?: boolean;
  /** Its program, which has the commands `dev` and `build`. */
  readonly program: string;
  readonly hostFlag: string;
  /** The folder of jobs.ts, cluster.ts and size.ts, and its alias. */
  readonly sources: string;
  readonly alias: string;
  /** The configuration, a route `thumbnail`, and a route `built` that the build calls. */
  readonly files: Readonly<Record<string, string>>;
  readonly output: string;
  /** In the output. */
  readonly server: string;
  /** Whether the output imports packages of the project. */
  readonly needsPackages?: boolean;
}

/** `.ci/run` installs the newest Node there. */
const newNode = Number.parseInt(process.versions.node, 10) >= 24 ? process.execPath : '/opt/muster-node-26/bin/node';
const lacksNewNode = (): boolean => skipsFor(!existsSync(newNode) && 'The newest frameworks need Node 24 or newer.');

const html = '<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>';

const svelteKit: Framework = {
  name: 'SvelteKit 2',
  packages: [
    '@sveltejs/kit@2.70.4',
    '@sveltejs/adapter-node@5.5.8',
    '@sveltejs/vite-plugin-svelte@7.4.0',
    'svelte@5.65.0',
    'vite@8.4.6',
  ],
  program: 'vite',
  hostFlag: '--host',
  sources: 'src/lib/server',
  alias: '$lib/server',
  files: {
    'vite.config.ts': `
      import { sveltekit } from '@sveltejs/kit/vite';
      import { muster } from 'muster/vite';
      export default { plugins: [sveltekit(), muster()] };`,
    'svelte.config.js': `
      import adapter from '@sveltejs/adapter-node';
      export default { kit: { adapter: adapter() } };`,
    'tsconfig.json': '{ "extends": "./.svelte-kit/tsconfig.json" }',
    'src/app.html': html,
    'src/routes/api/thumbnail/+server.ts': "export { thumbnail as GET } from '$lib/server/cluster';",
    'src/routes/api/built/+server.ts': `
      export { built as GET } from '$lib/server/cluster';
      export const prerender = true;`,
  },
  output: 'build',
  server: 'index.js',
};

const svelteKit3: Framework = {
  ...svelteKit,
  name: 'SvelteKit',
  needsNewNode: true,
  packages: ['@sveltejs/kit@3.7.1', '@sveltejs/adapter-node@6.0.7', ...svelteKit.packages.slice(2)],
  alias: '#lib/server',
  files: {
    'package.json':
      '{ "name": "service", "private": true, "type": "module", "imports": { "#lib/*": "./src/lib/*.ts" } }',
    'vite.config.ts': `
      import adapter from '@sveltejs/adapter-node';
      import { sveltekit } from '@sveltejs/kit/vite';
      import { muster } from 'muster/vite';
      export default { plugins: [sveltekit({ adapter: adapter() }), muster()] };`,
    'src/app.html': html,
    'src/routes/api/thumbnail/+server.ts': "export { thumbnail as GET } from '#lib/server/cluster';",
    'src/routes/api/built/+server.ts': `
      export { built as GET } from '#lib/server/cluster';
      export const prerender = true;`,
  },
};

const astro: Framework = {
  name: 'Astro',
  needsNewNode: true,
  packages: ['astro@7.5.8', '@astrojs/node@11.2.3'],
  program: 'astro',
  hostFlag: '--host',
  sources: 'src/lib',
  alias: '@/lib',
  files: {
    'astro.config.mjs': `
      import node from '@astrojs/node';
      import { muster } from 'muster/vite';
      export default { output: 'server', adapter: node({ mode: 'standalone' }), vite: { plugins: [muster()] } };`,
    'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./src/*"] } } }',
    'src/pages/api/thumbnail.ts': "export { thumbnail as GET } from '@/lib/cluster';",
    'src/pages/api/built.ts': `
      export { built as GET } from '@/lib/cluster';
      export const prerender = true;`,
  },
  output: 'dist',
  server: 'server/entry.mjs',
  needsPackages: true,
};

const nitroRoutes = {
  'server/api/thumbnail.ts': "export { thumbnail as default } from '../cluster';",
  'server/api/built.ts': "export { built as default } from '../cluster';",
};

const nitro: Framework = {
  name: 'Nitro',
  needsNewNode: true,
  packages: ['nitro@3.0.26123000', 'vite@8.4.6'],
  program: 'nitro',
  hostFlag: '--host',
  sources: 'server',
  alias: '.',
  files: {
    ...nitroRoutes,
    'nitro.config.ts': `
      export default { serverDir: 'server', modules: ['muster/nitro'], prerender: { routes: ['/api/built'] } };`,
  },
  output: '.output',
  server: 'server/index.mjs',
};

const nitroOnVite: Framework = {
  ...nitro,
  name: 'Nitro on Vite',
  program: 'vite',
  files: {
    ...nitroRoutes,
    'vite.config.ts': `
      import { muster } from 'muster/vite';
      import { nitro } from 'nitro/vite';
      export default { plugins: [nitro({ serverDir: 'server', prerender: { routes: ['/api/built'] } }), muster()] };`,
  },
};

const nuxt: Framework = {
  name: 'Nuxt',
  packages: ['nuxt@4.4.5'],
  program: 'nuxt',
  hostFlag: '--host',
  sources: 'server',
  alias: '~~/server',
  files: {
    'nuxt.config.ts': `
      export default defineNuxtConfig({
        compatibilityDate: '2026-01-01',
        devtools: { enabled: false },
        nitro: { modules: ['muster/nitro'], prerender: { routes: ['/api/built'] } },
      });`,
    'app/app.vue': '<template><p>Thumbnails</p></template>',
    'server/api/thumbnail.ts': "import { thumbnail } from '../cluster'; export default defineEventHandler(thumbnail);",
    'server/api/built.ts': "import { built } from '../cluster'; export default defineEventHandler(built);",
  },
  output: '.output',
  server: 'server/index.mjs',
};

const next: Framework = {
  name: 'Next.js',
  packages: [
    'next@16.5.3',
    'react@19.3.1',
    'react-dom@19.3.1',
    '@types/node@20.19.43',
    '@types/react@19.3.4',
    'typescript@5.9.3',
  ],
  program: 'next',
  hostFlag: '--hostname',
  sources: 'lib',
  alias: '@/lib',
  files: {
    'next.config.ts': `
      import { withMuster } from 'muster/next';
      export default withMuster({ output: 'standalone' });`,
    'tsconfig.json': JSON.stringify({
      compilerOptions: { target: 'es2022', module: 'esnext', moduleResolution: 'bundler', paths: { '@/*': ['./*'] } },
    }),
    'instrumentation.ts': `
      export async function register() {
        if (process.env.NEXT_RUNTIME === 'nodejs') await import('./lib/cluster');
      }`,
    'app/api/thumbnail/route.ts': "export { thumbnail as GET } from '@/lib/cluster';",
    'app/api/built/route.ts': `
      export { built as GET } from '@/lib/cluster';
      export const dynamic = 'force-static';`,
  },
  output: '.next/standalone',
  server: 'server.js',
};

/** The releases that npm installs today. They may need the newest Node. */
function newest(framework: Framework): Framework {
  const packages = framework.packages.map((name) =>
    name.startsWith('typescript@') ? name : `${name.slice(0, name.lastIndexOf('@'))}@latest`,
  );
  return { ...framework, name: `The newest ${framework.name}`, packages, needsNewNode: true };
}

/** Node cannot run an `enum` by itself. */
const jobs = (alias: string): string => `
  import { queue } from 'muster/queue';
  import { writeFileSync } from 'node:fs';
  import sharp from 'sharp';
  import { width } from '${alias}/size';
  enum Format { Webp = 'webp' }
  export const uploads = queue();
  export const thumbnail = (file: string) => sharp(file).resize(width).toFormat(Format.Webp).toBuffer();
  export const touch = async (file: string) => writeFileSync(file, '');`;

const service = (edition: number): string => `
  import { Cluster } from 'muster';
  import type * as jobs from './jobs';
  export const cluster = await Cluster.start<typeof jobs>(new URL('./jobs.ts', import.meta.url), { dataDir: process.env.STATE });
  export async function thumbnail() {
    const job = await cluster.queue('uploads').jobs.thumbnail.add('${realPhoto}');
    return new Response(new Uint8Array(await job.result()), { headers: { edition: '${edition}' } });
  }
  export async function built() {
    await cluster.queue('uploads').jobs.touch.add(process.env.TMPDIR + '/queued');
    await cluster.jobs.touch(process.env.TMPDIR + '/called');
    return Response.json({});
  }`;

/** A user's project. Its processes are found by their temporary folder. */
class App {
  readonly dir = testFolder('muster-framework-');
  readonly project = join(this.dir, 'project');
  readonly temporary = join(this.dir, 'tmp');
  readonly #framework: Framework;
  readonly #node: string;
  readonly #env = {
    HOME: this.dir,
    TMPDIR: this.temporary,
    NEXT_TELEMETRY_DISABLED: '1',
    NUXT_TELEMETRY_DISABLED: '1',
    ASTRO_TELEMETRY_DISABLED: '1',
    ASTRO_DISABLE_UPDATE_CHECK: 'true',
    // Frameworks ask the registry for newer versions of themselves, and tests talk to this machine only.
    npm_config_registry: 'http://127.0.0.1:9',
  };

  constructor(framework: Framework) {
    this.#framework = framework;
    this.#node = framework.needsNewNode ? newNode : process.execPath;
    mkdirSync(this.temporary);
    const manifest = '{ "name": "service", "private": true, "type": "module" }';
    for (const [file, text] of Object.entries({ 'package.json': manifest, ...framework.files }))
      this.#write(file, text);
    this.save('jobs.ts', jobs(framework.alias));
    this.save('cluster.ts', service(1));
    this.save('size.ts', 'export const width: number = 200;');
    onTestFinished(() => this.killAll());
  }

  get processes(): ReturnType<typeof processesWith> {
    return processesWith(`TMPDIR=${this.temporary}`);
  }

  get #path(): string {
    return `${dirname(this.#node)}${delimiter}${process.env['PATH']}`;
  }

  #spawn(words: readonly string[], cwd: string, more: NodeJS.ProcessEnv = {}): Child {
    const env = { ...this.#env, ...more, PATH: this.#path };
    return new Child(spawn(this.#node, words, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] }));
  }

  #write(file: string, text: string): void {
    mkdirSync(dirname(join(this.project, file)), { recursive: true });
    writeFileSync(join(this.project, file), text);
  }

  save(source: string, text: string): void {
    this.#write(join(this.#framework.sources, source), text);
  }

  async install(): Promise<void> {
    const npm = (...words: string[]): Promise<{ stdout: string }> =>
      promisify(execFile)('npm', [...words, '--ignore-scripts', '--no-audit', '--no-fund'], {
        cwd: this.project,
        env: { ...process.env, ...forRegistry, PATH: this.#path },
      });
    const folder = join(this.dir, 'package');
    copyPackage(folder);
    const { stdout } = await npm('pack', '--silent', '--pack-destination', this.dir, folder);
    await npm('install', join(this.dir, stdout.trim()), 'sharp@0.35.6', 'lmdb@3.5.9');
    await npm('install', '--save-dev', 'esbuild@0.28.2', ...this.#framework.packages);
  }

  run(...words: string[]): Child {
    return this.#spawn([`node_modules/.bin/${this.#framework.program}`, ...words], this.project);
  }

  serve(output: string, port: number, state?: string): Child {
    const env = { STATE: state, PORT: String(port), HOST: '127.0.0.1', HOSTNAME: '127.0.0.1' };
    return this.#spawn([this.#framework.server], output, env);
  }

  async killAll(): Promise<void> {
    await until('no process is left', () => {
      const left = this.processes;
      for (const { pid } of left) if (isAlive(pid)) process.kill(pid, 'SIGKILL');
      return left.length === 0;
    });
  }
}

/** Asks until the server answers with a thumbnail of this width, from this edition of the service. */
async function expectThumbnail(server: Child, port: number, wanted: { width: number; edition: number }): Promise<void> {
  const ask = async (): Promise<object> => {
    const answer = await fetch(`http://127.0.0.1:${port}/api/thumbnail`, { signal: AbortSignal.timeout(60_000) });
    const { format, width } = await sharp(Buffer.from(await answer.arrayBuffer())).metadata();
    return { format, width, edition: Number(answer.headers.get('edition')) };
  };
  const isRight = async (): Promise<boolean> => {
    expect(server.ending).toBeUndefined();
    return isDeepStrictEqual(await ask().catch(() => undefined), { format: 'webp', ...wanted });
  };
  await until(`the thumbnail is ${JSON.stringify(wanted)}`, isRight, 120_000).catch((cause: unknown) => {
    throw new Error(`The server said: ${server.output}${server.errors}`, { cause });
  });
}

async function develop(app: App, { hostFlag }: Framework): Promise<void> {
  const port = await freePort();
  const server = app.run('dev', hostFlag, '127.0.0.1', '--port', String(port));
  await expectThumbnail(server, port, { width: 200, edition: 1 });
  app.save('size.ts', 'export const width: number = 100;');
  await expectThumbnail(server, port, { width: 100, edition: 1 });
  // A second cluster would find the state in use.
  app.save('cluster.ts', service(2));
  await expectThumbnail(server, port, { width: 100, edition: 2 });
  await app.killAll();
  rmSync(join(app.project, '.muster'), { recursive: true });
}

async function build(app: App): Promise<void> {
  const builder = app.run('build');
  const { code } = await builder.gone('the build', 900_000);
  expect(code, builder.output + builder.errors).toBe(0);
  await until('the build has left no process', () => app.processes.length === 0);
  expect(['called', 'queued'].filter((file) => existsSync(join(app.temporary, file)))).toEqual(['called']);
  expect(existsSync(join(app.project, '.muster'))).toBe(false);
}

async function serveAndKill(app: App, output: string, state?: string): Promise<void> {
  const port = await freePort();
  const server = app.serve(output, port, state);
  await until('the cluster starts before any request', () => childrenOf(server.pid).length > 0, 120_000);
  await expectThumbnail(server, port, { width: 100, edition: 2 });
  const children = childrenOf(server.pid);
  server.signal('SIGKILL');
  await until('no process is left', () => app.processes.length === 0 && !children.some(({ pid }) => isAlive(pid)));
}

const current = [svelteKit3, astro, nitro, nitroOnVite, nuxt, next];

describe.each([svelteKit, ...current, ...current.map(newest)])('$name', (framework) => {
  it.skipIf(lacksPhoto() || (framework.needsNewNode && lacksNewNode()))(
    'reloads a saved job, and builds an output that makes thumbnails by itself and leaves no process',
    async () => {
      const app = new App(framework);
      await app.install();
      await develop(app, framework);
      await build(app);

      const output = join(app.project, framework.output);
      const copy = join(app.dir, 'copy');
      cpSync(output, copy, { recursive: true, verbatimSymlinks: true });
      // Some servers set NODE_ENV=production, where the default folder must exist.
      mkdirSync(join(app.project, '.muster/state'), { recursive: true });
      await serveAndKill(app, output);
      expect(readdirSync(join(app.project, '.muster/state'))).toContain('n1');

      if (framework.needsPackages) renameSync(join(app.project, 'node_modules'), join(app.dir, 'node_modules'));
      rmSync(app.project, { recursive: true });
      await serveAndKill(app, copy, join(app.dir, 'state'));
    },
  );
});
