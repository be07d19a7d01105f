// Steps of tasks: claims, samplers, streams and stages.
import { deepStrictEqual as same, ok } from 'node:assert';
import { ClusterError, pause, type Timer } from '@muster/base';
import type { BatchPart } from '../../src/batch-stream.ts';
import type { TaskStatus } from '../../src/catalog/ops.ts';
import type { Claim } from '../../src/claim.ts';
import { BatchClient } from '../../src/client.ts';
import { BatchMeta } from '../../src/meta.ts';
import type { Sampler } from '../../src/samplers/sampler.ts';
import { balanced, groupsOf } from '../../src/samplers/samplers.ts';
import type { StageWork } from '../../src/stage.ts';
import * as model from './model.ts';
import { finish, put, putColumn, removePartition } from './producing.ts';
import { lease, type Held, type Scene, type Step, type World } from './world.ts';

const anyTask = (world: World): model.Task => world.pick('one', 'one', 'two', 'three');

/** The reasons that the product words by itself are `other`. */
export const plainAside = (rows: TaskStatus['setAside']): unknown[] =>
  rows.map((one) => ({ ...one, reason: one.reason === 'bad' ? 'bad' : 'other' })).sort((a, b) => a.row - b.row);

/** Whether a claim has rows, ends or waits when it should. `enough`: for a whole claim. `any`: for a last one. */
function compareKind({ table }: Scene, task: string, got: unknown, has: { enough: boolean; any: boolean }): void {
  const last = has.any ? 'rows' : 'over';
  const allowed = has.enough ? ['rows'] : model.isOver(table, task).map((isOver) => (isOver ? last : 'timeout'));
  const kind = typeof got === 'object' ? 'rows' : (got ?? 'over');
  if (!allowed.includes(kind as string)) same(kind, allowed.join(' or '));
}

async function hold(scene: Scene, claim: Claim, own: model.Lease, rank = 0): Promise<void> {
  const { world, site, partition, table } = scene;
  world.say('  claim', claim.id, [...claim]);
  same([...claim], own.given);
  site.held.push({ claim, lease: own, rank, partition, table, returned: new Set() });
  const columns = model.reads[own.task as model.Task];
  if (own.given.some((row) => !model.having(table, columns).includes(row))) return;
  same(await claim.get(), model.read(table, own.given, columns));
  for (const row of own.given) same(claim.attempt(row), model.attemptOf(table, own.task, row));
}

export const claim: Step = (scene) => {
  const { world, site, batches, partition, table } = scene;
  const [task, count, least] = [anyTask(world), 1 + world.below(5), world.pick(1, 1, 3)];
  const meanwhile = world.pick(undefined, undefined, world.pick(put, put, putColumn, finish, removePartition, reset));
  const isEnough = (): boolean => model.ready(table, task).length >= Math.min(count, least);
  return async () => {
    if (site.tables[partition] !== table) return;
    table.tasks.add(task);
    const waits = meanwhile !== undefined && !isEnough() && !model.isOver(table, task).includes(true);
    if (waits) world.isRough = false;
    world.say(waits ? 'claim, and wait' : 'claim', { task, count, least });
    const options = { task, partition, least, lease, timeout: waits ? 1_000 : 0 };
    const claiming = world.outcome(batches.claim(model.reads[task], count, options));
    if (waits) await pause(100, { clock: world.clock }).then(meanwhile(scene));
    const got = await claiming;
    if (site.tables[partition] !== table) return same(got, 'gone');
    compareKind(scene, task, got, { enough: isEnough(), any: model.ready(table, task).length > 0 });
    if (typeof got === 'object') await hold(scene, got, model.take(table, task, model.oldest(table, task, count)));
  };
};

const newest: Sampler = {
  choose: ({ rows }, { count }) => (rows.length < count ? undefined : { shares: [[...rows.keys()].slice(-count)] }),
};

