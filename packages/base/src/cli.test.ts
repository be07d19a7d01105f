import { expect, it } from 'vitest';
import { flag, parseCommandLine, parseSize, text } from './cli.ts';

it('A command line with an unknown option is rejected in one sentence', () => {
  const parse = (...args: string[]) =>
    parseCommandLine({ args, options: { id: text, help: flag }, allowPositionals: true });
  expect(parse('--id', 'a', 'b')).toEqual({ values: { id: 'a' }, positionals: ['b'] });
  expect(() => parse('--di')).toThrow(
    expect.objectContaining({ code: 'bad_options', message: "Unknown option '--di' (see --help)" }),
  );
});

it('A size has a decimal unit, a binary unit or none', () => {
  expect(['7', '2kB', '2 KiB', '3mb', '1GiB'].map(parseSize)).toEqual([7, 2_000, 2_048, 3e6, 2 ** 30]);
  for (const wrong of ['', '0', '-1', '1.5MB', '1k', '1b', '1ib', '1TB', '9999999999GB'])
    expect(parseSize(wrong), wrong).toBeUndefined();
});
