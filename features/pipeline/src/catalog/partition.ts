// One partition of a pipeline's catalog: which rows exist, which block holds each cell, and the tasks that consume
// them. Rows are kept in pages of bit sets. When a row has all columns of a task, it is offered to that task.

import { BatchError } from '../errors.ts';
import { bitsOf, clearBit, hasBit, lowestBit, pageOf, pageRows, pageWords, setBit } from './bits.ts';
import type {
  Change,
  ColumnForm,
  ColumnPlaces,
  Drawn,
  Keyed,
  Located,
  PartitionOptions,
  PartitionStatus,
  Question,
} from './ops.ts';
import { append, eachOf, runsOf, type Runs } from './runs.ts';
import { Task } from './task.ts';

export const defaultAttempts = 5;

/** The rows of one page. */
export interface Page {
  /** A bit for each row that is there. */
  readonly live: Uint32Array;
  /** The block of each cell, by column. 0: there is none. */
  readonly cells: (Float64Array | undefined)[];
  rows: number;
}

interface Column {
  readonly name: string;
  form: ColumnForm | undefined;
  /** The last Arrow type that a put had. */
  arrow?: string | undefined;
}

interface Failure {
  readonly reason: string | undefined;
  /** Attempts after which the row is set aside. */
  readonly max: number;
  readonly now: number;
}

/** One partition of a catalog: its rows, the blocks of their cells, and the progress of each task. */
export class Partition {
  readonly name: string;
  options: PartitionOptions = {};
  /** The next row. Rows are never numbered again. */
  next = 0;
  /** Rows that are there, and those that unfinished puts will add. */
  rows = 0;
  writing = 0;
  bytes = 0;
  /** No more rows will come. */
  isFinished = false;
  readonly pages: Map<number, Page> = new Map();
  readonly columns: Column[] = [];
  readonly tasks: Map<string, Task> = new Map();
  /** Rows of complete puts by their token. */
  readonly tokens: Map<string, Runs> = new Map();
  /** The tags of rows with a key, by their token. Each key has an entry, unless an earlier build has set it. */
  readonly tags: Map<string, unknown> = new Map();
  readonly #numbers: Map<string, number> = new Map();

  constructor(name: string) {
    this.name = name;
  }

  /** Failures after which a task sets a row aside. */
  get attempts(): number {
    return this.options.attempts ?? defaultAttempts;
  }

  /** Ends the claim on a row with a failed attempt. */
  fail(task: Task, row: number, { reason, max, now }: Failure): void {
    const attempts = (task.failures.get(row) ?? 0) + 1;
    task.failures.set(row, attempts);
    const isPoison = attempts >= max;
    task.settle(row, isPoison ? 'aside' : 'back');
    if (isPoison) task.setAside.set(row, { attempts, reason });
    else if (this.isComplete(row, task.columns)) task.offer(row, now);
  }

  /** Whether a row has failed, and its next attempt is its last. */
  isLast(task: Task, row: number): boolean {
    return (task.failures.get(row) ?? 0) >= Math.max(1, this.attempts - 1);
  }

  /** Lets a token be used again. */
  forget({ token, ifGone }: Extract<Change, { op: 'forget' }>): null {
    if (ifGone === true && this.keys('', [token]).length > 0) return null;
    this.tokens.delete(token);
    this.tags.delete(token);
    return null;
  }

  /** The number of a column. Tasks may wait for one that nobody has written. */
  column(name: string): number {
    const known = this.#numbers.get(name);
    if (known !== undefined) return known;
    this.#numbers.set(name, this.columns.length);
    return this.columns.push({ name, form: undefined }) - 1;
  }

  /** The number of a column. -1: nobody has written or claimed it. */
  find(name: string): number {
    return this.#numbers.get(name) ?? -1;
  }

