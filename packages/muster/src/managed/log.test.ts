import { expect, it, vi } from 'vitest';
import { report } from './log.ts';

it('A warning about a queue does not advise giving up a local node', () => {
  const warn = vi.fn();
  const why = 'n1 does not answer. Bring the logs back, or, to give up their actors, run: muster actors give-up n1';
  report({ level: 'warn', msg: 'away', queue: 'mail', why }, { ...console, warn });
  expect(warn).toHaveBeenCalledWith({ queue: 'mail', why: 'n1 does not answer.' }, 'away');
});

it('The crash of an actor reaches a logger, and is printed only if no caller has heard of it', () => {
  const [warn, line] = [vi.fn(), { level: 'warn', msg: 'an actor has crashed' }];
  using printed = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  for (const logger of [undefined, { ...console, warn }]) report(line, logger);
  expect([warn.mock.calls.length, printed.mock.calls.length]).toEqual([1, 0]);
  report({ ...line, unheard: true }, undefined);
  expect(printed).toHaveBeenCalledOnce();
});