export const sample: Step = (scene) => {
  const { world, batches, partition, table } = scene;
  const [task, size] = ['three', world.pick(1, 2, 3)];
  const count = size * world.pick(1, 2, 3);
  const groups = (rows: number[]): number[] => {
    const all = [...(model.read(table, rows, ['group'])['group'] ?? [])];
    return [0, 1, 2].map((group) => all.filter((each) => each === group).length);
  };
  return async () => {
    world.say(size === 1 ? 'claim the newest' : `claim groups of ${size}`, count);
    table.tasks.add(task);
    const sampler = size === 1 ? newest : groupsOf('group', size);
    const got = await world.outcome(batches.claim(['group'], count, { task, partition, lease, sampler, timeout: 0 }));
    const ready = model.ready(table, task);
    const whole = size === 1 ? ready.length : groups(ready).reduce((sum, rows) => sum + rows - (rows % size), 0);
    compareKind(scene, task, got, { enough: whole >= count, any: whole > 0 });
    if (got === undefined) table.left = ready;
    if (typeof got !== 'object') return;
    const rows = [...got];
    ok(rows.length > 0 && rows.every((row) => ready.includes(row)), 'the rows were ready');
    // A draw that would have a row with its last attempt is as small as it can be.
    const isLast = (row: number): boolean => model.isLast(table, task, row);
    if (rows.some(isLast)) same(rows.length, size);
    else if (whole >= count && !(ready.some(isLast) && rows.length === size)) same(rows.length, count);
    if (size === 1) same(rows, ready.slice(ready.slice(-count).some(isLast) ? -1 : -count));
    else
      ok(
        groups(rows).every((each) => each % size === 0),
        'the groups are whole',
      );
    await hold(scene, got, model.take(table, task, rows));
  };
};

export const ranks: Step = (scene) => {
  const { world, site, partition, table } = scene;
  const [task, count, isShared] = ['three', 1 + world.below(5), world.pick(true, false)];
  const step = `${isShared ? 'shared' : 'balanced'} ${world.below(4)}`;
  const sampler = isShared ? undefined : balanced({ by: 'group' });
  const ask = (rank: number): Promise<Claim | string | undefined> => {
    const options = { task, partition, lease, sampler, step, ranks: 2, rank, timeout: 0 };
    return world.outcome(world.pick(...site.clients).claim(['group'], count, options));
  };
  const one = async (rank: number): Promise<void> => {
    world.say('rank', rank, 'of two claims', { step, count });
    table.tasks.add(task);
    const [ready, known] = [model.ready(table, task), model.shareOf(table, step, rank)];
    const got = await ask(rank);
    if (model.isBehind(table, step, rank)) {
      same(typeof got === 'object' ? [...got] : got, []);
      return (got as Claim).ack();
    }
    compareKind(scene, task, got, { enough: known !== undefined || ready.length >= count, any: ready.length > 0 });
    if (typeof got !== 'object') return;
    if (known === undefined) {
      const all = ready.slice(0, count);
      const shares = [0, 1].map((at) => all.filter((row) => [...got].includes(row) === (at === rank)));
      ok(isShared || Math.abs(2 * got.count - all.length) <= 1, 'the shares have about the same size');
      const leases = isShared
        ? [model.take(table, task, all, { step, ranks: [0, 1] })]
        : shares.map((rows, at) => model.take(table, task, rows, { step, ranks: [at] }));
      table.steps.set(step, { leases, isGivenBack: false });
    }
    const own = model.shareOf(table, step, rank) as model.Lease;
    if (!isShared && own.absent.includes(rank)) {
      // The sampler decides on the order.
      same(new Set(got), new Set(own.given));
      own.given = [...got];
    }
    own.absent = own.absent.filter((other) => other !== rank);
    await hold(scene, got, own, rank);
  };
  // Ranks need not wait for each other: the first may have ended the step when the second begins.
  const [first, between] = [world.below(2), world.pick(undefined, settle, settle, claimPut, extend, reset)];
  const isAlone = world.below(5) === 0;
  return async () => {
    await one(first);
    await between?.(scene)();
    if (!isAlone) await one(1 - first);
  };
};

