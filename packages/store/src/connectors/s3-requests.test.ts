import { systemClock, systemEntropy, type Clock } from '@muster/rexi';
import { AwsClient } from 'aws4fetch';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { S3Server } from '../../test/s3-server.ts';
import { S3Requests } from './s3-requests.ts';

const server = new S3Server({ accessKeyId: 'id', secretAccessKey: 'secret' });
const { signal } = new AbortController();
let address = '';
const pauses: number[] = [];
/** Its timers fire at once. */
const clock: Clock = {
  ...systemClock,
  after(ms, fire) {
    pauses.push(ms);
    setImmediate(fire);
    return { cancel: () => {} };
  },
};
const open = (at = address): S3Requests => {
  pauses.length = 0;
  const client = new AwsClient({ ...server.access, service: 's3' });
  return new S3Requests({ client, address: at, clock, entropy: systemEntropy });
};

beforeAll(async () => {
  address = `${await server.start()}/objects/`;
});
afterAll(() => server.stop());

it('retries a temporary error for 3 to 7 s, and then reports it', async () => {
  server.instead = () => ({ status: 503, body: '<Error><Code>SlowDown</Code></Error>' });
  await expect(open().send({ method: 'GET', path: 'a', signal })).rejects.toMatchObject({
    status: 503,
    code: 'SlowDown',
  });
  const total = pauses.reduce((sum, ms) => sum + ms, 0);
  expect(total).toBeGreaterThan(3_000);
  expect(total).toBeLessThan(7_000);
});

it('reports other errors at once', async () => {
  server.instead = () => ({ status: 403, body: '<Error><Code>AccessDenied</Code></Error>' });
  await expect(open().send({ method: 'GET', path: 'a', signal })).rejects.toMatchObject({ code: 'AccessDenied' });
  expect(pauses).toEqual([]);
});

it('stops at a loop of redirects', async () => {
  server.instead = (_, location) => ({ status: 307, location });
  await expect(open().send({ method: 'GET', path: 'a', signal })).rejects.toMatchObject({ status: 307 });
});

it('reports why a server cannot be reached', async () => {
  const closed = new S3Server(server.access);
  const own = await closed.start();
  await closed.stop();
  const sent = open(own).send({ method: 'GET', path: '/a', signal });
  await expect(sent).rejects.toThrow(/^fetch failed: connect ECONNREFUSED 127\.0\.0\.1:/);
});
