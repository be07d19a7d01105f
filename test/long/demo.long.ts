import { afterAll, expect, it, onTestFinished } from 'vitest';
import { leavesNothing, nodesOf, runDemo } from '../harness/demo.ts';
import { Lab } from '../harness/lab.ts';
import { within } from '../harness/wait.ts';

const lab = new Lab();
afterAll(() => lab.close());

const numbers = (text: string): number[] =>
  Array.from(text.matchAll(/[\d,]+/g), ([n]) => Number(n.replaceAll(',', '')));

it('The demo asks five queries of the cities, and leaves nothing', async () => {
  // The demo's test in test/faults has the kills.
  const demo = runDemo(lab, 'main.js', '--no-kill');
  onTestFinished(() => void demo.signal('SIGKILL'));
  const { code } = await within('the demo has ended', 170_000, demo.ended);
  expect([demo.errors, code]).toEqual(['', 0]);
  expect(nodesOf(lab, demo).map(({ id }) => id)).toEqual(['n1', 'n2', 'n3', 'n4']);
  const [, ingest = '', nearest = '', grouped = '', prefixed = '', object = '', documents = '', end = ''] =
    demo.output.split(/\n(?=Ingest|\d  |Clean-up)/);

  expect(ingest).toContain('135,233 cities into 16 shards, 2 copies each, on 4 nodes');
  expect(ingest).toContain('270,466 rows acknowledged');

  const distances = Array.from(nearest.matchAll(/^ +(\d+\.\d)  Zürich.* CH .* n\d$/gm), (row) => Number(row[1]));
  expect(distances).toHaveLength(10);
  expect(distances).toEqual([...distances].sort((a, b) => a - b));
  // On a busy machine slow replicas are replaced, so there can be more than 16.
  expect(nearest).toMatch(/ (\d+) of \1 streams ended early/);
  const [sent = 0, of, unsent = 0] = numbers(/.* left their nodes; .*/.exec(nearest)?.[0] ?? '');
  expect([of, sent + unsent]).toEqual([135_233, 135_233]);
  expect(unsent).toBeGreaterThan(60_000);

  expect(grouped).toMatch(/^ +CN +400,167,044 +2,702$/m);
  expect(grouped).toContain('246 groups of 135,233 rows');

  expect(prefixed.match(/^ +San.* n\d$/gm)).toHaveLength(10);
  expect(prefixed).toMatch(/The first after .*, 100 rows \(10 shown\)/);

  const [key = ''] = /^ +o1\.\S+\.n1@ws:\S+$/m.exec(object) ?? [];
  expect(object).toContain(`its key, ${key.trim().length} bytes:`);
  expect(object).toMatch(/read by a job, 16,677 rows +n1 to n3/);
  expect(object).toMatch(/read here, 16,677 rows +n1 to coordinator/);
  expect(object).toContain('Dropped; nobody has it any more.');

  expect(documents).toContain('247 documents of very different sizes, in one stream from n1');
  expect(documents).toMatch(/All are as they should be, from 0 bytes to \d\.\d\d MiB, after /);
  expect(documents).toMatch(/Their rows have \d{3} different sets of fields; one row of each came back unchanged/);
  expect(demo.output).toContain('1 left, and the other 9 kept reading.');

  expect(end).toContain('none of it is left.');
  await leavesNothing(lab);
});