/** A step on one of the newer claims, whatever has become of it. */
const onClaim =
  (step: (world: World, held: Held, some: number[] | undefined) => () => Promise<void>): Step =>
  ({ world, site }) => {
    if (site.held.length === 0) return () => Promise.resolve();
    const held = world.pick(...site.held.slice(world.pick(-1, -3, -10)));
    return step(world, held, world.pick(undefined, world.some(held.lease.given)));
  };

export const claimPut: Step = onClaim((world, { claim, lease: own, table, returned }, some) => {
  const rows = some ?? own.given;
  const columns = { [world.pick('b', 'b', 'c')]: world.cells(rows.length) };
  return async () => {
    world.say('claim', claim.id, 'put', columns, some);
    const isLate =
      own.state === 'expired' || rows.some((row) => returned.has(row)) || model.isOutdated(table, own, rows);
    // The partition may be a new one of the same name, with types of its own.
    const codes = [...model.againstCells(table, rows, columns), ...model.codes({ expired: isLate })];
    if (codes.includes('gone')) codes.push('schema');
    if (
      await world.expect(
        rows.length === 0 ? [] : codes,
        claim.put(
          columns,
          some &&
            world.pick<Parameters<Claim['put']>[1]>(some, { rows: some }, world.metaOf(claim.meta.partition, some)),
        ),
      )
    )
      model.write(table, rows, columns);
  };
});

export const settle: Step = onClaim((world, { claim, lease: own, rank, table, returned }, given) => {
  const how = world.pick('ack', 'ack', 'nack', 'nack', 'release');
  const some = own.step?.startsWith('shared') === true ? undefined : given;
  return async () => {
    world.say('claim', claim.id, how, some, { rank });
    if (how !== 'ack') for (const row of some ?? own.given) returned.add(row);
    const rows = some && world.anyForm(claim.meta.partition, some);
    const call = how === 'nack' ? claim.nack('bad', rows) : claim[how](rows);
    if (!(await world.expect(model.codes({ expired: own.state === 'expired' }), call))) return;
    if (how === 'ack') own.ranks = own.ranks.filter((other) => other !== rank);
    if (how !== 'ack' || own.ranks.length === 0) model.end(table, own, how, some);
  };
});

/** Row numbers where a meta has its runs are refused, and change nothing. */
export const unclearRows: Step = ({ world, site, batches, partition, table }) => {
  const some = { partition, rows: [world.pick(0, ...table.rows.keys()), 1 + world.below(9)] };
  const held = site.held.at(-1)?.claim;
  const call = world.pick<() => Promise<unknown>>(
    () => batches.clear(some),
    () => batches.put({ c: world.cells(some.rows[1] ?? 0) }, { rows: some }),
    () => batches.reset('one', { rows: some }),
    ...(held ? [() => held.ack(some), () => held.nack('bad', some), () => held.release(some)] : []),
  );
  return async () => {
    world.say(String(call), some);
    await world.expect(['bad_request'], call());
  };
};

export const extend: Step = onClaim((world, { claim, lease: own, table }) => {
  const isInTime = world.pick(true, false);
  return async () => {
    world.say('claim', claim.id, isInTime ? 'is extended in time' : 'loses its lease');
    if (!(await world.expect(model.codes({ expired: own.state === 'expired' }), claim.extend(3_000)))) return;
    if (isInTime) await claim.extend(lease);
    else model.end(table, own, 'expire');
    await pause(4_000, { clock: world.clock });
  };
});

export const reset: Step = ({ world, batches, partition, table }) => {
  const [task, rows] = [anyTask(world), world.pick(undefined, world.some(table.rows.keys()))];
  return async () => {
    world.say('reset', task, rows);
    const codes = model.codes({ bad_request: !table.tasks.has(task) });
    const some =
      rows && world.pick<object>({ partition, rows: world.anyForm(partition, rows) }, world.metaOf(partition, rows));
    if (!(await world.expect(codes, batches.reset(task, some ?? { partition })))) return;
    model.endHalfDone(table, task, rows);
    model.reset(table, task, rows);
    model.forgetSteps(table, rows, task);
    table.resets.set(task, (table.resets.get(task) ?? 0) + 1);
  };
};

