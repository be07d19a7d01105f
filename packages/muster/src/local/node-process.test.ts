import * as rexi from '@muster/rexi';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { NodeProcess } from './node-process.ts';

afterEach(() => void vi.restoreAllMocks());

describe('a node for which there is no process', () => {
  it('has ended, says why, and leaves no error that nobody catches', async () => {
    // Here the sources run, which have no program to start.
    vi.spyOn(rexi, 'ownFile').mockImplementation(String);
    const uncaught = vi.fn();
    process.on('unhandledRejection', uncaught);
    const { execPath } = process;
    try {
      process.execPath = '/nowhere/node';
      const node = new NodeProcess({ id: 'n1', dataDir: '/nowhere/n1', secretFile: '/nowhere/secret', jobs: 'j.mjs' });
      expect(await node.line(({ event }) => event === 'ready', 5_000)).toBeUndefined();
      expect([node.ended, node.errors]).toEqual([true, expect.stringMatching(/cannot be started: .*ENOENT/)]);
      await node.stop();
      await new Promise((resolve) => void setImmediate(resolve));
      expect(uncaught).not.toHaveBeenCalled();
    } finally {
      process.execPath = execPath;
      process.off('unhandledRejection', uncaught);
    }
  });
});
