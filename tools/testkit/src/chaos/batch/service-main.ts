// A service of the pipeline workload: it produces, consumes or reads rows, and records the results. It ends with its lab.
import { BatchClient, BatchError, nodeUnits, type BatchErrorCode, type BatchMeta, type Claim } from '@muster/pipeline';
import { connect } from 'muster';
import { once } from 'node:events';
import { openSync, writeSync } from 'node:fs';
import { Random } from '../../simulation/random.ts';
import { setTimeout as pause } from 'node:timers/promises';
import type { Note } from './notes.ts';
import type { ServiceCommand } from './service.ts';

type Unstamped<Each> = Each extends Note ? Omit<Each, 'at'> : never;

process.on('disconnect', () => process.exit(0));
const state = { isStopped: false };
// Listens before the order is awaited, since the order and the stop may arrive in one read.
process.on('message', (message) => (state.isStopped ||= message === 'stop'));
const [order] = (await once(process, 'message')) as [ServiceCommand];
const random = new Random(order.seed);
const file = openSync(order.notes, 'a');

/** Writes synchronously, so that the note survives if this process is killed in the next moment. */
const note = (what: Unstamped<Note>): void => void writeSync(file, `${JSON.stringify({ ...what, at: Date.now() })}\n`);

/** Errors that faults may cause. */
const passing: ReadonlySet<BatchErrorCode> = new Set(['storage', 'timeout', 'unavailable', 'expired', 'gone']);

function noteIfUnexpected(error: unknown): void {
  if (!(error instanceof BatchError && passing.has(error.code)))
    note({ do: 'wrong', what: `Unexpected error: ${error instanceof Error ? error.stack : String(error)}` });
}

async function produce(batches: BatchClient): Promise<void> {
  for (let next = order.from; !state.isStopped; await pause(random.between(0, 40))) {
    const ids = Array.from({ length: 1 + random.int(6) }, () => next++);
    const token = random.chance(0.5) ? `${ids[0]}` : undefined;
    const columns = { id: Float64Array.from(ids), text: ids.map(textOf) };
    note({ do: 'put', ids });
    // Only a put with a token can be repeated.
    for (let left = token === undefined ? 1 : 3; left > 0; left -= 1)
      try {
        await batches.put(columns, { token, timeout: 10_000 });
        note({ do: 'kept', ids });
        break;
      } catch (error) {
        noteIfUnexpected(error);
      }
  }
}

const textOf = (id: number): string => `row ${id}`;

/** Claims rows until this process is killed. */
async function consume(
  batches: BatchClient,
  columns: readonly string[],
  work: (claim: Claim) => Promise<void>,
): Promise<void> {
  const { role: task, lease } = order;
  while (!state.isStopped)
    try {
      const asked = Date.now();
      const claim = await batches.claim(columns, 1 + random.int(8), { task, lease });
      if (claim === undefined) return;
      note({ do: 'claimed', asked, task, claim: claim.id, rows: [...claim] });
      await work(claim);
    } catch (error) {
      noteIfUnexpected(error);
    }
}

/** The first stage adds a column. Sometimes it takes longer than its lease. */
async function double(claim: Claim): Promise<void> {
  const { id, text } = (await claim.get()) as { id: Float64Array; text: string[] };
  id.forEach((each, at) => {
    if (text[at] !== textOf(each)) note({ do: 'wrong', what: `Row ${each} has the text ${JSON.stringify(text[at])}.` });
  });
  await pause(random.chance(0.05) ? 1.5 * order.lease : random.between(0, 20));
  await claim.put({ double: id.map((each) => 2 * each) });
  await claim.ack();
  note({ do: 'done', claim: claim.id });
}

/** The second stage checks it, and removes some of the rows. */
async function check(batches: BatchClient, claim: Claim): Promise<void> {
  const ids = await idsOf(batches, claim.meta);
  await claim.ack();
  note({ do: 'done', claim: claim.id });
  if (random.chance(0.7)) return;
  note({ do: 'remove', ids });
  await batches.clear(claim.meta);
}

async function idsOf(batches: BatchClient, meta: BatchMeta): Promise<number[]> {
  const { id, double: twice } = (await batches.get(meta)) as { id: Float64Array; double: Float64Array };
  id.forEach((each, at) => {
    if (twice[at] !== 2 * each) note({ do: 'wrong', what: `Row ${each} has ${twice[at]} as its double.` });
  });
  return [...id];
}

/** Repeats a call that faults may disturb. */
async function withRetry<T>(work: () => Promise<T>): Promise<T> {
  for (;;)
    try {
      return await work();
    } catch (error) {
      noteIfUnexpected(error);
      await pause(200);
    }
}

/** Reads all rows when both tasks have seen them. */
async function read(batches: BatchClient): Promise<void> {
  for (; ; await pause(100)) {
    const { main } = (await withRetry(() => batches.status())).partitions;
    const [first, second] = [main?.tasks['double']?.done, main?.tasks['check']?.done];
    if (main !== undefined && first === main.rows && second === main.rows) break;
    process.stderr.write(`${JSON.stringify({ rows: main?.rows, tasks: main?.tasks })}\n`);
  }
  note({ do: 'read', ids: await withRetry(async () => idsOf(batches, await batches.list(['id', 'double']))) });
}

const cluster = await connect(order.cluster);
const batches = await withRetry(() =>
  BatchClient.open({
    catalog: cluster.actor('catalog', 'chaos'),
    storage: nodeUnits({ cluster }, order.nodes, { copies: 2 }),
  }),
);
const roles: Readonly<Record<ServiceCommand['role'], () => Promise<unknown>>> = {
  produce: () => produce(batches),
  double: () => consume(batches, ['id', 'text'], double),
  check: () => consume(batches, ['id', 'double'], (claim) => check(batches, claim)),
  settle: () => withRetry(() => batches.settle()),
  read: () => read(batches),
};
await roles[order.role]();
await batches.close();
await cluster.close();
process.exit(0);
