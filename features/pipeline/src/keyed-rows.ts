// `KeyedRows`: a key-value view of a partition. Each key is the token of the put that created its row.
import { isUtf8 } from 'node:buffer';
import { types } from 'node:util';
import { shown } from '@muster/base';
import type { Keyed } from './catalog/ops.ts';
import { keyPrefix as prefix } from './catalog/tokens.ts';
import { copyOf, type Columns, type TypedArray } from './columns/column.ts';
import { BatchError } from './errors.ts';
import type { CatalogLink } from './link.ts';
import { maybeNames } from './options.ts';
import { isOptions } from './some-rows.ts';
import { readWhole } from './status.ts';
import type { StorageManager } from './storage/storage-manager.ts';

/** The cells of one row. */
export type Cells = Readonly<Record<string, unknown>>;

export interface KeyedRowsParts {
  readonly link: CatalogLink;
  readonly storage: StorageManager;
  readonly partition: string;
}

const noKey = (key: unknown): BatchError => new BatchError('bad_request', `a key must be a text; got ${shown(key)}`);

/** Converts a key to a string. Rejects values whose string is ambiguous, as that of most objects is. */
function textOf(key: string): string {
  if (key === undefined || key === null || Number.isNaN(key) || hasAmbiguousText(key)) throw noKey(key);
  const text = typeof key === 'object' && key !== null && !('toString' in key) ? undefined : String(key);
  if (text === undefined || (typeof key !== 'string' && /\[object \w+\]/.test(text))) throw noKey(key);
  return text;
}

/** Whether different keys of this kind could convert to the same string. */
function hasAmbiguousText(key: unknown): boolean {
  if (types.isDate(key)) return key.getMilliseconds() !== 0;
  if (Buffer.isBuffer(key)) return !isUtf8(key);
  return Array.isArray(key) && key.some((part) => hasAmbiguousText(part) || String(part).includes(','));
}

/**
 * Rows by keys. Tasks claim them like all others.
 * @example
 * const pages = batches.keys();
 * await pages.set('/home', { text: 'Welcome' }, { language: 'en' });
 * console.log(await pages.get('/home'));
 */
export class KeyedRows {
  readonly #parts: KeyedRowsParts;

  constructor(parts: KeyedRowsParts) {
    this.#parts = parts;
  }

  /** Adds a row, or replaces these cells of it. Tags stay as they are unless they are given. @throws BatchError */
  async set(given: string, cells: Cells, tags?: unknown): Promise<void> {
    const { link, storage, partition } = this.#parts;
    const key = textOf(given);
    if (!isOptions(cells) && !Object.hasOwn(Object(cells) as object, 'then'))
      throw new BatchError(
        'bad_request',
        `the cells of a key must be an object, by their columns; got ${shown(cells)}`,
      );
    const columns = Object.fromEntries(Object.entries(cells).map(([name, cell]) => [name, [copyOf(cell)]]));
    const [token, own] = [prefix + key, copyOf(tags)];
    const onBegun = storage.holdFinish();
    await this.#store(key, columns, onBegun).finally(onBegun);
    if (tags !== undefined) await link.ask({ op: 'tag', partition, key: token, tags: own });
  }

  async #store(key: string, columns: Columns, onBegun: () => void): Promise<void> {
    const { link, storage, partition } = this.#parts;
    const token = prefix + key;
    for (;;) {
      const [known] = await this.#find([key]);
      if (known === undefined) {
        const { isRepeated } = await storage.putOnce(columns, { partition, token, isKey: true, onBegun });
        if (!isRepeated) return;
        // Somebody else was faster, or the row was removed and its key is still known.
        if ((await this.#find([key])).length === 0) await link.ask({ op: 'forget', partition, token, ifGone: true });
        continue;
      }
      try {
        await storage.putData(columns, { partition, rows: [known.row, 1], onBegun });
        return;
      } catch (error) {
        if (!(error instanceof BatchError && error.code === 'gone')) throw error;
      }
    }
  }

  /** Reads cells of a row. Default: all that it has. Undefined: there is no such key. @throws BatchError */
  async get(given: string, columns?: readonly string[]): Promise<Record<string, unknown> | undefined> {
    const [key, names] = [textOf(given), maybeNames(columns)];
    for (let [known] = await this.#find([key]); known !== undefined;) {
      const { row } = known;
      try {
        return await this.#read(row, names);
      } catch (error) {
        if (!(error instanceof BatchError && error.code === 'gone')) throw error;
        [known] = await this.#find([key]); // Somebody may have deleted it meanwhile.
        if (known?.row === row) throw error;
      }
    }
    return undefined;
  }

  async #read(row: number, names: readonly string[] | undefined): Promise<Record<string, unknown>> {
    const { link, storage, partition } = this.#parts;
    const located = await link.ask({ op: 'locate', partition, rows: [row, 1], columns: names, skipsGone: true });
    if (located.rows.length === 0) throw new BatchError('gone', `row ${row} of "${partition}"`);
    const columns = names === undefined ? located.columns.filter(({ blocks }) => blocks[0] !== 0) : located.columns;
    const found = await storage.getData({ partition, ...located, columns });
    return Object.fromEntries(Object.entries(found).map(([name, column]) => [name, (column as TypedArray)[0]]));
  }

  /** All keys with their tags. */
  async list(): Promise<Map<string, unknown>> {
    const { link, partition } = this.#parts;
    const all = await readWhole(link, { op: 'keys', partition, prefix });
    return new Map(all.map(({ token, tags }) => [token.slice(prefix.length), copyOf(tags)]));
  }

  /** Removes a row. A missing key is no error. */
  async delete(given: string): Promise<void> {
    const key = textOf(given);
    const { link, storage, partition } = this.#parts;
    const [known] = await this.#find([key]);
    if (known !== undefined) await storage.clearData({ partition, rows: [known.row, 1] });
    await link.ask({ op: 'forget', partition, token: prefix + key, ifGone: true });
  }

  #find(keys: readonly string[]): Promise<readonly Keyed[]> {
    const { link, partition } = this.#parts;
    return link.ask({ op: 'keys', partition, prefix, tokens: keys.map((key) => prefix + key) }) as Promise<
      readonly Keyed[]
    >;
  }
}
