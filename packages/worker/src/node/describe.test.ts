import { describe, expect, it } from 'vitest';
import { describeNode } from '../../../muster/src/node/describe.ts';

const options = { id: 'a', listen: 'ws://127.0.0.1:0', secret: '', jobs: 'jobs.mjs', dataDir: 'data' };

describe('the description of a node', () => {
  it('is a tree: the parts in start order, with the lanes below their supervisor', () => {
    const lines = describeNode({ ...options, health: { port: 7180 }, lanes: { images: { concurrency: 4 } } }).split(
      '\n',
    );
    expect(lines.map((line) => line.slice(0, 16).trimEnd())).toEqual([
      'node a: parts st',
      '├─ health',
      '├─ executors',
      '├─ lanes',
      '│  ├─ default',
      '│  ├─ images',
      '│  └─ …',
      '├─ objects',
      '├─ sessions',
      '└─ listener',
    ]);
    expect(lines[1]).toContain('127.0.0.1:7180');
    expect(lines[5]).toContain('4 jobs at a time, 65,536 waiting');
    expect(lines.every((line) => line.trim().split(/ {2,}/).length > 1 || line.startsWith('node'))).toBe(true);
  });

  it('contains no health server unless it is configured', () => {
    expect(describeNode(options)).not.toContain('health');
  });
});
