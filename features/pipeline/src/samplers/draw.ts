// Claims rows through a sampler: reads the ready rows from the catalog, lets the sampler choose, and takes the chosen
// rows.
import type { Claimed, Op, ResultOf } from '../catalog/ops.ts';
import { countOf, eachOf, runsOf } from '../catalog/runs.ts';
import { copyOf, formFor, type Column } from '../columns/column.ts';
import { BatchError } from '../errors.ts';
import type { CatalogLink, WaitBounds } from '../link.ts';
import type { BatchMeta } from '../meta.ts';
import { readWhole } from '../status.ts';
import type { StorageManager } from '../storage/storage-manager.ts';
import { chooseFewest, chooseLast, chooseNext, type Sampler } from './sampler.ts';

export interface DrawOptions extends WaitBounds {
  readonly partition: string;
  readonly task: string;
  readonly columns: readonly string[];
  readonly count: number;
  readonly lease: number;
  readonly sampler: Sampler;
  readonly step: string | undefined;
  readonly ranks: number;
  readonly rank: number;
  readonly hasOthers?: boolean | undefined;
}

/** Rows that a sampler gets to see at first. If it finds nothing among them, it gets more. */
const defaultReady = 10_000;

/** The default sampler: chooses the oldest rows, and gives every rank the same ones. */
export const inOrder: Sampler = {
  choose: ({ rows }, { count }) => (rows.length < count ? undefined : { shares: [[...rows.keys()].slice(0, count)] }),
};

/**
 * Claims rows that a sampler chooses. If somebody else was faster, the sampler chooses again. If another rank has drawn
 * for this step, its choice counts.
 */
export async function draw(
  link: CatalogLink,
  storage: StorageManager,
  options: DrawOptions,
): Promise<Claimed | 'over'> {
  const { partition, task, columns, count, lease, sampler, step, ranks, rank, timeout = Infinity, signal } = options;
  if (rank >= ranks) throw new BatchError('bad_request', `rank must be 0 to ${ranks - 1}; got ${rank}`);
  if (ranks > 1 && step === undefined)
    throw new BatchError(
      'bad_request',
      `${ranks} ranks need a step, by which each finds its share; use claim for each step`,
    );
  if (count < (sampler.least ?? 0))
    throw new BatchError('bad_request', `a group has ${sampler.least} rows, so count cannot be ${count}`);
  const until = link.clock.now() + timeout;
  const ask = <O extends Op>(op: O): Promise<ResultOf<O>> => link.ask(op, { signal }, timeout);
  const fetch = async (claimed: Claimed): Promise<Claimed> => {
    await ask({ op: 'fetch', partition, task, step: step ?? '', claim: claimed.claim, rank, lease });
    return claimed;
  };
  await ask({ op: 'task', partition, task, columns });
  /** Undefined: some of the rows were removed meanwhile. */
  const cellsOf = (meta: BatchMeta): Promise<Record<string, Column> | undefined> =>
    storage.getData(meta).catch(async (error: unknown) => {
      if (!(error instanceof BatchError && error.code === 'gone')) throw error;
      const own = await storage.remaining({
        ...meta,
        columns: columns.map((name) => ({ ...formFor(name, 'value'), blocks: [] })),
      });
      if (countOf(own.rows) < countOf(meta.rows)) return undefined;
      const names = meta.columns.map(({ name }) => name).join(', ');
      const why = `the sampler reads ${names}, which some rows lack; name such columns in the claim too`;
      throw new BatchError('bad_request', why, { cause: error });
    });
  let max = sampler.needsAll === true ? Number.MAX_SAFE_INTEGER : defaultReady;
  for (let seen: number | undefined; ;) {
    const left = Math.max(0, until - link.clock.now());
    const call = { op: 'draw', partition, task, count: max, step, rank, seen, fetches: true } as const;
    const drawn = await link.wait(call, { timeout: left, signal, closed: options.closed });
    if ('claim' in drawn) return drawn.isUnfetched === true ? fetch(drawn) : drawn;
    const { version } = drawn;
    seen = undefined;
    if (drawn.isBehind === true) {
      const none = { partition, task, version, shares: [[]], ranks: 1, rank: 0, state: drawn.state, lease };
      const taken = await ask({ op: 'take', ...none });
      if (taken === 'changed') continue;
      return fetch(taken); // The other ranks must wait until this rank has caught up.
    }
    const rows = [...eachOf(drawn.rows)];
    const names = sampler.columns ?? [];
    const located =
      names.length === 0
        ? undefined
        : await readWhole(link, { op: 'locate', partition, rows: drawn.rows, columns: names }, { signal }, timeout);
    const cells = located === undefined || rows.length === 0 ? {} : await cellsOf({ partition, ...located });
    if (cells === undefined) continue;
    const hasMore = rows.length === max;
    const ready = { rows, columns: cells };
    const chooser = drawn.isOver && !hasMore ? chooseLast : chooseNext;
    let wanted = { count, ranks, state: drawn.state };
    let choice = rows.length === 0 ? undefined : chooser(sampler, ready, wanted);
    // After a reset, the sampler's state may exclude the rows that came back. Try again without the state.
    const isAnew = choice === undefined && drawn.isStateOld === true && rows.length > 0 && !hasMore;
    if (isAnew) choice = chooser(sampler, ready, (wanted = { ...wanted, state: undefined }));
    if (choice === undefined && hasMore) {
      max *= 4;
      continue;
    }
    if (choice === undefined) {
      const pass = { op: 'pass', partition, task, version, count: rows.length } as const;
      // While rows keep coming, no draw has to wait.
      if (!drawn.isOver && options.closed?.aborted === true) throw new BatchError('closed');
      if (!drawn.isOver && link.clock.now() >= until) throw new BatchError('timeout', `draw waited for ${timeout} ms`);
      if (!drawn.isOver) seen = drawn.seen;
      else if (rows.length === 0 || (await ask(pass)) !== 'changed') return 'over';
      continue;
    }
    // Ranks in step need their whole count.
    const last = new Set(step === undefined ? drawn.last : []);
    if (last.size > 0 && choice.shares.flat().some((at) => last.has(rowAt(rows, at))))
      choice = chooseFewest(sampler, ready, wanted) ?? choice;
    const shares = choice.shares.map((share) => runsOf(share.map((at) => rowAt(rows, at))));
    const taken = await ask({
      op: 'take',
      partition,
      task,
      version,
      shares,
      ranks,
      rank,
      step,
      state: copyOf(choice.state),
      lease,
      spares: true,
      hasOthers: options.hasOthers,
      ...(isAnew && { isAnew }),
      keepsOpenSteps: true,
      fetches: true,
      key: step === undefined ? link.newKey() : undefined,
    });
    if (taken !== 'changed') return taken;
  }
}

function rowAt(rows: readonly number[], at: number): number {
  const row = rows[at];
  if (row !== undefined) return row;
  throw new BatchError('bad_request', `the sampler has chosen place ${at} of ${rows.length} rows`);
}