export const retry: Step = ({ world, batches, partition, table }) => {
  const task = anyTask(world);
  return async () => {
    world.say('peek, setAside and retry', task);
    const isKnown = table.tasks.has(task);
    same(BatchMeta.rows(await batches.peek(task, 3, partition)), isKnown ? model.ready(table, task).slice(0, 3) : []);
    const got = await world.expect(model.codes({ bad_request: !isKnown }), batches.setAside(task, partition));
    if (got === undefined) return;
    const aside = model.setAside(table, task);
    same(plainAside(got.value), aside);
    same(await batches.retry(task, partition), aside.length);
    const rows = aside.map(({ row }) => row);
    model.reset(table, task, rows);
    if (rows.length > 0) model.forgetSteps(table, rows, task);
  };
};

/** Runs a stage or a stream, and stops it when it must have done all that it can. */
async function untilIdle<T>(world: World, work: (stop: AbortController) => Promise<T>): Promise<T | string> {
  const stop = new AbortController();
  // Longer than the longest backoff.
  const look = (seen: number): Timer =>
    world.clock.after(12_000, () => (world.worked === seen ? stop.abort() : (timer = look(world.worked))));
  let timer = look(world.worked);
  return world.outcome(work(stop)).finally(() => timer.cancel());
}

function compareEnd({ table }: Scene, task: string, got: unknown): void {
  const allowed = model.isOver(table, task).map((isOver): unknown => (isOver ? 'ends' : 'cancelled'));
  const kind = typeof got === 'string' ? got : 'ends';
  if (!allowed.includes(kind)) same(kind, allowed.join(' or '));
}

const oldest: Sampler = { choose: ({ rows }, { count }) => ({ shares: [[...rows.keys()].slice(0, count)] }) };

export const stream: Step = (scene) => {
  const { world, batches, partition, table } = scene;
  const [task, leavesAt, aborts] = [anyTask(world), world.pick(-1, -1, 0, 1, 2), world.pick(true, false)];
  const options = { task, size: world.pick(1, 2, 3), claimed: world.pick(2, 5), prefetch: world.below(3) };
  const [columns, sampler] = [model.reads[task], world.pick(undefined, undefined, oldest)];
  return async () => {
    // A claim whose answer is lost while the loop is left returns only when its lease ends.
    if (leavesAt >= 0) world.isRough = false;
    world.say('stream', options, { leavesAt, aborts, sampler });
    table.tasks.add(task);
    const rowsOf = ({ meta, columns: cells }: BatchPart): number[] => {
      const rows = BatchMeta.rows(meta);
      ok(rows.length > 0 && rows.length <= options.size, 'a part has up to `size` rows');
      same(cells, model.read(table, rows, columns));
      return rows;
    };
    await untilIdle(world, async (stop) => {
      const parts = batches.stream(columns, { ...options, partition, sampler, signal: stop.signal });
      const seen: number[] = [];
      const loop = async (): Promise<'left' | undefined> => {
        let at = 0;
        for await (const part of parts) {
          world.worked += 1;
          const rows = rowsOf(part);
          same(rows, model.ready(table, task).slice(0, rows.length));
          if (at === leavesAt && aborts) stop.abort();
          for (const row of stop.signal.aborted ? [] : rows)
            if (at === leavesAt) model.fail(table, task, row, { suspects: rows.length });
            else model.done(table, task, row);
          if (at++ === leavesAt) return 'left';
          seen.push(...rows);
        }
        return undefined;
      };
      const got = await world.outcome(loop());
      if (got !== 'left') same(model.ready(table, task), []);
      if (got !== 'left') compareEnd(scene, task, got);
      const again: number[] = [];
      for await (const part of parts.replay()) again.push(...rowsOf(part));
      same(
        again,
        seen.filter((row) => table.rows.has(row)),
      );
    }).then((got) => same(got, undefined));
  };
};

