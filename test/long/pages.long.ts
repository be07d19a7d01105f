import { join } from 'node:path';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { pages, Printed, shownIn } from '../harness/pages.ts';
import { expectPrints } from '../harness/prints.ts';

const lab = new Lab();
const printed = new Printed(join(lab.dir, 'pages'));
beforeAll(() => void printed.compile(), 300_000);
afterAll(() => lab.close());

describe('A program that is not the first of its page prints what the page says', () => {
  for (const shown of pages.flatMap((page) => shownIn(page).slice(1)))
    it(`${shown.page}: ${shown.file}`, () => expectPrints(lab, printed, shown));
});
