// Formats what `muster sql --describe` shows of a table.
import { many, table } from '@muster/base/text';
import type { TableDescription } from '@muster/sql';

type File = TableDescription['files'][number];

/** Of the files that are read alike. */
const maxShown = 10;

export function describedAsText(described: TableDescription): string {
  const { name, format, bytes, fileCount, columns, files, leftOut, error } = described;
  if (error !== undefined) return `${name}: ${error}`;
  const facts = [format, fileCount > 0 && many(fileCount, 'file'), bytes !== undefined && many(bytes, 'byte')];
  const lines = table<(typeof columns)[number]>(
    [
      { head: 'column', of: (column) => column.name },
      { head: 'type', of: (column) => column.type },
      { head: '', of: (column) => column.restriction ?? '' },
    ],
    columns,
  );
  const byReading = new Map<string, string[]>();
  for (const file of files) {
    const alike = byReading.get(readingOf(file)) ?? [];
    byReading.set(readingOf(file), alike);
    alike.push(lineOf(file));
  }
  let shown = 0;
  for (const [reading, alike] of byReading) {
    lines.push(`files${reading && ` with ${reading}`}`, ...alike.slice(0, maxShown).map((line) => `  ${line}`));
    shown += Math.min(alike.length, maxShown);
  }
  if (shown < fileCount) lines.push(`and ${many(fileCount - shown, 'more file')}`);
  lines.push(...leftOut.map((what) => `left out: ${what}`));
  return [`${name}: ${facts.filter(Boolean).join(', ')}`, ...lines.map((line) => `  ${line}`)].join('\n');
}

function readingOf({ options, spellings }: File): string {
  const given = Object.entries(options).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  const spelled = Object.entries(spellings).map(([column, spelling]) => `${column} has ${spelling}`);
  return [given.join(', '), ...spelled].filter(Boolean).join('; ');
}

function lineOf({ path, shard, bytes, rows }: File): string {
  const where = shard === undefined ? path : `${path} on shard ${shard}`;
  return `${where}: ${many(bytes, 'byte')}${rows === undefined ? '' : `, ${many(rows, 'row')}`}`;
}
