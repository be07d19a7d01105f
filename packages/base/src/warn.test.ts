import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { warn, warnOfUnknown } from './warn.ts';

afterEach(() => void vi.restoreAllMocks());

it('An unknown option gives one warning, unless it is undefined or a property of an instance', () => {
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const instance = Object.assign(new Map(), { other: 1 });
  const all: object[] = [{ limits: 1 }, { absent: undefined }, instance, { limit: 1 }, { limit: 2 }];
  for (const options of all) warnOfUnknown(options, ['limits'], 'it');
  expect(warned.mock.calls.map(([text]) => text)).toEqual([
    'Unknown option "limit" for it; did you mean "limits"? Known options: limits. The option is ignored.',
  ]);
});

it("A job's context in the place of options gives no warning, also if it is a plain object", () => {
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const context: object = { signal: new AbortController().signal, log: () => {}, node: 'n1' };
  warnOfUnknown(context, ['signal'], 'get');
  expect(warned).not.toHaveBeenCalled();
});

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
