import { capabilities } from '../src/capabilities.ts';
import { CloseCode } from '../src/close-code.ts';
import type { Field } from '../src/message/layout.ts';
import { layouts, type Layout } from '../src/message/layouts.ts';
import type { MessageType } from '../src/message/message.ts';
import type { Operation } from '../src/message/operations.ts';
import { operations } from '../src/message/operations.ts';

/** The texts of the source files whose comments describe messages and fields. */
export interface Sources {
  readonly messages: string;
  readonly closeCodes: string;
}

const names = Object.keys(capabilities);
/** Every peer has these, so the specification describes what they stand for without a condition. */
const required = names.slice(0, names.indexOf('large-casts') + 1);

/** The generated parts of the specification, by the names in their markers. */
export function protocolTables(sources: Sources): Record<string, string> {
  return {
    messages: messages(sources.messages),
    operations: operationTable(),
    capabilities: capabilityTable(),
    'close-codes': closeCodes(sources.closeCodes),
  };
}

/**
 * Regenerates the parts of a document between `<!-- name: … -->` and `<!-- /name -->`. Throws if the document lacks the markers
 * of a part.
 */
export function renew(document: string, tables: Readonly<Record<string, string>>): string {
  return Object.entries(tables).reduce((text, [name, table]) => {
    const place = new RegExp(`(<!-- ${name}:[^>]*-->\n)[^]*?(<!-- /${name} -->)`);
    if (!place.test(text)) throw new Error(`The document has no markers for "${name}".`);
    return text.replace(place, (_all, open: string, close: string) => `${open}\n${table}\n\n${close}`);
  }, document);
}

function messages(source: string): string {
  return (Object.keys(layouts) as MessageType[]).map((type) => message(type, source)).join('\n\n');
}

function message(type: MessageType, source: string): string {
  const { tag, lane, from, fields, needs }: Layout = layouts[type];
  const { says, of } = interfaceOf(type, source);
  const rows = Object.entries(fields as Record<string, Field<unknown>>).map(([name, field]) => ({
    name: `\`${name}\``,
    wire: abbreviated(field.says),
    meaning: of(name),
  }));
  const whom = from.length === 6 ? 'everybody' : from.join(', ');
  const when = needs === undefined || required.includes(needs) ? '' : `, with \`${needs}\``;
  return `#### ${tag} \`${type}\`: ${lane}, from ${whom}${when}\n\n${says}\n\n${fieldsOf(rows)}`;
}

/** A list, or one line if no field needs an explanation. */
function fieldsOf(rows: readonly { name: string; wire: string; meaning: string }[]): string {
  if (rows.length === 0) return 'No fields.';
  if (rows.every(({ meaning }) => meaning === ''))
    return `Fields: ${rows.map(({ name, wire }) => `${name} (${wire})`).join(', ')}.`;
  return rows.map(({ name, wire, meaning }) => `- ${name} (${wire})${meaning && `: ${meaning}`}`).join('\n');
}

/** Uses the names that section 4 defines for the most frequent layouts. */
function abbreviated(says: string): string {
  return says
    .replaceAll(/u16 length of at most (\d+), then UTF-8/g, 'text($1)')
    .replaceAll('u32 count of at most 4096, then each:', 'list of')
    .replaceAll('u32 length, then bytes', 'binary')
    .replaceAll('u8, 0 or 1; behind 1:', 'optional')
    .replaceAll('u8, 0 or 1', 'flag')
    .replace(/ with `([\w-]+)`/, (condition, name: string) => (required.includes(name) ? '' : condition));
}

function operationTable(): string {
  const rows = Object.entries<Operation>(operations).map(([name, { from, changes, says, takes, answers }]) => {
    const effect = changes ? 'yes' : '';
    return `| \`${name}\` | ${from.join(', ')} | ${effect} | ${says} | ${takes} | ${answers} |`;
  });
  const head = ['name', 'from', 'changes', 'what', 'takes', 'answers'];
  return [`| ${head.join(' | ')} |`, `| ${head.map(() => '---').join(' | ')} |`, ...rows].join('\n');
}

/** The comments of a message and its fields. */
function interfaceOf(type: MessageType, source: string): { says: string; of: (field: string) => string } {
  const found = /^\/\*\*((?:(?!\*\/)[^])*?)\*\/\nexport interface \w+ \{\n {2}readonly type: 'TYPE';\n([^]*?)^\}/m
    .source;
  const [, says, body = ''] = new RegExp(found.replace('TYPE', type), 'm').exec(source) ?? [];
  if (says === undefined) throw new Error(`The message "${type}" has no comment.`);
  return { says: prose(says), of: (field) => comment(body, `readonly ${field}\\??:`) };
}

/** The comment before a member. Empty: there is none. */
function comment(source: string, member: string): string {
  return prose(new RegExp(`/\\*\\*((?:(?!\\*/)[^])*?)\\*/\\s*${member}`).exec(source)?.[1] ?? '');
}

function prose(text: string): string {
  return text.replaceAll(/\s*\n\s*\*\s*/g, ' ').trim();
}

function capabilityTable(): string {
  const optional = Object.entries(capabilities).filter(([name]) => !required.includes(name));
  return [
    `Every side must announce these: ${required.map((name) => `\`${name}\``).join(', ')}.`,
    '',
    '| optional capability | who has it |',
    '| --- | --- |',
    ...optional.map(([name, says]) => `| \`${name}\` | ${says} |`),
  ].join('\n');
}

function closeCodes(source: string): string {
  const rows = Object.entries(CloseCode).map(
    ([name, code]) => `| ${code} | \`${name}\` | ${comment(source, `${name}:`)} |`,
  );
  return ['| code | name | said when |', '| --- | --- | --- |', ...rows].join('\n');
}
