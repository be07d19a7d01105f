import { resolve } from 'node:path';
import { formatRoleKey } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { environmentOfJobs, preloadsPackage, withAbsolutePaths } from './environment.ts';

const secret = 'a secret of more than sixteen bytes';

describe('the environment of jobs', () => {
  it('has all variables of the node except those that hold its secret or the key of a role', () => {
    const key = formatRoleKey(Buffer.from(secret), 'observer');
    const ofNode = { DATABASE_URL: 'postgres://db', CLUSTER: `${secret}\n`, KEY: key, PATH: '/bin' };
    expect(environmentOfJobs(ofNode, '/app', { secrets: [secret] })).toEqual({
      DATABASE_URL: 'postgres://db',
      PATH: '/bin',
    });
  });

  it('has exactly the variables that were named, and those of a chaos lab', () => {
    const ofNode = { DATABASE_URL: 'postgres://db', CLUSTER: secret, PATH: '/bin', MUSTER_CHAOS_BEGAN: '1' };
    const seen = (names: string[]): unknown => environmentOfJobs(ofNode, '/app', { names, secrets: [secret] });
    expect(seen([])).toEqual({ MUSTER_CHAOS_BEGAN: '1' });
    expect(seen(['CLUSTER', 'MISSING'])).toEqual({ CLUSTER: secret, MUSTER_CHAOS_BEGAN: '1' });
  });

  it.each([
    ['--inspect', ''],
    [
      '--import ./trace.mjs --inspect-brk=0.0.0.0:9229 --enable-source-maps',
      '--import /app/trace.mjs --enable-source-maps',
    ],
    ['--inspect-port 9230 --max-old-space-size=900', '--max-old-space-size=900'],
    ['--inspect-publish-uid=http', '--inspect-publish-uid=http'],
  ])('passes NODE_OPTIONS on without the port of the debugger: "%s" becomes "%s"', (said, passed) => {
    expect(environmentOfJobs({ NODE_OPTIONS: said }, '/app')).toEqual({ NODE_OPTIONS: passed });
  });
});

it('Options of Node name modules by absolute paths, and packages by their names', () => {
  const options = ['--import', './a.mjs', '--require=../b c.cjs', '-r', 'dd-trace/init', '--stack-size=900'];
  const absolute = ['--import', '/srv/app/a.mjs', '--require=/srv/b c.cjs', '-r', 'dd-trace/init', '--stack-size=900'];
  expect(withAbsolutePaths(options, '/srv/app')).toEqual(absolute);
  expect(withAbsolutePaths([], '/srv/app')).toEqual([]);
});

it.each([
  [['--import', '@opentelemetry/auto-instrumentations-node/register'], true],
  [['--enable-source-maps -r dd-trace/init'], true],
  [['--import', './tracer.mjs', '--require=/srv/tracer.cjs', '--import=file:///srv/a.mjs'], false],
  [['--stack-size=900', ''], false],
])('Options of Node name a package or not: %j', (options, isPackage) => {
  expect(preloadsPackage(options)).toBe(isPackage);
});

it('A module in NODE_OPTIONS stays one word in a directory with spaces', () => {
  const directory = resolve('my app');
  const { NODE_OPTIONS: options } = environmentOfJobs(
    { NODE_OPTIONS: '--require ./trace.cjs --no-warnings' },
    directory,
  );
  expect(options).toBe(`--require ${JSON.stringify(resolve(directory, 'trace.cjs'))} --no-warnings`);
});