/** A stage takes rows, and a drain kills its job. That must change nothing. */
async function drainStage({ world, site, partition }: Scene, task: model.Task): Promise<void> {
  const [{ clock, storage }, drained] = [world, new AbortController()];
  world.isRough = false;
  const catalog = { ...site.catalog.handle(), [Symbol.for('muster.drained')]: drained.signal };
  const doomed = await BatchClient.open({ catalog, storage, clock });
  await new Promise(
    (begun) => void doomed.stage(task, { reads: model.reads[task], partition }, () => new Promise(() => begun(true))),
  );
  drained.abort();
  await pause(2_000, { clock });
  void doomed.close();
}

export const stage: Step = (scene) => {
  const { world, site, partition, table } = scene;
  const [task, writes, base] = [anyTask(world), world.pick('a', 'b', 'b', 'c'), 1_000 * (1 + world.below(999))];
  const [bad, drops] = [world.some(world.some(table.rows.keys())), world.some(world.some(table.rows.keys()))];
  const options = { reads: model.reads[task], size: world.pick(1, 3, 32), concurrency: world.pick(1, 3), partition };
  const made = (rows: readonly number[]): Record<string, model.Cells> => ({
    [writes]: Float64Array.from(rows, (row) => base + row),
  });
  const clients = site.clients.slice(world.pick(-1, -2));
  return async () => {
    const ready = model.ready(table, task);
    const hasAllAttempts =
      (table.options.attempts ?? 5) === 5 && ready.every((row) => model.attemptOf(table, task, row) === 1);
    const fault = world.pick('none', 'drain', 'deployment', hasAllAttempts ? 'outage' : 'none');
    let backAt: number | undefined;
    world.say('stage', task, options, { fault, writes, bad, drops, clients: clients.length });
    table.tasks.add(task);
    if (fault === 'drain' && ready.length > 0) await drainStage(scene, task);
    const work: StageWork = async (cells, { rows, drop }) => {
      world.worked += 1;
      wrong.push(() => same(cells, model.read(before, rows, options.reads)));
      await pause(world.below(30), { clock: world.clock });
      const isAway = world.clock.now() < (backAt ??= world.clock.now() + 3_000);
      if (isAway && fault === 'outage') throw new Error('refused');
      if (isAway && fault === 'deployment')
        throw new ClusterError(world.pick('maintenance', 'unknown_job'), 'Not now.', { detail: 'deployment' });
      if (rows.some((row) => bad.includes(row))) throw new Error('bad');
      for (const [at, row] of rows.entries()) if (drops.includes(row)) drop(at);
      return made(rows);
    };
    // What `work` throws is only a bad row, so it is compared afterwards.
    const wrong: (() => void)[] = [];
    const before = structuredClone(table);
    const counts = { done: 0, dropped: 0, failed: 0 };
    for (let [row] = model.ready(table, task); row !== undefined; [row] = model.ready(table, task))
      if (bad.includes(row) || (!drops.includes(row) && !model.fits(table, made([row])))) {
        model.fail(table, task, row, { reason: bad.includes(row) ? 'bad' : 'other' });
        counts.failed += 1;
      } else if (drops.includes(row)) {
        table.rows.delete(row);
        counts.dropped += 1;
      } else {
        model.write(table, [row], made([row]));
        model.done(table, task, row);
        counts.done += 1;
      }
    const all = await Promise.all(
      clients.map((one) =>
        untilIdle(world, ({ signal }) => one.stage(task, { ...options, signal, onError() {} }, work)),
      ),
    );
    for (const compare of wrong) compare();
    for (const got of all) compareEnd(scene, task, got);
    const ended = all.filter((got) => typeof got === 'object');
    for (const name of ended.length === all.length ? (['done', 'dropped', 'failed'] as const) : [])
      if (name !== 'failed' || fault !== 'outage')
        same([name, ended.reduce((sum, got) => sum + got[name], 0)], [name, counts[name]]);
  };
};
