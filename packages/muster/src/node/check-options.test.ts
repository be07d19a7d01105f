import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { checkOptions, listenWarning, withAbsoluteFiles } from './check-options.ts';
import type { NodeOptions } from './extensions.ts';

const options: NodeOptions = {
  id: 'a',
  listen: 'ws://127.0.0.1:0',
  secret: 'a secret of some length',
  jobs: 'jobs.mjs',
  dataDir: 'data',
};
const open = { ...options, listen: 'ws://0.0.0.0:7101', plaintext: true };

it.each([
  ['listen', undefined, 'got undefined'],
  ['jobs', new URL('file:///c:/jobs.mjs'), 'use its href'],
  ['dataDir', new URL('file:///c:/data'), 'use its href'],
  ['snapshots', new URL('file:///c:/data'), 'use its href'],
])('The option %s is refused by name if it is no string', (name, value, text) => {
  expect(() => checkOptions({ ...options, [name]: value })).toThrow(
    expect.objectContaining({ detail: name, message: expect.stringContaining(text) as unknown }) as Error,
  );
});

describe('the labels of a node', () => {
  it('are names and values that can be written on a command line', () => {
    const labels = { zone: 'eu-1', 'topology.kubernetes.io/rack': '7' };
    expect(() => checkOptions({ ...options, labels })).not.toThrow();
  });

  it.each([
    [{ '': 'a' }, /Invalid label "=a"/],
    [{ zone: '' }, /Invalid label "zone="/],
    [{ 'a b': 'c' }, /Invalid label "a b=c"; use NAME=VALUE/],
    [{ zone: 'x'.repeat(65) }, /Invalid label/],
    [JSON.parse('{"__proto__":"a"}') as Record<string, string>, /Invalid label "__proto__=a"/],
    [Object.fromEntries(Array.from({ length: 33 }, (_, i) => [`l${i}`, 'a'])), /at most 32 labels; got 33/],
  ])('are refused if invalid: %j', (labels, what) => {
    expect(() => checkOptions({ ...options, labels })).toThrow(
      expect.objectContaining({ detail: 'labels', message: expect.stringMatching(what) as unknown }) as Error,
    );
  });
});

it.each([7180, '127.0.0.1:7180', {}])('A node refuses %j as the address for health, which names no port', (health) => {
  expect(() => checkOptions({ ...options, health: health as never })).toThrow(/health must be like \{ port: 7180/);
});

it('The files of a node get absolute paths, also from a file URL', () => {
  const [url, pem] = [pathToFileURL('data').href, '-----BEGIN CERTIFICATE-----'];
  const given = {
    dataDir: url,
    snapshots: url,
    peers: 'file:nodes.txt',
    tls: { ca: pem, cert: 'a.crt', key: 'a.key' },
  };
  expect(withAbsoluteFiles({ ...options, ...given })).toMatchObject({
    dataDir: resolve('data'),
    snapshots: resolve('data'),
    peers: `file:${resolve('nodes.txt')}`,
    tls: { ca: pem, cert: resolve('a.crt'), key: resolve('a.key') },
  });
});

it('A node refuses a path as its log store, and shows the form', () => {
  expect(() => checkOptions({ ...options, logs: 'logs' as never })).toThrow(/logs must be like \{ kind: 'lmdb'/);
});

it('A node refuses an unknown kind of log store before an actor needs it', () => {
  expect(() => checkOptions({ ...options, logs: { kind: 'reddis' } })).toThrow(/no kind of log store "reddis"/);
});

describe('the peers of a node', () => {
  it('may be in a file that a URL names', () => {
    const { peers } = withAbsoluteFiles({ ...options, peers: pathToFileURL('my nodes').href });
    expect(peers).toBe(`file:${resolve('my nodes')}`);
  });

  it('may have a space after a comma', () => {
    expect(() => checkOptions({ ...options, peers: 'ws://127.0.0.1:7101, ws://127.0.0.1:7102' })).not.toThrow();
  });
});

describe('a node that listens on all addresses', () => {
  it('warns if no address is advertised', () => {
    expect(listenWarning(open)).toMatch(/^The node listens on all addresses .* Add --advertise HOST:PORT/);
    expect(listenWarning({ ...open, listen: 'wss://[::]:7101' })).toMatch(/--advertise/);
  });

  it('does not warn if an address is advertised, or if it listens on one address', () => {
    expect(listenWarning({ ...open, advertise: ['node-a:7101'] })).toBeUndefined();
    expect(listenWarning(options)).toBeUndefined();
  });
});

it('A node refuses a mistyped option, also in its pool', () => {
  const right = { id: 'a', listen: 'ws://127.0.0.1:0', secret: 'x'.repeat(16), jobs: 'jobs.mjs', dataDir: 'a' };
  expect(() => checkOptions({ ...right, limit: {} } as never)).toThrow('"limit" for startNode; did you mean "limits"');
  expect(() => checkOptions({ ...right, pool: { spare: 1 } } as never)).toThrow('did you mean "spares"');
});
