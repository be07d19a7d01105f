import { isAscii } from 'node:buffer';
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
// @ts-expect-error -- plain JavaScript
import { inAscii } from '../../scripts/build/ascii.mjs';
import { installMuster } from '../harness/installed.ts';
import { Lab } from '../harness/lab.ts';
import { packedIn } from '../harness/packed.ts';
import { until } from '../harness/wait.ts';
import { root } from '../harness/root.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());
const { outputOf } = packedIn(lab);

const jobs = `
  import { createRequire } from 'node:module';
  import { ObjectRef } from 'muster';
  import { actor } from 'muster/jobs';
  import { count, partials } from 'muster/reduce';
  export const knowsRefs = async (_, ctx) => (await ctx.store.put(1)) instanceof ObjectRef;
  export const requiresSame = async () => createRequire(import.meta.url)('muster').ObjectRef === ObjectRef;
  export const pid = async () => process.pid;
  export const imports = async () => typeof (await import('muster/stream')).StreamProducer;
  export const total = actor({
    durable: true,
    init: () => ({ sum: 0 }),
    apply: (state, n) => void (state.sum += n),
    handlers: { add: async (state, n, ctx) => (ctx.record(n), state.sum) },
  });
  export async function* keys(_, ctx) {
    yield* partials(ctx, [1, 2, 1], { by: (key) => [key], of: { n: count() } });
  }`;

/** The chunk that has a source, by its path in `lib`. A comment before each module names its source. */
function chunkWith(source: string): string {
  const chunks = readdirSync(join(root, 'lib/shared')).map((name) => `shared/${name}`);
  return chunks.find((chunk) => readFileSync(join(root, 'lib', chunk), 'utf8').includes(`/${source}\n`)) ?? source;
}

/** A project with Muster in `lib`. In `next`, each file says that it is of another build. */
function project(name: string, program: string): string {
  const folder = join(lab.dir, name);
  installMuster(folder);
  const lib = join(folder, 'node_modules/muster/lib');
  for (const file of readdirSync(lib, { recursive: true, encoding: 'utf8' })) {
    if (!/\.(c?js|json)$/.test(file)) continue;
    mkdirSync(join(folder, 'next', file, '..'), { recursive: true });
    const text = readFileSync(join(lib, file), 'utf8');
    writeFileSync(join(folder, 'next', file), text.replace(/__ofBuild\(".+?"\)/, '__ofBuild("next")'));
  }
  writeFileSync(join(folder, 'jobs.mjs'), jobs);
  const head = `import { renameSync as move } from 'node:fs'; const lib = 'node_modules/muster/lib';`;
  writeFileSync(join(folder, 'main.mjs'), `${head}\n${program}`);
  return folder;
}

it('A service runs no file of a build that was installed after its start, and is told to restart', async () => {
  const folder = project(
    'service',
    `import { openStore } from 'muster/store';
    move(lib, 'old');
    move('next', lib);
    const connector = { kind: 'file', name: 'files', directory: 'values' };
    for (const late of [() => openStore({ name: 'late', connector }), () => import('muster/stream')])
      await late().catch(({ code, message }) => console.log(code, message));`,
  );
  expect(await outputOf(process.execPath, ['main.mjs'], folder)).toMatch(
    /^(version_mismatch Another build of Muster \(next\) was installed .* Restart it\.\n){2}$/,
  );
});

it.runIf(process.platform === 'linux')(
  'A service keeps its build in a file without a name, starts executors from it, and closes it with its cluster',
  async () => {
    const folder = project(
      'kept',
      `import { readdirSync, readlinkSync } from 'node:fs';
      import { setTimeout as sleep } from 'node:timers/promises';
      import { Cluster } from 'muster';
      const target = (fd) => { try { return readlinkSync('/proc/self/fd/' + fd); } catch { return ''; } };
      const hasFile = () => readdirSync('/proc/self/fd').some((fd) => target(fd).endsWith('build.bin (deleted)'));
      const cluster = await Cluster.start('plain.mjs');
      while (!hasFile()) await sleep(50);
      move('node_modules', 'away');
      const from = () => cluster.call('from').catch(() => 'lost');
      while (!(await from()).includes('muster-kept-build')) await cluster.call('exit').catch(() => undefined);
      await cluster.close();
      console.log(hasFile());`,
    );
    const plain = 'export const from = async () => process.argv[1], exit = async () => process.exit(1);';
    writeFileSync(join(folder, 'plain.mjs'), plain);
    expect(await outputOf(process.execPath, ['main.mjs'], folder)).toBe('false\n');
  },
);

