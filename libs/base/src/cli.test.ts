import { expect, it } from 'vitest';
import { byteSize, group, helpText, option, readFlags, repeated, toggle, whole } from './cli.ts';

const flags = {
  ...group('Jobs', { limit: option('N', 'shows at most so many jobs of each node', whole(1), 20) }),
  id: repeated('NAME', 'a node', String),
  hidden: toggle(''),
};
const parse = (...argv: string[]) => readFlags(argv, flags, { takesPositionals: true });

it('A flag has its default, its last value, or all values if it may be repeated', () => {
  expect(parse()).toEqual({ limit: 20, id: [], hidden: false, help: false, words: [], named: [] });
  const given = parse('--limit=1', '--limit=2', '--id', 'a', 'word', '--id', 'b', '--hidden');
  expect(given).toMatchObject({ limit: 2, id: ['a', 'b'], hidden: true, words: ['word'] });
});

it('The help shows flags in their groups, and wraps their meanings in their column', () => {
  expect(helpText({ about: 'ps: lists.', forms: { 'ps [options]': '' }, flags }, 60)).toBe(`ps: lists.

  ps [options]

Jobs:
  --limit N            shows at most so many jobs of each
                       node (default 20)

Options:
  --id NAME            a node; may be repeated
  --help               prints this text`);
});

it('A command line with an unknown option is rejected in one sentence', () => {
  expect(() => parse('--di')).toThrow(
    expect.objectContaining({ code: 'bad_options', message: "Unknown option '--di' (see --help)" }),
  );
});

it('A size has a decimal unit, a binary unit or none', () => {
  const parseSize = (text: string): number => byteSize(text, 'budget');
  expect(['7', '2kB', '2 KiB', '3mb', '1GiB'].map(parseSize)).toEqual([7, 2_000, 2_048, 3e6, 2 ** 30]);
  for (const wrong of ['', '0', '-1', '1.5MB', '1k', '1b', '1ib', '1TB', '9999999999GB'])
    expect(() => parseSize(wrong), wrong).toThrow('a number of bytes');
});
