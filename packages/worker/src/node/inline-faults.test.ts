import { expect, it } from 'vitest';
import { noLog } from '../log/log.ts';
import { InlineFaults } from './inline-faults.ts';

const nothing = new Uint8Array();
const [one, other] = ['one', 'other'].map((job, id) => ({ id, job, ref: `ref-${id}`, args: nothing, shard: nothing }));

it('Inline jobs that block the node or ignore an abort appear in its log and among its errors, with their names', () => {
  const lines: string[] = [];
  const kept: string[][] = [];
  const log = { ...noLog, write: (level: string, line: string) => void lines.push(`${level}: ${line}`) };
  const faults = new InlineFaults({
    log,
    failures: { add: ({ ref }, { code, detail }) => void kept.unshift([ref, code, detail]) },
  });
  if (one === undefined || other === undefined) throw new Error('unreachable');
  faults.held({ ms: 250.4, tasks: [one] });
  faults.held({ ms: 100, tasks: [one, other, ...Array.from({ length: 100 }, () => one)] });
  faults.ignored(other);
  expect(lines).toEqual([
    'warn: The inline job "one" blocked the node\'s event loop for 250 ms.',
    'warn: One of 102 inline jobs ("one", "other") blocked the node\'s event loop for 100 ms.',
    'warn: The inline job "other" ignores the request to end, and cannot be killed.',
  ]);
  expect(kept).toEqual([
    ['ref-1', 'limit', 'inline'],
    ['ref-1', 'limit', 'event-loop'],
    ['ref-0', 'limit', 'event-loop'],
    ['ref-0', 'limit', 'event-loop'],
  ]);
});
