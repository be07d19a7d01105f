import { UsageError } from '../usage-error.ts';
import type { Encoding } from './file-text.ts';
import { WrongCharset, encodingOf, textOf } from './file-text.ts';
import { readJson, rowOf } from './json.ts';
import type { Row } from './row.ts';
import type { Reading } from './table.ts';
import { readTable } from './table.ts';

/**
 * Reads the rows of a file as people have them: JSON, one object a line or a list of them, or a table as spreadsheets save it,
 * packed with gzip or not. The content decides, not the name.
 * @throws UsageError that names the line, the value and what to do.
 */
export async function readRows(file: string, reading: Reading): Promise<Row[]> {
  const encoding = await encodingOf(file);
  const rows = await read(file, encoding, reading).catch((error: unknown) => {
    if (!(error instanceof WrongCharset)) throw error;
    // What is not UTF-8 comes from older programs on Windows, which save tables in its Western charset.
    return read(file, { ...encoding, charset: 'windows-1252' }, reading);
  });
  if (rows.length === 0) throw new UsageError(`${file} has no rows.`);
  return rows;
}

async function read(file: string, encoding: Encoding, reading: Reading): Promise<Row[]> {
  const pieces = textOf(file, encoding);
  let text = '';
  // One object a line is read line by line, so that such a file may be larger than a string.
  for await (const piece of pieces) {
    text += piece;
    if (hasJsonLine(text)) return readLines(file, text, pieces, reading.key);
    if (text.length > longestText)
      throw new UsageError(`${file} is too long; a file of this size needs one JSON object a line.`);
  }
  if (/^\s*[[{]/.test(text) && !bracketedHeader.test(text)) return readJson(file, text, reading.key);
  // Lines of JSON with something else in front of them, which is what the message then names.
  if (/^[ \t]*\{"/m.test(text)) return readLines(file, text, pieces, reading.key);
  return readTable(file, text, reading);
}

/** Such as `[id],name`. */
const bracketedHeader = /^\s*\[[^"{[\]\n]+\][^\n]*[,;\t|]/;

/** Characters; V8 has strings of about twice as many. */
const longestText = 2 ** 28;

/** A file of one line may be the answer of a service, with the rows inside. */
function hasJsonLine(text: string): boolean {
  const [, line] = /^\s*(\{.*\})[ \t]*\r?\n\s*\S/.exec(text) ?? [];
  if (line === undefined) return false;
  try {
    JSON.parse(line);
    return true;
  } catch {
    return false;
  }
}

async function readLines(
  file: string,
  start: string,
  rest: AsyncIterable<string>,
  key: string | undefined,
): Promise<Row[]> {
  const rows: Row[] = [];
  let number = 0;
  const take = (line: string): void => {
    number += 1;
    if (line.trim() !== '') rows.push(rowOf(line, key, `${file}, line ${number}`));
  };
  let open = start;
  const takeWhole = (): void => {
    const lines = open.split(/\r?\n/);
    open = lines.pop() ?? '';
    lines.forEach(take);
  };
  takeWhole();
  for await (const piece of rest) {
    open += piece;
    if (piece.includes('\n')) takeWhole();
  }
  take(open);
  return rows;
}
