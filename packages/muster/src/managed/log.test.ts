import { expect, it, vi } from 'vitest';
import { ServiceLog } from './log.ts';

it('The crash of an actor reaches a logger, and is printed only if no caller has heard of it, whatever its text', () => {
  const warn = vi.fn();
  const line = { level: 'warn', msg: 'in other words', code: 'actor_crashed' };
  using printed = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  for (const logger of [undefined, { ...console, warn }]) new ServiceLog(logger).write(line);
  expect([warn.mock.calls.length, printed.mock.calls.length]).toEqual([1, 0]);
  new ServiceLog(undefined).write({ ...line, unheard: true });
  expect(printed.mock.calls.map(([text]) => text)).toEqual(['muster: in other words unheard=true\n']);
});

it('A line with the code of a warning becomes one of the process, once, unless there is a logger', () => {
  const warn = vi.fn();
  const line = { level: 'warn', msg: 'a line that only this test writes', code: 'MUSTER_COPIES' };
  using emitted = vi.spyOn(process, 'emitWarning').mockReturnValue();
  for (const logger of [{ ...console, warn }, undefined, undefined]) new ServiceLog(logger).write(line);
  expect(warn.mock.calls).toEqual([[{ code: line.code }, line.msg]]);
  expect(emitted.mock.calls).toEqual([[line.msg, { code: line.code }]]);
});
