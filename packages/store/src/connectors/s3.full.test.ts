import { rounds } from '@muster/rexi/testing';
import { systemClock } from '@muster/rexi';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connectorSuite, FaultyProxy } from '../testing/index.ts';
import { agreesWithMap } from '../testing/map-check.ts';
import { Owned } from '../testing/owned.ts';
import { pattern, same } from '../testing/pattern.ts';
import { quickClock } from '../../test/quick-clock.ts';
import { S3Server, wrongSignature } from '../../test/s3-server.ts';
import { access, bucket, startMinio, startSeaweed, type BucketServer } from '../../test/s3-servers.ts';
import { lacks, poll } from '@muster/rigs/servers';
import { s3Connector, type S3ConnectorOptions } from './s3.ts';

let prefixes = 0;
const newPrefix = (): string => `p${(prefixes += 1)}/`;

describe('On an S3 server that checks signatures and parts', () => {
  const server = new S3Server({ accessKeyId: 'muster', secretAccessKey: 'a secret/of+signs' });
  let endpoint = '';
  const open = (more: Partial<S3ConnectorOptions> = {}) =>
    s3Connector({ endpoint, bucket: 'objects', ...server.access, prefix: newPrefix(), ...more });

  beforeAll(async () => {
    endpoint = await server.start();
  });
  afterAll(() => server.stop());

  it('checks signatures correctly, according to the example in the specification', () => {
    const headers = {
      host: 'examplebucket.s3.amazonaws.com',
      range: 'bytes=0-9',
      'x-amz-content-sha256': 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855',
      'x-amz-date': '20130524T000000Z',
      authorization:
        'AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,' +
        'SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,' +
        'Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41',
    };
    const request = { method: 'GET', path: '/test.txt', query: '', headers };
    const access = {
      accessKeyId: 'AKIAIOSFODNN7EXAMPLE',
      secretAccessKey: 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY',
    };
    expect(wrongSignature(request, access)).toBeUndefined();
    expect(wrongSignature({ ...request, method: 'PUT' }, access)).toBe('SignatureDoesNotMatch');
  });

  it('agrees with a plain Map after any sequence of operations', async () => {
    const connector = new Owned(await open());
    await agreesWithMap(connector, 1, rounds(4, 6));
    expect(server.objects.size).toBe(connector.objects.size);
    await Promise.all([...connector.objects.keys()].map((key) => connector.evict(key)));
  });

  it.each([
    'muster/',
    'ci/fix#12/',
    'what?/',
    '100%/',
    '50%23/',
    'a b+c/',
    "(it's)*!/",
    'größe/',
    '/x//y',
    'a\\b/',
    'x..',
    'a&b=c;d:@,$',
  ])('stores each object under its own key below the prefix %s', async (prefix) => {
    const connector = await open({ prefix });
    const isInParts = rounds(1) > 1 || /[#?%]/.test(prefix); // The long run sends parts below each prefix.
    const keys = [await connector.put(pattern(3)), await connector.put(pattern(isInParts ? 9_000_000 : 9))];
    const expected = keys.map((key) => `/objects/${prefix}${key.slice('s3.'.length)}`);
    expect([...server.objects.keys()].map(decodeURIComponent)).toEqual(expected);
    expect((await connector.get(keys[0] ?? ''))?.length).toBe(3);
    await Promise.all(keys.map((key) => connector.evict(key)));
    expect(server.objects.size).toBe(0);
  });

  it.each([
    { prefix: 'x/../../other/' },
    { prefix: './' },
    { prefix: '\ud800/' },
    { bucket: '..' },
    { endpoint: 'http://127.0.0.1/?a' },
  ])('rejects what a URL cannot express: %o', async (options) => {
    const [detail] = Object.keys(options);
    await expect(open(options)).rejects.toMatchObject({ code: 'bad_options', detail });
  });

  it('returns a Buffer, whose text is the one that was stored', async () => {
    const connector = await open();
    const key = await connector.put(Buffer.from('hello'));
    expect(String(await connector.get(key))).toBe('hello');
    await connector.evict(key);
  });

  it('is refused with a wrong secret', async () => {
    const wrong = await open({ secretAccessKey: 'another' });
    const failure = { code: 'lost', detail: expect.stringContaining('SignatureDoesNotMatch') as string };
    await expect(wrong.put(pattern(3))).rejects.toMatchObject(failure);
  });

  it('sends an object above 8 MiB in parts, and returns it complete', async () => {
    const connector = await open();
    for (const size of [8 * 2 ** 20, 8 * 2 ** 20 + 1, 17_000_000]) {
      const key = await connector.put(pattern(size));
      expect(await connector.stat(key)).toEqual({ size });
      expect(same(await connector.get(key), pattern(size))).toBe(true);
      await connector.evict(key);
      expect(await connector.exists(key)).toBe(false);
    }
    expect(server.uploads.size).toBe(0);
  });

  it.each([
    ['a part is refused', /partNumber=2/, { status: 403, body: '<Error><Code>AccessDenied</Code></Error>' }],
    [
      'its end fails behind a status that says it did not',
      /POST.*uploadId/,
      { status: 200, body: '<Error><Code>InvalidPart</Code></Error>' },
    ],
    [
      'the upload is unknown at its end, and there is no object',
      /POST.*uploadId/,
      { status: 404, body: '<Error><Code>NoSuchUpload</Code></Error>' },
    ],
  ])('leaves no parts behind when %s', async (_, at, answer) => {
    const connector = await open();
    server.instead = (method, url) => (at.test(`${method} ${url}`) ? answer : undefined);
    const code = /<Code>(.*)<\/Code>/.exec(answer.body)?.[1] ?? '';
    try {
      await expect(connector.put(pattern(17_000_000))).rejects.toMatchObject({
        code: 'lost',
        detail: expect.stringContaining(code) as string,
      });
    } finally {
      server.instead = () => undefined;
    }
    await connector.close();
    expect([server.uploads.size, server.objects.size]).toEqual([0, 0]);
  });

  it('aborts an upload later if the store is unreachable when it fails', async () => {
    const clock = { ...systemClock, after: (ms: number, fire: () => void) => systemClock.after(ms / 50, fire) };
    const connector = await open({ clock, timeout: 3_000_000, report: () => {} });
    let aborts = 0;
    server.instead = (method, url) => {
      if (url.includes('partNumber=2')) return { status: 403 };
      return method === 'DELETE' && url.includes('uploadId') && (aborts += 1) <= 10 ? { status: 503 } : undefined;
    };
    try {
      await expect(connector.put(pattern(17_000_000))).rejects.toMatchObject({ code: 'lost' });
      await poll(() => server.uploads.size === 0 || undefined);
    } finally {
      server.instead = () => undefined;
    }
    expect(aborts).toBeGreaterThan(10);
    await connector.close();
  });

  it('opens few connections for many simultaneous calls', async () => {
    const connector = await open();
    await Promise.all(Array.from({ length: 400 }, (_, n) => connector.put(pattern(n % 50))));
    expect(server.maxSockets).toBeLessThan(200);
    expect(server.objects.size).toBe(400);
    server.objects.clear();
  });

  const unavailable = { status: 503, body: '<Error><Code>SlowDown</Code></Error>' };
  it.each([
    ['a 503', /^/, () => unavailable],
    ['a connection that is closed before the response', /^/, () => ({ status: 200, cutAfter: 0 })],
    ['a response that is cut off', /^GET/, () => ({ status: 200, body: pattern(100_000), cutAfter: 50_000 })],
    [
      'a redirect to another host',
      /^/,
      (url: string) => ({ status: 307, location: `${endpoint.replace('127.0.0.1', 'localhost')}${url}` }),
    ],
    ['a failed part', /partNumber=2/, () => unavailable],
    [
      'an upload that is complete although the answer was 500',
      /^POST.*uploadId/,
      (_: string, carryOut: () => unknown) => (carryOut(), { status: 500 }),
    ],
    [
      'an upload whose end fails behind a status of success',
      /^POST.*uploadId/,
      () => ({ status: 200, body: '<Error><Code>InternalError</Code></Error>' }),
    ],
  ])('continues after %s', async (_, at, answer) => {
    const connector = await open();
    const seen = new Set<string>();
    server.instead = (method, url, carryOut) => {
      const request = `${method} ${url}`;
      return at.test(request) && !seen.has(request) && seen.add(request) ? answer(url, carryOut) : undefined;
    };
    try {
      for (const size of [100_000, 9_000_000]) {
        const key = await connector.put(pattern(size));
        expect(await connector.stat(key)).toEqual({ size });
        expect(same(await connector.get(key), pattern(size))).toBe(true);
        await connector.evict(key);
      }
    } finally {
      server.instead = () => undefined;
    }
    expect(seen.size).toBeGreaterThan(0);
    expect([server.uploads.size, server.objects.size]).toEqual([0, 0]);
  });

  it('distinguishes a missing bucket from a missing object', async () => {
    const [right, wrong] = [await open(), await open({ bucket: 'none' })];
    const key = right.keyFor?.('nothing') ?? '';
    expect([await right.get(key), await right.stat(key), await right.exists(key)]).toEqual([
      undefined,
      undefined,
      false,
    ]);
    const failure = { code: 'lost', detail: expect.stringContaining('NoSuchBucket') as string };
    await expect(wrong.get(key)).rejects.toMatchObject(failure);
    await expect(wrong.exists(key)).rejects.toMatchObject(failure);
    await expect(wrong.stat(key)).rejects.toMatchObject(failure);
    await expect(wrong.evict(key)).rejects.toMatchObject(failure);
    await expect(wrong.put(pattern(9_000_000))).rejects.toMatchObject(failure);
  });

  it('reports a full quota', async () => {
    const connector = await open();
    server.instead = () => ({ status: 403, body: '<Error><Code>QuotaExceeded</Code></Error>' });
    await expect(connector.put(pattern(3))).rejects.toMatchObject({ code: 'full' });
    server.instead = () => undefined;
  });

  it('leaves no parts behind if the caller cancels between them', async () => {
    const connector = await open();
    const control = new AbortController();
    server.instead = (_, url) => void (url.includes('partNumber=2') && control.abort());
    await expect(connector.put(pattern(17_000_000), { signal: control.signal })).rejects.toMatchObject({
      code: 'cancelled',
    });
    server.instead = () => undefined;
    await connector.close();
    expect([server.uploads.size, server.objects.size]).toEqual([0, 0]);
  });
});

const servers = {
  minio: { start: startMinio, package: 'minio-server' },
  weed: { start: startSeaweed, package: 'seaweedfs' },
};

const isMissing = (command: keyof typeof servers): boolean =>
  lacks(command, `micromamba create -c conda-forge -p DIR ${servers[command].package}, and DIR/bin in PATH`);
/** The second one shows the same again. */
const commands = (['minio', 'weed'] as const).slice(0, rounds(1));
const missing = new Set(commands.filter(isMissing));
const started = new Map<string, Promise<BucketServer>>();

// SeaweedFS takes a quarter of a minute to start, so it does that beside the other tests.
beforeAll(() => {
  for (const command of commands) {
    if (missing.has(command)) continue;
    const starting = servers[command].start();
    starting.catch(() => {}); // Its own tests report it.
    started.set(command, starting);
  }
});
afterAll(() => Promise.all([...started.values()].map(async (starting) => (await starting).stop())), 60_000);

describe.each(commands)('On a real S3 server, %s', (command) => {
  describe.skipIf(missing.has(command))('that runs', { timeout: 60_000 }, () => {
    let server: BucketServer;
    const proxy = new FaultyProxy(() => server.port);
    const options = (): S3ConnectorOptions => ({ endpoint: server.url, bucket, ...access, prefix: newPrefix() });

    beforeAll(async () => {
      server = await (started.get(command) as Promise<BucketServer>);
    }, 60_000);
    afterAll(() => proxy.stop());

    connectorSuite({ describe, it }, 's3Connector', {
      // Sequences are tried on the server below, which is quicker.
      seeds: [],
      batch: 50,
      patience: 20_000,
      open: () => s3Connector(options()),
      count: (connector) => server.count(connector.config()['prefix'] as string),
      faults: {
        open: async (report) =>
          s3Connector({
            ...options(),
            endpoint: `http://127.0.0.1:${await proxy.start()}`,
            timeout: 400,
            report,
            clock: quickClock,
          }),
        faults: {
          ...proxy.faults,
          ...(command === 'minio' && { 'is killed': { begin: () => server.kill(), end: () => server.revive() } }),
        },
      },
    });

    it('reports what the store has refused, and what the connector lacks', async () => {
      const quiet = { ...options(), report: () => {} };
      const wrong = await s3Connector({ ...quiet, accessKeyId: 'wrong' });
      const failure = { code: 'lost', message: expect.stringMatching(/access key/i) as string };
      await expect(wrong.put(pattern(3))).rejects.toMatchObject(failure);
      await expect(wrong.put(pattern(9_000_000))).rejects.toMatchObject(failure);
      await expect(s3Connector({ ...options(), bucket: '' })).rejects.toMatchObject({
        code: 'bad_options',
        message: 'bucket must be a non-empty string; got "".',
      });
    });
  });
});
