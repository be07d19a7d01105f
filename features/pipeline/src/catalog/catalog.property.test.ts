import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Catalog } from './catalog.ts';
import type { CatalogStatus, Change, Claimed } from './ops.ts';
import { isRefused } from './ops.ts';
import { eachOf, runsOf } from './runs.ts';
import { restoreInto, snapshotOf } from './snapshot.ts';

/** Rows as plain objects: what the catalog must look like from outside. */
class Model {
  readonly rows: Map<number, { columns: Map<string, number>; seen: Map<string, 'claimed' | 'done'> }> = new Map();
  ready(task: string, columns: readonly string[]): number[] {
    return [...this.rows]
      .filter(([, row]) => columns.every((each) => row.columns.has(each)) && !row.seen.has(task))
      .map(([id]) => id)
      .toSorted((a, b) => a - b);
  }
}

const tasks: Record<string, string[]> = { embed: ['text'], score: ['text', 'vector'], export: ['vector'] };
const columns = ['text', 'vector'];

type Step =
  | { kind: 'insert'; count: number; columns: string[] }
  | { kind: 'fill'; column: string; pick: number }
  | { kind: 'claim'; task: string; count: number }
  | { kind: 'end'; pick: number; how: 'ack' | 'nack'; some: boolean }
  | { kind: 'clear'; pick: number; column?: string }
  | { kind: 'restart' };

const some = fc.subarray(columns, { minLength: 1 });
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constant('insert' as const), count: fc.integer({ min: 1, max: 300 }), columns: some }),
  fc.record({ kind: fc.constant('fill' as const), column: fc.constantFrom(...columns), pick: fc.nat() }),
  fc.record({
    kind: fc.constant('claim' as const),
    task: fc.constantFrom(...Object.keys(tasks)),
    count: fc.integer({ min: 1, max: 400 }),
  }),
  fc.record({
    kind: fc.constant('end' as const),
    pick: fc.nat(),
    how: fc.constantFrom('ack' as const, 'nack' as const),
    some: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('clear' as const), pick: fc.nat() }),
  fc.record({ kind: fc.constant('clear' as const), pick: fc.nat(), column: fc.constantFrom(...columns) }),
  fc.constant({ kind: 'restart' as const }),
);

const form = (name: string) => ({ name, type: 'string', width: 1 });

describe('Catalog', () => {
  it('behaves like a list of plain objects, also after restarts from snapshots', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        let catalog = new Catalog();
        const model = new Model();
        const claims = new Map<number, { task: string; rows: number[] }>();
        const run = (op: Change): unknown => {
          const [answer] = catalog.apply({ at: 0, ops: [op] });
          expect(isRefused(answer), JSON.stringify([op, answer])).toBe(false);
          return answer;
        };
        const write = (count: number, names: string[], rows?: number[]): void => {
          const to = rows && runsOf(rows);
          const begun = run({
            op: 'begin',
            partition: 'p',
            ...(to && { rows: to }),
            count,
            columns: names.map(form),
            blocks: 1,
            bytes: 10,
            lease: 1_000,
          }) as { put: number; rows: number[]; block: number };
          run({ op: 'publish', put: begun.put, blocks: [{ columns: names, start: 0, count, bytes: 10 }] });
          for (const row of eachOf(begun.rows)) {
            const entry = model.rows.get(row) ?? { columns: new Map(), seen: new Map() };
            model.rows.set(row, entry);
            for (const name of names) entry.columns.set(name, begun.block);
          }
        };
        const picked = (pick: number): number[] => {
          const all = [...model.rows.keys()];
          const from = all.length === 0 ? 0 : pick % all.length;
          return all.slice(from, from + 1 + (pick % 7)).toSorted((a, b) => a - b);
        };
        run({ op: 'open', partition: 'p', options: { attempts: 1_000 } });
        for (const each of steps) {
          if (each.kind === 'insert') write(each.count, each.columns);
          else if (each.kind === 'fill') {
            const rows = picked(each.pick);
            if (rows.length > 0) write(rows.length, [each.column], rows);
          } else if (each.kind === 'claim') {
            const wanted = tasks[each.task] as string[];
            const ready = model.ready(each.task, wanted).slice(0, each.count);
            const answer = run({
              op: 'claim',
              partition: 'p',
              task: each.task,
              columns: wanted,
              count: each.count,
              lease: 1_000,
            }) as Claimed | 'empty';
            if (answer === 'empty') {
              expect(ready).toEqual([]);
              continue;
            }
            expect([...eachOf(answer.rows)]).toEqual(ready);
            for (const { name, blocks } of answer.columns) {
              const found: number[] = [];
              for (let at = 0; at < blocks.length; at += 2)
                for (let n = 0; n < (blocks[at + 1] as number); n += 1) found.push(blocks[at] as number);
              expect(found).toEqual(ready.map((row) => model.rows.get(row)?.columns.get(name)));
            }
            for (const row of ready) model.rows.get(row)?.seen.set(each.task, 'claimed');
            claims.set(answer.claim, { task: each.task, rows: ready });
          } else if (each.kind === 'end') {
            const ids = [...claims.keys()];
            const id = ids[each.pick % Math.max(1, ids.length)];
            if (id === undefined) continue;
            const { task, rows } = claims.get(id) as { task: string; rows: number[] };
            const ended = each.some ? rows.slice(0, 1 + Math.floor(rows.length / 2)) : rows;
            run({ op: each.how, claim: id, ...(each.some && { rows: runsOf(ended) }) });
            for (const row of ended) {
              const seen = model.rows.get(row)?.seen;
              if (each.how === 'ack') seen?.set(task, 'done');
              else seen?.delete(task);
            }
            const left = rows.slice(ended.length);
            if (left.length === 0) claims.delete(id);
            else claims.set(id, { task, rows: left });
          } else if (each.kind === 'clear') {
            const rows = picked(each.pick);
            run({ op: 'clear', partition: 'p', rows: runsOf(rows), ...(each.column && { columns: [each.column] }) });
            for (const row of rows)
              if (each.column === undefined) model.rows.delete(row);
              else model.rows.get(row)?.columns.delete(each.column);
          } else {
            const later = new Catalog();
            restoreInto(later, structuredClone(snapshotOf(catalog)));
            catalog = later;
          }
        }
        const { partitions, garbage } = catalog.ask({ op: 'status' }) as CatalogStatus;
        const used = new Set([...model.rows.values()].flatMap((row) => [...row.columns.values()]));
        expect(partitions['p']?.rows ?? 0).toBe(model.rows.size);
        expect(partitions['p']?.bytes ?? 0).toBe(used.size * 10);
        expect(garbage).toBe(catalog.nextBlock - 1 - used.size);
        for (const [name, task] of Object.entries(partitions['p']?.tasks ?? {})) {
          const states = [...model.rows.values()].map((row) => row.seen.get(name));
          expect(task).toMatchObject({
            ready: model.ready(name, tasks[name] as string[]).length,
            claimed: states.filter((state) => state === 'claimed').length,
            done: states.filter((state) => state === 'done').length,
          });
        }
      }),
      { numRuns: 300 },
    );
  });
});
