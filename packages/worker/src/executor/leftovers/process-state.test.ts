import * as named from 'node:process';
import { testFolder } from '@muster/rigs/cleanup';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { syncBuiltinESMExports } from 'node:module';
import { Worker, SHARE_ENV } from 'node:worker_threads';
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ProcessState } from './process-state.ts';

const { env } = process;
const { loadEnvFile, umask, setuid, seteuid, setgid, setegid, setgroups } = process;
const functions = { loadEnvFile, umask, setuid, seteuid, setgid, setegid, setgroups };
const name = 'MUSTER_TEST_OF_SURROUNDINGS';
let processState: ProcessState;
/** What a jobs module keeps that reads `process.env` while it loads. */
let kept: NodeJS.ProcessEnv;
beforeEach(() => {
  env[name] = 'as it was';
  processState = new ProcessState();
  kept = process.env;
  processState.settle();
});
afterEach(() => {
  Object.defineProperty(process, 'env', { value: env, writable: true, enumerable: true, configurable: true });
  Object.assign(process, functions);
  syncBuiltinESMExports();
  for (const variable of [name, `${name}_2`]) delete env[variable];
});

describe('the environment of a job', () => {
  it('is unchanged if nobody writes to it, or if all changes were undone', () => {
    expect(processState.areChanged).toBe(false);
    process.env[name] = kept[name] = 'something else';
    process.env[name] = 'as it was';
    expect(processState.areChanged).toBe(false);
  });

  it.each<[string, () => unknown]>([
    ['sets a variable', () => (process.env[name] = 'another value')],
    ['sets a variable of the environment that its module has kept', () => (kept[name] = 'another value')],
    ['sets a variable of the imported environment', () => (named.env[name] = 'another value')],
    ['adds a variable', () => (process.env[`${name}_2`] = '')],
    ['deletes a variable', () => delete process.env[name]],
    [
      'defines a variable',
      () => Object.defineProperty(kept, name, { value: 'x', configurable: true, enumerable: true, writable: true }),
    ],
    ['replaces the environment', () => (process.env = {})],
  ])('is changed if a job %s', (_, change) => {
    change();
    expect(processState.areChanged).toBe(true);
  });

  it('is changed if a later job writes to the environment through a reference of an earlier one', () => {
    const { env: ofEarlierJob } = process;
    expect(processState.areChanged).toBe(false);
    ofEarlierJob[name] = 'another value';
    expect(processState.areChanged).toBe(true);
  });

  it.each([
    ['process.loadEnvFile', (path: string) => process.loadEnvFile(path)],
    ['the imported loadEnvFile', (path: string) => named.loadEnvFile(path)],
  ])('is changed by the variables of a file that %s has read', (_, load) => {
    const folder = testFolder('muster-env-');
    writeFileSync(join(folder, '.env'), `${name}_2=from a file\n`);
    load(join(folder, '.env'));
    expect([env[`${name}_2`], processState.areChanged]).toEqual(['from a file', true]);
  });

  it('is changed by a thread that shares it', async () => {
    const thread = new Worker(`process.env.${name} = 'another value'`, { eval: true, env: SHARE_ENV });
    await once(thread, 'exit');
    expect(processState.areChanged).toBe(true);
  });

  it('is changed in another directory', () => {
    const before = process.cwd();
    process.chdir(tmpdir());
    expect(processState.areChanged).toBe(true);
    process.chdir(before);
    expect(processState.areChanged).toBe(false);
  });

  it('is changed while new files get other rights', () => {
    const before = process.umask(0o007);
    expect(processState.areChanged).toBe(true);
    process.umask(before);
    expect(processState.areChanged).toBe(false);
  });

  it('is changed by a job that chooses the user', () => {
    process.seteuid?.(process.geteuid?.() ?? 0);
    expect(processState.areChanged).toBe(true);
  });

  it("is unchanged if a job creates a child's environment that inherits from its own", () => {
    const ofChild = Object.create(kept) as NodeJS.ProcessEnv;
    ofChild[name] = 'for the child';
    expect([ofChild[name], kept[name]]).toEqual(['for the child', 'as it was']);
    expect(processState.areChanged).toBe(false);
  });

  it('is also written for native code and child processes', () => {
    kept[name] = 'for all';
    expect(env[name]).toBe('for all');
  });

  it('can be cloned', () => {
    expect(structuredClone(process.env)[name]).toBe('as it was');
  });
});
