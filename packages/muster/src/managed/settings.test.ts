import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { LocalOptions } from '../local/local-cluster.ts';
import { localRules, localSettings } from '../local/local-cluster.ts';
import { startSettings } from '../start/defaults.ts';
import type { StartOptions } from '../start/options.ts';
import { startRules } from '../start/options.ts';
import type { Settings } from './settings.ts';
import { otherReaders, storeFiles, toConnectOptions, toFlags, toNodeOptions } from './settings.ts';

const jobs = resolve('jobs.mjs');
const redis = { kind: 'redis', url: 'redis://127.0.0.1:1' } as const;
const lanes = { slow: { concurrency: 2, limits: { wall: 500 } } };
const recycle = { jobs: 9, memory: 2 ** 28 };

type Options = StartOptions & LocalOptions;

/** For each option of a node: a value, what `startNode` gets for it, and what `muster-worker` gets. */
const samples: { [Name in Exclude<keyof Options, keyof typeof otherReaders>]: [Options[Name], object, string] } = {
  lanes: [lanes, { lanes }, '--lane slow=2 --limit=slow:wall=500'],
  inline: [true, { inline: true }, '--inline'],
  objectBudget: [1_000, { objectBudget: 1_000 }, '--objects 1000'],
  constants: [{ lease: 9_000 }, { constants: { lease: 9_000 } }, '--set=lease=9000'],
  logs: [redis, { logs: redis }, `--logs ${join('dir', 'logs.json')}`],
  snapshots: [redis, { snapshots: redis }, `--snapshots ${join('dir', 'snapshots.json')}`],
  directory: ['work', { pool: { directory: resolve('work') } }, `--directory ${resolve('work')}`],
  env: [['A', 'B'], { pool: { env: ['A', 'B'] } }, '--env A,B'],
  execArgv: [['--title=a b'], { pool: { execArgv: ['--title=a b'] } }, String.raw`--node-options=--title=a\ b`],
  spares: [3, { pool: { spares: 3 } }, '--spares 3'],
  leftovers: ['kill', { pool: { leftovers: 'kill' } }, '--leftovers kill'],
  recycle: [recycle, { pool: { recycle } }, '--recycle-jobs 9 --recycle-memory 268435456'],
  executors: [7, { pool: { limits: { executors: 7 } } }, '--executors 7'],
};

const flagsOf = async (settings: Settings): Promise<string> => (await toFlags(settings, 'dir')).join(' ');

describe.each([
  ['Cluster.start', startRules, (options: object) => startSettings(jobs, options)],
  ['Cluster.local', localRules, (options: object) => localSettings({ ...options, jobs })],
])('%s', (_, rules, settingsWith) => {
  const names = Object.keys(rules).filter((name) => !(name in otherReaders)) as (keyof typeof samples)[];

  it.each(names)('passes its option %s on to a node in this process, and to one in another', async (name) => {
    const [value, options, flags] = samples[name];
    const settings = settingsWith({ [name]: value });
    expect(toNodeOptions(settings)).toMatchObject(options);
    expect(await flagsOf(settings)).toContain(flags);
  });

  it('passes the options of its handle on', () => {
    const options = { shards: [], timeout: 5, httpErrors: false, constants: { lease: 9_000 } };
    expect(toConnectOptions(settingsWith(options))).toEqual(options);
    const ofHandle = Object.entries(otherReaders).flatMap(([name, reader]) => (reader === 'handle' ? name : []));
    expect(Object.keys(options)).toEqual(expect.arrayContaining(ofHandle));
  });
});

it('A wrong limit of a lane is refused', async () => {
  const settings = localSettings({ jobs, lanes: { slow: { limits: { memory: 512 } } } });
  await expect(flagsOf(settings)).rejects.toThrow('The lane "slow" has an invalid limit for memory');
});

it('The defaults of Cluster.start hold in both forms, also where an option is undefined', async () => {
  const settings = startSettings(jobs, { directory: undefined } as never);
  const pool = { directory: resolve('.'), maxWaitingPerProcessor: 4 };
  expect(toNodeOptions(settings)).toMatchObject({ pool });
  expect(await flagsOf(settings)).toContain('--max-waiting 4');
});

it('Cluster.local takes the options of its handle from the getters of a class too', () => {
  const options = Object.assign(Object.create({ nodes: 3, timeout: 5 }) as object, { jobs });
  expect(localSettings(options)).toMatchObject({ nodes: 3, timeout: 5 });
});

it('The options of a store travel in a file, whose directory holds wherever it is read', () => {
  const settings = localSettings({ jobs, logs: { kind: 'lmdb', directory: 'logs' } });
  expect(storeFiles(settings)).toEqual([['logs.json', JSON.stringify({ kind: 'lmdb', directory: resolve('logs') })]]);
});
