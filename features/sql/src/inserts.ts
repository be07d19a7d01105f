// Splits a long `INSERT … VALUES (…), (…), …` into several statements, since databases bind only so many values.
import { sql, Sql } from './statement.ts';

/** An insert whose rows all have the same SQL around their values. */
export class Insert {
  readonly #statement: Sql;
  /** The number of values in a row. */
  readonly width: number;
  /** The number of values in all rows. */
  readonly #end: number;

  private constructor(statement: Sql, width: number, end: number) {
    this.#statement = statement;
    this.width = width;
    this.#end = end;
  }

  /** Undefined: it is another statement, or one whose pieces might not do the same. */
  static of(statement: Sql): Insert | undefined {
    const { texts } = statement;
    const [head = ''] = texts;
    const open = /^\s*(?:insert|replace)\b[^;]*\bvalues\s*(\([^;)]*)$/i.exec(head)?.[1];
    if (open === undefined || /\bselect\b/i.test(head)) return undefined;
    const closeIn = (text: string): string | undefined =>
      text.endsWith(open) ? /^([^]*\))\s*,\s*$/.exec(text.slice(0, -open.length))?.[1] : undefined;
    const width = texts.findIndex((text) => closeIn(text) !== undefined);
    if (width < 1) return undefined;
    let end = width + 1;
    while (end < texts.length && texts[end] === texts[end - width]) end += 1;
    const [close = '', tail] = [closeIn(texts[width] as string), texts.slice(end).join('?')];
    // Each piece repeats the tail, so that must have no further row or statement.
    const isTail = /^\s*(?:(?:on\s+conflict|returning)\b[^;]*)?;?\s*$/i.test(tail.slice(close.length));
    return end % width === 0 && tail.startsWith(close) && isTail ? new Insert(statement, width, end) : undefined;
  }

  /** Yields statements of at most `maxValues` values each. */
  *pieces(maxValues: number): Generator<Sql, void> {
    const { values } = this.#statement;
    const ofTail = values.slice(this.#end);
    const size = this.width * Math.max(1, Math.floor((maxValues - ofTail.length) / this.width));
    for (let from = 0; from < this.#end; from += size) {
      const some = values.slice(from, Math.min(from + size, this.#end));
      yield new Sql(this.#textsFor(some.length), [...some, ...ofTail]);
    }
  }

  /** The values of each column. */
  columns(): unknown[][] {
    const { values } = this.#statement;
    const columns = Array.from({ length: this.width }, (): unknown[] => []);
    for (let at = 0; at < this.#end; at += 1) columns[at % this.width]?.push(values[at]);
    return columns;
  }

  /** The statement for this one row. */
  withRow(row: readonly unknown[]): Sql {
    return new Sql(this.#textsFor(this.width), [...row, ...this.#statement.values.slice(this.#end)]);
  }

  /** The statement with a SELECT of these items for its rows. Undefined: those have more than bare values. */
  withSelect(items: readonly Sql[]): Sql | undefined {
    const [head = '', ...texts] = this.#textsFor(this.width);
    const [close = '', ...tail] = texts.splice(this.width - 1);
    const [opening, closing] = [/\bvalues\s*\(\s*$/i, /^\s*\)/];
    if (!opening.test(head) || !closing.test(close) || texts.some((text) => text.trim() !== ',')) return undefined;
    return new Sql(
      [head.replace(opening, ' SELECT '), close.replace(closing, ' '), ...tail],
      [sql.join(items), ...this.#statement.values.slice(this.#end)],
    );
  }

  #textsFor(values: number): string[] {
    const { texts } = this.#statement;
    return [...texts.slice(0, values), ...texts.slice(this.#end)];
  }
}