it('The installed code is ASCII, which V8 keeps in one byte for each character', () => {
  const lib = join(project('ascii', ''), 'node_modules/muster/lib');
  const files = readdirSync(lib, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.js'));
  expect(files.length).toBeGreaterThan(100);
  expect(files.filter((file) => !isAscii(readFileSync(join(lib, file))))).toEqual([]);
});

it('The build refuses to escape a character in a tagged template, whose text that would change', () => {
  expect(() => inAscii('String.raw`[€]`')).toThrow('tagged template');
  expect(inAscii('String.raw`${"€"}` + `€`')).toBe('String.raw`${"\\u20ac"}` + `\\u20ac`');
});

it('The installed code gives DuckDB patterns that it can read', async () => {
  const folder = project(
    'patterns',
    `import { Cluster } from 'muster';
    import { query, sql } from 'muster/sql';
    const cluster = await Cluster.start(new URL('tables.mjs', import.meta.url), { temporary: true });
    const [row] = await query(cluster, sql.raw('SELECT count(*)::INT AS n, sum(price) AS sum FROM sales')).toArray();
    console.log(row.n, row.sum);
    await cluster.close();`,
  );
  const tables = "export const tables = declareTables({ files: { sales: 'sales.csv' } });";
  writeFileSync(join(folder, 'tables.mjs'), `import { declareTables } from 'muster/sql'; ${tables}`);
  // DuckDB runs the patterns only beyond the first 512 rows.
  writeFileSync(join(folder, 'sales.csv'), `price;deleted\n${'1,50 €;NULL\n'.repeat(600)}`);
  expect(await outputOf(process.execPath, ['main.mjs'], folder)).toBe('600 900\n');
});

it('A service whose first connection finds the code for that missing is told so, and connects when it is back', async () => {
  const node = await lab.node('dialled', { args: ['--spares', '0'] });
  const folder = project(
    'dialling',
    `import { readFileSync } from 'node:fs';
    import { connect } from 'muster';
    const late = lib + '/${chunkWith('transport/ws-dial.ts')}';
    const options = { nodes: ['${node.address}'], secret: readFileSync('${lab.secretFile}') };
    move(late, 'away');
    await connect({ ...options, constants: { connect: 1_000 } }).catch(({ message }) => console.log(message));
    move('away', late);
    await (await connect(options)).close();
    console.log('connected');`,
  );
  expect(await outputOf(process.execPath, ['main.mjs'], folder)).toMatch(
    /code for connections cannot be loaded.*\nconnected\n$/s,
  );
});

it('A node replaces an executor that has missed the code for groups while the packages were away', async () => {
  const folder = project(
    'node',
    `import { Cluster } from 'muster';
    const shards = [{ id: 0, nodes: ['n1'] }];
    const cluster = await Cluster.local({ jobs: new URL('jobs.mjs', import.meta.url), nodes: 1, spares: 0, shards, output: false });
    const groups = () => cluster.jobs.keys.groups().toArray().then(({ length }) => length, ({ message }) => message);
    const late = lib + '/${chunkWith('tasks/shuffle.ts')}';
    move(late, 'away');
    console.log(await groups());
    move('away', late);
    console.log(await groups());
    await cluster.close();`,
  );
  expect(await outputOf(process.execPath, ['main.mjs'], folder)).toMatch(
    /^.*code for groups cannot be loaded.*\n2\nmuster: /,
  );
});

it(
  'Jobs share their classes with their executor, although another copy of Muster is installed beside them',
  { tags: 'long' },
  async () => {
    const folder = project(
      'copies',
      `import { Cluster } from 'muster';
    const cluster = await Cluster.local({ jobs: new URL('release/jobs.mjs', import.meta.url), nodes: 1, spares: 0 });
    console.log(await cluster.jobs.knowsRefs(), await cluster.jobs.requiresSame());
    await cluster.close();`,
    );
    cpSync(join(folder, 'node_modules/muster'), join(folder, 'release/node_modules/muster'), { recursive: true });
    writeFileSync(join(folder, 'release/jobs.mjs'), jobs);
    // Node 20 and 22 warn when an ES module is required.
    expect(await outputOf(process.execPath, ['main.mjs'], folder)).toMatch(/^true true\n/);
  },
);

it(
  'A node keeps its executors while its packages are away, and after an upgrade its first groups and durable actor work',
  { tags: 'long' },
  async () => {
    const folder = project(
      'upgraded',
      `import { Cluster } from 'muster';
    const shards = [{ id: 0, nodes: ['n1'] }];
    process.env.NODE_DEBUG = 'muster';
    let said = '';
    process.stderr.write = (text) => (said += text);
    const cluster = await Cluster.local({ jobs: new URL('jobs.mjs', import.meta.url), nodes: 1, spares: 0, shards });
    // The node looks at the disk at most every 100 ms.
    const look = () => new Promise((resolve) => setTimeout(resolve, 200)).then(() => cluster.jobs.pid());
    const isPrepared = () => said.includes('keeps its build') && said.includes('has the code of its log store');
    for (let looks = 0; looks < 300 && !isPrepared(); looks += 1) await look();
    delete process.stderr.write;
    console.log(isPrepared() || said);
    const before = await look();
    move(lib, 'old');
    console.log((await look()) === before);
    move('next', lib);
    await look();
    console.log((await cluster.jobs.keys.groups().toArray()).length, await cluster.actor('total', 'a').call('add', 3));
    await cluster.close();`,
    );
    expect(await outputOf(process.execPath, ['main.mjs'], folder)).toBe('true\ntrue\n2 3\n');
  },
);

it('A reload mends a job that has imported a package while a part of that was away', async () => {
  const folder = project('half', '');
  const command = join(folder, 'node_modules/.bin/muster-worker');
  const node = await lab.node('half', { command, jobs: join(folder, 'jobs.mjs'), args: ['--spares', '0'] });
  const cluster = await lab.cluster([node.address]);
  const [part, away] = [
    join(folder, 'node_modules/muster/lib', chunkWith('consumer/stream-consumer.ts')),
    join(folder, 'away'),
  ];
  renameSync(part, away);
  await expect(cluster.call('imports')).rejects.toThrow('Cannot find module');
  renameSync(away, part);
  process.kill(node.pid, 'SIGHUP');
  await until('it has been reloaded', () => node.lines('jobs-reloaded').length > 0);
  expect(await cluster.call('imports')).toBe('function');
});
