import { expect, it, vi } from 'vitest';
import { sharedFlush } from './shared-flush.ts';

it('Callers who come during a flush share the next one, whatever becomes of the first', async () => {
  const running: { resolve: () => void; reject: (error: Error) => void }[] = [];
  const flush = sharedFlush(() => new Promise((resolve, reject) => running.push({ resolve, reject })));
  const first = flush();
  await vi.waitUntil(() => running.length === 1);
  const flushed = vi.fn<() => void>();
  const later = [flush().then(flushed), flush().then(flushed)];
  running[0]?.reject(new Error('The disk is full.'));
  await expect(first).rejects.toThrow('full');
  await vi.waitUntil(() => running.length === 2);
  expect(flushed).not.toHaveBeenCalled();
  running[1]?.resolve();
  await Promise.all(later);
  expect(running).toHaveLength(2);
});