  /** @throws BatchError `schema` */
  checkForm({ name, type }: ColumnForm): void {
    const known = this.columns[this.#numbers.get(name) ?? -1]?.form;
    if (known !== undefined && known.type !== type)
      throw new BatchError('schema', `"${name}" of "${this.name}" has the type ${known.type}, not ${type}`);
  }

  /** Columns that have a type keep it, with their width. @throws BatchError `schema`, and then none is declared */
  declare(forms: readonly ColumnForm[]): null {
    for (const form of forms) this.checkForm(form);
    for (const form of forms) (this.columns[this.column(form.name)] as Column).form ??= form;
    return null;
  }

  /** The names of the given columns whose known width differs from the given one. */
  raggedOf(forms: readonly ColumnForm[]): string[] {
    const isOther = ({ name, width }: ColumnForm): boolean =>
      (this.columns[this.find(name)]?.form?.width ?? width) !== width;
    return forms.filter(isOther).map(({ name }) => name);
  }

  /** Cells of different widths make a column ragged. */
  takeForm(form: ColumnForm): void {
    const column = this.columns[this.column(form.name)] as Column;
    const width = (column.form?.width ?? form.width) === form.width ? form.width : -1;
    column.form = { name: form.name, type: form.type, width };
    column.arrow = form.arrow ?? column.arrow;
  }

  has(row: number): boolean {
    const page = this.pages.get(pageOf(row));
    return page !== undefined && hasBit(page.live, row % pageRows);
  }

  /** @throws BatchError `gone` */
  mustHave(rows: Runs | undefined): void {
    for (const row of eachOf(rows ?? []))
      if (!this.has(row)) throw new BatchError('gone', `row ${row} of "${this.name}"`);
  }

  cell(row: number, column: number): number {
    return this.pages.get(pageOf(row))?.cells[column]?.[row % pageRows] ?? 0;
  }

  /** Makes a cell visible. Returns the block that had it before, or 0. */
  set(row: number, column: number, block: number): number {
    const number = pageOf(row);
    let page = this.pages.get(number);
    if (page === undefined) {
      page = { live: new Uint32Array(pageWords), cells: [], rows: 0 };
      this.pages.set(number, page);
    }
    const bit = row % pageRows;
    if (!hasBit(page.live, bit)) {
      setBit(page.live, bit);
      page.rows += 1;
      this.rows += 1;
    }
    const cells = (page.cells[column] ??= new Float64Array(pageRows));
    const before = cells[bit] as number;
    cells[bit] = block;
    return before;
  }

  isComplete(row: number, columns: readonly number[]): boolean {
    const page = this.pages.get(pageOf(row));
    if (page === undefined || !hasBit(page.live, row % pageRows)) return false;
    return columns.every((column) => (page.cells[column]?.[row % pageRows] ?? 0) !== 0);
  }

  /** Removes a cell. Returns its block, or 0. */
  unset(row: number, column: number): number {
    const cells = this.pages.get(pageOf(row))?.cells[column];
    const block = cells?.[row % pageRows] ?? 0;
    if (cells === undefined || block === 0) return 0;
    cells[row % pageRows] = 0;
    for (const task of this.tasks.values()) if (task.columns.includes(column)) task.withdraw(row);
    return block;
  }

  /** Removes a row without cells, and the tasks' progress on it. */
  drop(row: number): void {
    const number = pageOf(row);
    const page = this.pages.get(number);
    if (page === undefined || !hasBit(page.live, row % pageRows)) return;
    for (const task of this.tasks.values()) {
      task.withdraw(row);
      if (task.isClaimed(row)) task.claimed -= 1;
      task.forget(row);
    }
    clearBit(page.live, row % pageRows);
    page.rows -= 1;
    this.rows -= 1;
    // More rows of the last page may come.
    if (page.rows > 0 || number >= pageOf(this.next)) return;
    this.pages.delete(number);
    for (const task of this.tasks.values()) task.dropPage(number);
  }

  /** @throws BatchError `bad_request` if the task waits for other columns */
  task(name: string, columns: readonly string[], now: number): Task {
    const known = this.tasks.get(name);
    if (known !== undefined) {
      const same =
        columns.length === known.columns.length && columns.every((each) => known.columns.includes(this.column(each)));
      if (same) return known;
      const names = known.columns.map((column) => this.columns[column]?.name).join(', ');
      throw new BatchError(
        'bad_request',
        `the task "${name}" claims ${names}; use another task for ${columns.join(', ')}`,
      );
    }
    const task = new Task(
      name,
      columns.map((each) => this.column(each)),
    );
    this.tasks.set(name, task);
    this.offerAll(task, now);
    return task;
  }

  /** Whether these are the columns of a task. */
  reads({ columns }: Task, names: readonly string[]): boolean {
    return names.length === columns.length && names.every((name) => columns.includes(this.find(name)));
  }

  /** Whether a task will get no rows beyond the ready ones. Rows that others have given up may never be complete. */
  isOver(task: Task): boolean {
    if (!this.isFinished || this.writing > 0 || task.claimed > 0) return false;
    const left = this.rows - task.done - task.setAside.size - task.ready;
    if (left === 0) return true;
    let max = 0;
    for (const { setAside, hasPassed, ready } of this.tasks.values()) max += setAside.size + (hasPassed ? ready : 0);
    return max >= left && this.#givenUp(task).length === left;
  }

  /** Rows that a task lacks, and that some task has set aside, or that a sampler on their way to it has left. */
  #givenUp(task: Task): number[] {
    const tasks = [...this.tasks.values()];
    const isCutOff = (row: number): boolean => {
      const way = new Set([task]);
      for (const { columns } of way)
        for (const writer of tasks)
          if (columns.some((column) => writer.writes.has(column) && this.cell(row, column) === 0)) way.add(writer);
      return [...way].some((writer) => writer.hasLeft(row));
    };
    const aside = tasks.flatMap(({ setAside }) => [...setAside.keys()]);
    const left = tasks.flatMap((other) => (other.hasPassed ? [...eachOf(other.peek(other.ready))] : []));
    const rows = new Set([...aside, ...left.filter(isCutOff)]);
    return [...rows].filter((row) => !task.isTaken(row) && !task.isReady(row));
  }

