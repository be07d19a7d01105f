// `writeTo`, `explain` and `describeTables` with nodes that die, or are too old.
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describeTables, explain, query, sql } from 'muster/sql';
import { expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, lastRelease, releasedBuild } from '../harness/released-build.ts';

function newLab(): Lab {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  onTestFinished(() => lab.close());
  return lab;
}

it('writeTo begins again when the node dies while it sends the file', async () => {
  const lab = newLab();
  const jobs = fileURLToPath(new URL('../fixtures/analyst-jobs.mjs', import.meta.url));
  const nodes = await lab.nodes(['a', 'b'], { jobs });
  const cluster = await lab.cluster(nodes.map(({ address }) => address));
  const writers: string[] = [];
  const rows = query(cluster, sql`SELECT range AS n, repeat('x', 993) AS text FROM range(100000, 160000)`, {
    tables: 'files',
    explain({ last }) {
      if (writers.push(last.node) === 1) nodes[last.node === 'a' ? 0 : 1]?.signal('SIGKILL');
    },
  });
  const path = join(lab.dir, 'a.csv');
  const { bytes } = await rows.writeTo(path);
  expect([writers.toSorted(), bytes, statSync(path).size]).toEqual([['a', 'b'], 60_060_007, 60_060_007]);
});

it.skipIf(lacksRelease(lastRelease))(
  'A node of 0.6 does not run a statement that is to be written or explained, and the caller is told to upgrade it',
  async () => {
    const lab = newLab();
    const old = await releasedBuild();
    const jobs = join(lab.dir, 'jobs.mjs');
    const entry = JSON.stringify(join(dirname(old.muster), 'sql/index.js'));
    writeFileSync(
      jobs,
      `import { declareTables } from ${entry}; export const tables = declareTables({ files: { t: 't.csv' } });`,
    );
    const node = await lab.node('old', { jobs, command: old.worker });
    const cluster = await lab.cluster([node.address]);
    const statement = sql`SELECT error(${'it has run'})`;
    const refusal = { code: 'version_mismatch', message: expect.stringContaining('upgrade') };
    await expect(query(cluster, statement).writeTo(join(lab.dir, 'a.csv'))).rejects.toMatchObject(refusal);
    await expect(explain(cluster, statement)).rejects.toMatchObject(refusal);
    await expect(describeTables(cluster)).rejects.toMatchObject(refusal);
    expect(readdirSync(lab.dir).filter((name) => /csv|muster/.test(name))).toEqual([]);
  },
  180_000,
);
