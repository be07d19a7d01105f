import { expect, it } from 'vitest';
import { OpenClusters } from './open-clusters.ts';

class Fake {
  isOpen = true;

  async close(): Promise<void> {
    this.isOpen = false;
  }
}

const start = async (): Promise<Fake> => new Fake();
const request = { call: 'cluster.ts 1', options: {}, replaces: false };

it('gives one load of a module a new cluster at each call', async () => {
  const open = new OpenClusters<Fake>();
  const load = {};
  expect(await open.get({ ...request, load }, start)).not.toBe(await open.get({ ...request, load }, start));
});

it('gives two loads one cluster while it still starts, whatever their loggers', async () => {
  const open = new OpenClusters<Fake>();
  const [first, second] = await Promise.all(
    [console, { ...console, warn: () => undefined }].map((logger) =>
      open.get({ ...request, load: {}, options: { logger } }, start),
    ),
  );
  expect(first).toBe(second);
});

it('closes no cluster in production when another load has other options', async () => {
  const open = new OpenClusters<Fake>();
  const first = await open.get({ ...request, load: {} }, start);
  expect(await open.get({ ...request, load: {}, options: { timeout: 1 } }, start)).not.toBe(first);
  expect(first.isOpen).toBe(true);
});

it('starts again after a start has failed', async () => {
  const open = new OpenClusters<Fake>();
  await expect(open.get({ ...request, load: {} }, () => Promise.reject(new Error('no')))).rejects.toThrow('no');
  expect(await open.get({ ...request, load: {} }, start)).toBeInstanceOf(Fake);
});
