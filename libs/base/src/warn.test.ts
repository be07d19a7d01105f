import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { warn } from './warn.ts';

afterEach(() => void vi.restoreAllMocks());

it('A warning of temporary state reaches a listener at once, and a mere pipe when the program has run for a minute', () => {
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const listeners = vi.spyOn(process, 'listenerCount').mockReturnValue(1);
  vi.spyOn(process, 'stderr', 'get').mockReturnValue({ isTTY: false } as typeof process.stderr);
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  warn('piped', { code: 'MUSTER_TEMPORARY' });
  warn('other', { code: 'MUSTER_ACTOR' });
  listeners.mockReturnValue(2);
  warn('heard', { code: 'MUSTER_SQL_TEMPORARY' });
  expect(warned.mock.calls.map(([text]) => text)).toEqual(['other', 'heard']);
  vi.advanceTimersByTime(60_000);
  expect(warned).toHaveBeenLastCalledWith('piped', { code: 'MUSTER_TEMPORARY' });
});
