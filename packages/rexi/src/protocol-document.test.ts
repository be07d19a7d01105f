import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { spoken } from '../test/spoken.ts';
import { protocolTables, renew } from '../test/protocol-tables.ts';

const read = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8');
const document = read('PROTOCOL.md');
const tables = protocolTables({
  messages: read('src/message/message.ts'),
  closeCodes: read('src/close-code.ts'),
});

describe('PROTOCOL.md', () => {
  it.each(Object.keys(tables))(
    'contains the current table "%s" (otherwise run: npm run docs -w @muster/rexi)',
    (name) => {
      expect(renew(document, { [name]: tables[name] ?? '' })).toBe(document);
    },
  );

  it('describes every message and close code', () => {
    for (const { type } of spoken) expect(tables['messages']).toContain(`\`${type}\`: `);
    expect(tables['close-codes']).not.toMatch(/\|\s*\|$/m);
  });

  it('has all nineteen rules', () => {
    const rules = [...document.matchAll(/^(\d+)\. \*\*/gm)].map(([, number]) => Number(number));
    expect(rules).toEqual(Array.from({ length: 19 }, (_, index) => index + 1));
  });
});