  /** Whether a row that some task has given up is still on its way to this one, through others. */
  awaitsOthers(task: Task): boolean {
    const tasks = [...this.tasks.values()];
    const known = new Set(tasks.flatMap(({ writes }) => [...writes]));
    return this.#givenUp(task).some((row) => {
      const reached = tasks.filter((other) => other.isClaimed(row));
      // Before the first put of a column, any task that works on the row may be its writer.
      const isInWork = reached.length > 0;
      const mayCome = (column: number): boolean =>
        this.cell(row, column) !== 0 ||
        (known.has(column) ? reached.some(({ writes }) => writes.has(column)) : isInWork);
      const isNext = (other: Task): boolean =>
        !reached.includes(other) && !other.isTaken(row) && !other.hasLeft(row) && other.columns.every(mayCome);
      for (let next = tasks.find(isNext); next !== undefined; next = tasks.find(isNext)) reached.push(next);
      return reached.includes(task);
    });
  }

  /** Offers every row that a task has not taken. Without `now`, it could see them before a restart. */
  offerAll(task: Task, now?: number): void {
    for (const row of this.all()) if (this.isComplete(row, task.columns)) task.offer(row, now);
  }

  /** Tells the tasks of a put that has written these columns. `offersAll`: also those that read none. */
  offerWritten(
    { rows, isNew }: { readonly rows: Runs; readonly isNew: boolean },
    written: ReadonlySet<number>,
    { offersAll, now }: { readonly offersAll: boolean | undefined; readonly now: number },
  ): void {
    for (const task of this.tasks.values()) {
      // A sampler that waits may choose otherwise with these cells.
      if (!isNew && task.ready > 0 && [...eachOf(rows)].some((row) => task.isReady(row))) task.offers += 1;
      if (task.columns.length === 0 ? offersAll === true : task.columns.some((column) => written.has(column)))
        for (const row of eachOf(rows)) if (this.isComplete(row, task.columns)) task.offer(row, now);
    }
  }

  /** The rows that a sampler chooses from, at most `count`. It asks for the locations of the cells that it reads. */
  drawable(task: Task, count: number): Omit<Drawn, 'isOver'> {
    const { version, offers: seen, state, isStateOld } = task;
    const rows = task.peek(count);
    const last = [...task.failures.keys()].filter((row) => task.isReady(row) && this.isLast(task, row));
    return { rows, columns: [], version, seen, last, ...(state !== undefined && { state, isStateOld }) };
  }

  /** Counts the rows of pages that came from a snapshot. */
  count(): void {
    for (const page of this.pages.values()) {
      page.rows = page.live.reduce((sum, word) => sum + bitsOf(word), 0);
      this.rows += page.rows;
    }
  }

  /** All rows that are there, in order. */
  *all(): Generator<number, void> {
    for (const number of [...this.pages.keys()].sort((a, b) => a - b)) {
      const { live } = this.pages.get(number) as Page;
      for (let word = 0; word < pageWords; word += 1)
        for (let bits = live[word] as number; bits !== 0; bits &= bits - 1)
          yield number * pageRows + word * 32 + lowestBit(bits);
    }
  }

  /** The rows of tokens that are still there. */
  keys(prefix: string, tokens: Iterable<string> = this.tokens.keys()): Keyed[] {
    return [...tokens].flatMap((token) => {
      const [row] = this.tokens.get(token) ?? [];
      if (row === undefined || !token.startsWith(prefix) || !this.has(row)) return [];
      return { token, row, ...(this.tags.has(token) && { tags: this.tags.get(token) }) };
    });
  }

  /** Where cells are. Default: those of all rows that have the columns, and all columns that somebody has written. */
  list(
    { rows: asked, columns, skipsGone }: Extract<Question, { op: 'locate' }>,
    notes: ReadonlyMap<number, string>,
  ): Located {
    const rows = asked && skipsGone === true ? runsOf([...eachOf(asked)].filter((row) => this.has(row))) : asked;
    const names = columns ?? this.columns.flatMap(({ form }) => form?.name ?? []);
    const numbers = names.map((name) => this.find(name));
    const located = this.locate(rows ?? this.#complete(numbers), numbers, notes);
    return { ...located, columns: located.columns.map((column, at) => ({ ...column, name: names[at] as string })) };
  }

  #complete(columns: readonly number[]): Runs {
    const rows: number[] = [];
    for (const row of this.all()) if (this.isComplete(row, columns)) append(rows, row);
    return rows;
  }

  /** Where the cells of rows are. */
  locate(rows: Runs, columns: readonly number[], notes: ReadonlyMap<number, string>): Located {
    const found: Record<string, string> = {};
    const places = columns.map((column): ColumnPlaces => {
      const { name, form, arrow }: Column = this.columns[column] ?? { name: '', form: undefined };
      const blocks: number[] = [];
      for (const row of eachOf(rows)) {
        const block = this.cell(row, column);
        const last = blocks.length - 2;
        if (last >= 0 && blocks[last] === block) (blocks[last + 1] as number) += 1;
        else blocks.push(block, 1);
        const note = notes.size > 0 ? notes.get(block) : undefined;
        if (note !== undefined) found[block] = note;
      }
      return {
        ...(form ?? { name, type: 'value', width: 1 }),
        ...(rows.length === 0 && arrow !== undefined && { arrow }),
        blocks,
      };
    });
    return { rows, columns: places, ...(Object.keys(found).length > 0 && { notes: found }) };
  }

  status(now: number): PartitionStatus {
    const tasks = [...this.tasks.values()];
    const of = (task: Task): [string, PartitionStatus['tasks'][string]] => {
      const setAside = [...task.setAside].map(([row, { attempts, reason }]) => ({ row, attempts, reason }));
      const { ready, claimed, done } = task;
      return [task.name, { ready, claimed, done, setAside, lag: task.waited(now) }];
    };
    return {
      rows: this.rows,
      made: this.next,
      bytes: this.bytes,
      writing: this.writing,
      columns: this.columns.flatMap(({ form }) => form ?? []),
      tasks: Object.fromEntries(tasks.map(of)),
      finished: this.finished,
      isFinished: this.isFinished,
      options: this.options,
    };
  }

  /** Rows that all tasks have done. */
  get finished(): number {
    const tasks = [...this.tasks.values()];
    let finished = 0;
    if (tasks.length === 0) return finished;
    for (const [number, { live }] of this.pages) {
      const done = tasks.map((task) => task.doneIn(number));
      live.forEach((word, at) => (finished += bitsOf(done.reduce((left, words) => left & (words?.[at] ?? 0), word))));
    }
    return finished;
  }

  /** Numbers the rows of a put. */
  reserve(count: number): number[] {
    const rows: number[] = [];
    append(rows, this.next, count);
    this.next += count;
    this.writing += count;
    return rows;
  }
}
