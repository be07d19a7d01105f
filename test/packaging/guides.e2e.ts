// A guide teaches one task. What does not fit belongs in a doc comment, or in the reference.
import { describe, expect, it } from 'vitest';
import { blocksOf, isCode, pages, readPage } from '../harness/pages.ts';

const guides = pages.filter((page) => page.startsWith('docs/guides/'));

/** Counts as `wc -w` does, so code and tables are included. */
const wordsIn = (page: string): number => readPage(page).trim().split(/\s+/).length;

function warningsIn(page: string): number {
  const sections = readPage(page).split(/^## /m);
  return sections.find((section) => section.startsWith('Warnings'))?.match(/^- /gm)?.length ?? 0;
}

describe('The guides', () => {
  it('have at most 1,200 words each', () => {
    expect(guides.filter((page) => wordsIn(page) > 1_200)).toEqual([]);
  });

  it('have at most 34,000 words together with the guarantees', () => {
    expect(guides).toContain('docs/guides/quick-start.md');
    const all = [...guides, ...pages.filter((page) => page.startsWith('docs/guarantees/'))];
    expect(all.reduce((sum, page) => sum + wordsIn(page), 0)).toBeLessThanOrEqual(34_000);
  });

  it('list at most three warnings each', () => {
    expect(guides.filter((page) => warningsIn(page) > 3)).toEqual([]);
  });

  it('have their examples in TypeScript', () => {
    const others = guides.flatMap(blocksOf).filter((block) => isCode(block) && block.language !== 'ts');
    expect(others.map(({ page, line }) => `${page}:${line}`)).toEqual([]);
  });
});

it('The manual has at most 55,000 words, beside its table of stored formats', () => {
  const manual = pages.filter((page) => page.startsWith('docs/') && page !== 'docs/reference/formats.md');
  expect(manual.reduce((sum, page) => sum + wordsIn(page), 0)).toBeLessThanOrEqual(55_000);
});

it('ARCHITECTURE.md is a map of at most 3,000 words', () => {
  expect(wordsIn('ARCHITECTURE.md')).toBeLessThanOrEqual(3_000);
});
