import { afterEach, expect, it, vi } from 'vitest';
import { warnOfUnknown } from './warn.ts';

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
