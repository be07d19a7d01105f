import { suiteFolder } from '@muster/rigs/cleanup';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { openConnector } from '../connectors/open-connector.ts';

const root = suiteFolder('connector-rules-');
const file = join(root, 'file');
writeFileSync(file, '');
const link = join(root, 'link');
symlinkSync(root, link, 'junction');

const bucket = { endpoint: 'http://127.0.0.1:1', bucket: 'b', accessKeyId: 'a', secretAccessKey: 's' };
const choose = (policy: object): object => ({ connectors: [{ config: { kind: 'memory', name: 'm' }, policy }] });

describe('A mistake in the options of a connector is reported before anything is opened:', () => {
  it.each<[string, object, string]>([
    ['memory', { budget: '1GiB' }, 'budget must be a whole number of bytes above 0; got "1GiB"'],
    ['memory', { budgt: 7 }, 'did you mean "budget"?'],
    ['memory', { name: 7 }, "A connector's name is"],
    ['file', {}, 'The file connector needs directory, a non-empty string.'],
    ['file', { directory: root, fsync: 'yes' }, 'fsync must be true or false; got "yes"'],
    ['file', { directory: file }, 'is no directory'],
    ['file', { directory: join(file, 'below') }, 'cannot be made: ENOTDIR'],
    ['lmdb', { directory: link }, 'is a symbolic link'],
    ['lmdb', { directory: root, budget: Number.NaN }, 'budget must be a whole number of bytes above 0; got NaN'],
    ['redis', { url: 'http://127.0.0.1:1' }, 'url must be an address such as redis://'],
    ['redis', { cluster: 'redis://127.0.0.1:1' }, 'cluster must be a list of addresses'],
    ['redis', { ttl: 0 }, 'ttl must be a whole number of milliseconds above 0; got 0'],
    [
      'nats',
      { servers: 'nats://127.0.0.1:1' },
      'servers must be a list of addresses, one in each text; got "nats://127.0.0.1:1"',
    ],
    ['nats', { stream: 'a.b' }, 'stream must be a text without spaces'],
    ['s3', { ...bucket, endpoint: '127.0.0.1:9000' }, 'endpoint must be an address such as https://'],
    ['s3', { ...bucket, timeout: -1 }, 'timeout must be a whole number of milliseconds above 0; got -1'],
    ['multi', {}, 'The multi connector needs connectors, a list of connectors.'],
    ['multi', { connectors: [{ kind: 'memory', name: 'm' }] }, 'Unknown option "kind" for a choice'],
    ['multi', { connectors: [{}] }, 'needs the config of a connector'],
    ['multi', choose({ maxsize: 5 }), 'did you mean "policy.maxSize"?'],
    ['multi', choose({ hosts: 'node-1' }), 'policy.hosts must be a list of texts; got "node-1"'],
  ])('%s %j', async (kind, options, says) => {
    await expect(openConnector({ kind, name: kind, ...options })).rejects.toMatchObject({
      code: 'bad_options',
      message: expect.stringContaining(says) as string,
    });
  });
});
