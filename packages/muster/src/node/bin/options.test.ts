import { describe, expect, it } from 'vitest';
import { readOptions } from './options.ts';

const needed = ['--id', 'a', '--jobs', 'jobs.mjs', '--secret', 'secret'];
const read = (...more: readonly string[]) => readOptions([...needed, ...more]).node;

describe('--limit', () => {
  it('applies to all jobs, or to those of one lane, whatever other limits there are', () => {
    const lane = ['--limit', 'images:memory=256MiB', '--limit', 'images:processes=4', '--lane', 'images=2'];
    const { limits, lanes } = read('--limit', 'memory=1GiB', '--limit', 'cpu=60', ...lane, '--limit', 'other:rows=5');
    expect(limits).toEqual({ memory: 2 ** 30, cpu: 60 });
    expect(lanes).toEqual({
      images: { concurrency: 2, limits: { memory: 2 ** 28, processes: 4 } },
      other: { limits: { rows: 5 } },
    });
  });

  it.each([
    ['memory', 'it must be NAME=VALUE or LANE:NAME=VALUE, with a NAME of memory, heap, cpu'],
    ['ram=5', 'it must be NAME=VALUE'],
    ['memory=5MiB', 'it has an invalid limit for memory; it must be at least 96 MiB'],
    ['cpu=1.5s', 'it must be a whole number of at least 0'],
    ['heap=x', '--limit heap=x: it must be a number of bytes'],
    ['slow:cpu=long', '--limit slow:cpu=long: it must be a whole number'],
  ])('%s is rejected with an explanation', (limit, says) => {
    expect(() => read('--limit', limit)).toThrow(says);
  });
});

it('--logs takes the URL of PostgreSQL', () => {
  const url = 'postgres://ann@127.0.0.1/app';
  expect(read('--logs', url).logs).toEqual({ kind: 'postgres', url });
});

describe.each(['--logs', '--snapshots'])('%s', (option) => {
  it.each(['redis://ann:hidden@127.0.0.1', '{"kind": "nats", "token": "hidden"}'])(
    'does not take %s for a directory, and does not repeat it',
    (value) => {
      expect(() => read(option, value)).toThrow(/^(?!.*hidden).*takes a path, not an address/);
    },
  );
});

describe('--describe', () => {
  it('needs no secret, only the name of the node to describe', () => {
    expect(readOptions(['--describe', '--id', 'a']).only).toBe('describe');
    expect(() => readOptions(['--describe'])).toThrow('--id is missing');
  });
});

describe('A wrong option', () => {
  it.each([
    ['a word that is no option', /'jobs\.mjs'.*see --help/, [...needed, 'jobs.mjs']],
    ['nothing', /--id is missing/, []],
    ['an option of nothing', /--data-dir "": it must not be empty/, [...needed, '--data-dir', '']],
    ['a lane that is none', /--lane x=y: it must be NAME=N/, [...needed, '--lane', 'x=y']],
    ['a lane without room', /--lane x=0: it must be NAME=N.*at least 1/, [...needed, '--lane', 'x=0']],
    ['a label that is none', /--label zone: it must be NAME=VALUE/, [...needed, '--label', 'zone']],
    ['a port that is none', /--health-port x: it must be a port/, [...needed, '--health-port', 'x']],
    ['executors that are no number', /--executors many: .*whole number/, [...needed, '--executors', 'many']],
    ['a size of an unknown unit', /--objects 1XB: .*KiB, MiB, GiB, kB, MB, GB/, [...needed, '--objects', '1XB']],
    ['a constant that there is not', /--set lesae=5: .*constant "lesae"/, [...needed, '--set', 'lesae=5']],
    ['a constant of no use', /--set lease=soon: .*whole number/, [...needed, '--set', 'lease=soon']],
    ['a constant out of bounds', /--set frame=3: .*from 64 to 65536/, [...needed, '--set', 'frame=3']],
    ['a part of the certificates', /--tls-key is missing/, [...needed, '--tls-ca', 'x', '--tls-cert', 'y']],
  ])('is refused in one line: %s', (_what, says, words) => {
    expect(() => readOptions(words)).toThrow(says);
    const message: unknown = expect.not.stringContaining('\n');
    expect(() => readOptions(words)).toThrow(expect.objectContaining({ code: 'bad_options', message }));
  });
});
