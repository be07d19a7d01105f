import { constants, newIdentity, type Transport } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { objectOverhead, parseObjectKey, Store, type ByteStore } from '@muster/store';
import { describe, expect, it } from 'vitest';
import type { Job } from '../node/jobs/job.ts';
import { Objects } from '../node/objects.ts';
import type { Session } from '../node/sessions.ts';
import type { JobContext } from '../job/context.ts';
import { loadJobs } from '../job/load.ts';
import { agentConnector, type Asker } from './agent-connector.ts';
import { jobOver, packRefusal } from '../wire/refusal.ts';
import { Runtime } from './runtime.ts';
import { TickScheduler } from './tick-scheduler.ts';

const budget = 2 ** 20;
const session = { incarnation: '0'.repeat(16), number: 1 };
const size = 100;
const cost = size + objectOverhead;
const some = new Uint8Array(size).fill(7);

/** The objects of a node and the stores of its jobs. Answers are delayed until `answers` is resolved. */
class Node {
  readonly objects: Objects;
  answers: Promise<void> = Promise.resolve();

  constructor() {
    const entropy = seededEntropy('objects');
    const identity = newIdentity('worker', 'here', entropy);
    const around = { clock: virtualClock(), entropy, constants: constants(), transport: {} as Transport, identity };
    const secret = Buffer.from('a secret of some length');
    this.objects = new Objects({ ...around, address: 'memory:here', secret, budget });
  }

  job(id: number): { readonly store: ByteStore; readonly asker: Asker } {
    const asker = { room: 0 };
    const job = { task: { id }, session } as unknown as Job;
    const store = agentConnector(
      async (operation, payload) => {
        const answer = this.objects.operate(job, operation, payload);
        answer.catch(() => undefined);
        await this.answers;
        return answer;
      },
      () => asker,
    );
    return { store, asker };
  }

  /** From now on, answers are delayed until the returned function is called. */
  silence(): () => void {
    let over = (): void => undefined;
    this.answers = new Promise((resolve) => (over = resolve));
    return over;
  }
}

describe("a job's store", () => {
  it('waits for its agent once, but not for objects within the budget', async () => {
    const node = new Node();
    const { store, asker } = node.job(1);
    await store.put(some);
    const { room } = asker;
    const goOn = node.silence();
    const key = await store.put(some);
    expect(asker.room).toBe(room - cost);
    // Later readers find it by its key, which contains its size.
    const { id, size: said, incarnation } = parseObjectKey(key);
    expect(said).toBe(size);
    expect(node.objects.table.read({ id, incarnation })).toEqual({ is: 'here', bytes: some });
    goOn();
    await expect.poll(() => asker.room).toBeGreaterThan(room - cost);
  });

  it('waits again when the budget is used up, and reports a full node', async () => {
    const node = new Node();
    const { store, asker } = node.job(1);
    await store.put(some);
    const goOn = node.silence();
    for (let left = Math.floor(asker.room / cost); left > 0; left -= 1) await store.put(some);
    let isKept = false;
    const next = store.put(some).then(() => (isKept = true));
    await new Promise(setImmediate);
    expect(isKept).toBe(false);
    goOn();
    await next;
    await expect(store.put(new Uint8Array(budget))).rejects.toMatchObject({ code: 'full' });
  });

  it('stores objects within its budget, even if others have used the remaining memory', async () => {
    const node = new Node();
    const [mine, theirs] = [node.job(1), node.job(2)];
    await mine.store.put(some);
    const filling = async (): Promise<void> => {
      for (let n = 0; n < budget / size; n += 1) await theirs.store.put(some);
    };
    await expect(filling()).rejects.toMatchObject({ code: 'full' });
    const key = await mine.store.put(some);
    expect(await mine.store.exists(key)).toBe(true);
  });

  it('passes on all objects that a value refers to, at any depth', async () => {
    const node = new Node();
    const { store: connector } = node.job(1);
    const store = new Store({ name: 'here', connector });
    const inner = await store.put('inner');
    const outer = await store.put({ rows: [new Map([['part', inner]])] });
    const report = await store.put({ outer, text: 'x'.repeat(1_000) });
    const left = await store.put({ inner: await store.put('left') });
    node.objects.adopt(session as Session, [report.key]);
    node.objects.endJob(1);
    const isThere = ({ key }: { readonly key: string }): boolean =>
      node.objects.table.read(parseObjectKey(key)).is === 'here';
    expect([inner, outer, report, left].map(isThere)).toEqual([true, true, true, false]);
    expect(node.objects.table.stats().objects).toBe(3);
  });

  it('asks again while the job is ending, and learns that nothing more is stored', async () => {
    const node = new Node();
    const clock = virtualClock();
    const job = { task: { id: 1 }, session } as unknown as Job;
    const heard: unknown[] = [];
    const keeps = async (_args: unknown, { store, signal }: JobContext): Promise<void> => {
      await store.put('first');
      await store.put('second');
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      await store.put('third').catch(({ code }: { code: string }) => heard.push(code));
    };
    const runtime: Runtime = new Runtime({
      node: 'here',
      dataDir: '/nowhere',
      clock,
      tick: new TickScheduler(clock),
      jobs: loadJobs({ keeps }),
      quiet: { check: () => undefined },
      async send(word) {
        if (word.type !== 'request') return;
        heard.push(word.operation);
        const { request } = word;
        // Like the agent's answer for a job that is ending.
        if (heard.length > 2) return runtime.handle({ type: 'answer', request, ok: false, payload: jobOver });
        const payload = await node.objects.operate(job, word.operation, word.payload);
        runtime.handle({ type: 'answer', request, ok: true, payload });
      },
      congested: () => false,
    });
    const nothing = new Uint8Array(0);
    const run = { type: 'run', alone: true, timeLeft: -1, ref: 'r', shard: nothing, args: nothing } as const;
    runtime.handle({ ...run, task: 1, job: 'keeps' });
    await clock.settle();
    runtime.handle({ type: 'abort', task: 1, reason: 'enough' });
    await clock.settle();
    expect(heard).toEqual(['put', 'keep', 'put', 'closed']);
  });

  it('reports that the node is full instead of an error of the job, if a value should stay there', async () => {
    const node = new Node();
    const clock = virtualClock();
    const job = { task: { id: 1 }, session } as unknown as Job;
    const ends: unknown[] = [];
    const runtime: Runtime = new Runtime({
      node: 'here',
      dataDir: '/nowhere',
      clock,
      tick: new TickScheduler(clock),
      jobs: loadJobs({ large: async () => new Uint8Array(budget) }),
      quiet: { check: () => undefined },
      async send(word) {
        if (word.type === 'failed') ends.push([word.code, word.detail]);
        if (word.type !== 'request') return;
        const { request } = word;
        const refused = await node.objects.operate(job, word.operation, word.payload).catch(packRefusal);
        runtime.handle({ type: 'answer', request, ok: false, payload: refused });
      },
      congested: () => false,
    });
    const nothing = new Uint8Array(0);
    const run = { type: 'run', alone: true, timeLeft: -1, ref: 'r', shard: nothing, args: nothing } as const;
    runtime.handle({ ...run, task: 1, job: 'large', inlineUpTo: 0 });
    await clock.settle();
    expect(ends).toEqual([['overloaded', 'objects']]);
  });
});
