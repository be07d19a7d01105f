// A guide teaches one task. What does not fit belongs in a doc comment, or in the reference.
import { describe, expect, it } from 'vitest';
import { blocksOf, isCode, pages, readPage } from '../harness/pages.ts';

const guides = pages.filter((page) => page.startsWith('docs/guides/'));

function warningsIn(page: string): number {
  const sections = readPage(page).split(/^## /m);
  return sections.find((section) => section.startsWith('Warnings'))?.match(/^- /gm)?.length ?? 0;
}

describe('The guides', () => {
  it('list at most three warnings each', () => {
    expect(guides).toContain('docs/guides/quick-start.md');
    expect(guides.filter((page) => warningsIn(page) > 3)).toEqual([]);
  });

  it('have their examples in TypeScript', () => {
    const others = guides.flatMap(blocksOf).filter((block) => isCode(block) && block.language !== 'ts');
    expect(others.map(({ page, line }) => `${page}:${line}`)).toEqual([]);
  });
});
