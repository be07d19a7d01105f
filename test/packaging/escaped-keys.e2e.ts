import { equal } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Muster from 'muster';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, released, releasedBuild } from '../harness/released-build.ts';

const row = { '\ufeffid': 1, seen: new Map([['__proto__', 2]]) };

const source = `
const row = { '\\ufeffid': 1, seen: new Map([['__proto__', 2]]) };
export const echo = async (args) => args;
export const bytes = async (size) => Buffer.alloc(size);
export const value = async () => row;
export async function* rows() { yield row; }
export const progress = async (_, ctx) => { ctx.progress(row); await new Promise((go) => setTimeout(go, 300)); };
export const logs = async (_, ctx) => { ctx.log('a line', row); return 'logged'; };
export const fails = async () => { throw new Error('its message', { cause: row }); };
const deep = () => JSON.parse('['.repeat(33) + ']'.repeat(33));
export const deepValue = deep;
export async function* deepRows() { yield deep(); }
export async function* counts() { for (let n = 0; ; n += 1) yield n; }
`;

const [release = ''] = released.slice(-1);
const isMissing = lacksRelease(release);

describe('Keys with a byte order mark, "__proto__" in a Map, and large values', () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  afterAll(() => lab.close());
  const jobs = join(lab.dir, 'jobs.mjs');
  writeFileSync(jobs, source);
  let address: string;
  beforeAll(async () => void ({ address } = await lab.node('a', { jobs })));

  /** Runs `work` while another job of the same session is open. That job must be unharmed. */
  async function besideAnotherJob(cluster: Muster.Cluster, work: () => Promise<void>): Promise<void> {
    const other = cluster.stream('counts')[Symbol.asyncIterator]();
    try {
      await other.next();
      await work();
      for (let n = 1; n < 20_000; n += 1) equal((await other.next()).value, n);
    } finally {
      await other.return?.();
      await cluster.close();
    }
  }

  it('travel in arguments, values, rows and errors', async () => {
    const cluster = await lab.cluster([address]);
    await besideAnotherJob(cluster, async () => {
      expect(await cluster.call('echo', row)).toEqual(row);
      expect(await cluster.stream('rows').toArray()).toEqual([row]);
      await expect(cluster.call('fails')).rejects.toMatchObject({ cause: { cause: row } });
    });
  });

  it.skipIf(isMissing)(`fail only their own job for a coordinator of ${release}`, async () => {
    const { connect } = (await import(pathToFileURL((await releasedBuild(release)).muster).href)) as typeof Muster;
    const cluster = await connect(lab.options([address], { constants: { connect: 30_000 } }));
    await besideAnotherJob(cluster, async () => {
      const refusal = { code: 'not_serializable', message: expect.stringContaining('upgrade muster') };
      await expect(cluster.call('value')).rejects.toMatchObject(refusal);
      await expect(cluster.call('deepValue')).rejects.toThrow('more than 32 levels');
      await expect(cluster.stream('deepRows').toArray()).rejects.toThrow('more than 32 levels');
      await expect(cluster.call('progress')).rejects.toMatchObject(refusal);
      await expect(cluster.stream('rows').toArray()).rejects.toMatchObject(refusal);
      await expect(cluster.call('fails')).rejects.toThrow('its message');
      await expect(cluster.call('bytes', 17e6)).rejects.toThrow(/16711680 bytes.*result: 'key'/);
      const ref = (await cluster.call('bytes', 3, { result: 'key' })) as Muster.ObjectRef;
      expect(await ref.get()).toHaveLength(3);
      expect(await cluster.call('logs')).toBe('logged');
    });
  });

  it.skipIf(isMissing)(`fail only their own request for a node of ${release}`, async () => {
    const { worker: command } = await releasedBuild(release);
    const cluster = await lab.cluster([(await lab.node('c', { jobs, command })).address]);
    await besideAnotherJob(cluster, async () => {
      await expect(cluster.call('echo', row)).rejects.toMatchObject({ code: 'version_mismatch' });
      await expect(cluster.call('echo', { ['k'.repeat(257)]: 1 })).rejects.toThrow('keys of more than 256 bytes');
      for (const large of [Buffer.alloc(17e6), Array.from(new Uint8Array(1_100_000))])
        await expect(cluster.call('echo', large)).rejects.toThrow(/16711680 bytes.*openStore/);
      await expect(cluster.put(1)).rejects.toMatchObject({ code: 'version_mismatch' });
    });
  });
});
