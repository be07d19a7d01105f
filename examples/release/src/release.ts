import { checkpoint, defineRun } from 'muster/engine/jobs';
import { access, cp, mkdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';

export { runs } from 'muster/engine/jobs';

const machines = ['a', 'b', 'c'];

/** Makes the package of the service. */
export const build = checkpoint(async ({ folder, version }: { folder: string; version: number }, ctx) => {
  const files = join(folder, 'packages', String(version));
  await mkdir(files, { recursive: true });
  await writeFile(join(files, 'server.js'), `console.log('version ${version}');\n`);
  ctx.document.set(await ctx.document.ensure('/package'), { version, files });
  ctx.log('the package is built', { files });
});

/** Gives all customers a field that the new version needs. */
export const migrate = checkpoint(async ({ database }: { database: string }, ctx) => {
  const file = join(database, 'customers.json');
  const customers = JSON.parse(await readFile(file, 'utf8')) as { name: string }[];
  for (const [at, customer] of customers.entries()) {
    Object.assign(customer, { language: 'en' });
    ctx.progress((100 * at) / customers.length, customer.name);
  }
  await writeFile(file, JSON.stringify(customers));
  ctx.log('customers have a language', { customers: customers.length });
});

export const keepDatabase = checkpoint(async ({ database }: { database: string }, ctx) => {
  const copy = `${database}.${ctx.ref}`;
  await cp(database, copy, { recursive: true });
  return copy;
});

export const restoreDatabase = checkpoint(async ({ database, token }: { database: string; token: string }) => {
  await rm(database, { recursive: true, force: true });
  await cp(token, database, { recursive: true });
});

/** Copies the package to a machine, which goes on with the version that it has. */
export const install = checkpoint(async ({ folder, machine }: { folder: string; machine: string }, ctx) => {
  const [files, version] = [await ctx.document.values('/package.files'), await ctx.document.values('/package.version')];
  const disk = join(folder, 'machines', machine);
  const isFull = await access(join(disk, 'FULL')).then(
    () => true,
    () => false,
  );
  if (isFull)
    throw Object.assign(new Error(`The disk of ${machine} is full.`), { todo: `Remove ${join(disk, 'FULL')}.` });
  await cp(String(files[0]), join(disk, String(version[0])), { recursive: true });
  ctx.document.set(await ctx.document.ensure(`/machines/${machine}`), { installed: version[0] });
});

/** All machines use another version from now on. */
async function use(folder: string, version: number): Promise<void> {
  for (const machine of machines) {
    const disk = join(folder, 'machines', machine);
    await rm(join(disk, 'next'), { force: true });
    await symlink(String(version), join(disk, 'next'));
    await rename(join(disk, 'next'), join(disk, 'current'));
  }
}

interface Versions {
  readonly folder: string;
  readonly from: number;
  readonly to: number;
}

export const goLive = checkpoint(async ({ folder, to }: Versions) => use(folder, to));
/** Runs when somebody goes back behind `goLive`, or when that has ended halfway. */
export const goBack = checkpoint(async ({ folder, from }: Versions) => use(folder, from));

export const release = defineRun((engine, { version = 2 }: { version?: number }) => {
  const folder = resolve('world');
  const database = join(folder, 'database');
  engine.resource('database', { snapshot: 'keepDatabase', restore: 'restoreDatabase', args: { database } });
  engine.register('build', { args: { folder, version } });
  engine.register('migrate', { args: { database }, resources: ['database'], estimate: 3 });
  for (const machine of machines)
    engine.register(`install-${machine}`, {
      job: 'install',
      args: { folder, machine },
      parallel: machine !== machines[0],
      reads: ['/package'],
      writes: [`/machines/${machine}`],
    });
  engine.register('go-live', { job: 'goLive', args: { folder, from: version - 1, to: version }, compensate: 'goBack' });
});
