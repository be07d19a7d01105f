// @ts-check
// The pool of a node alone, as an agent uses it: what a dispatch costs without a link and a coordinator.
import { systemClock, ValueCodec } from '@muster/rexi';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { median, repeat } from '../harness/figures.mjs';
import { startPool } from '@muster/worker/pool';
import { openInline } from '@muster/worker/inline';

/** @typedef {import('../../../lib/worker/contract/executor.js').Executor} Executor */
/** @typedef {'inline' | 'shared' | 'exclusive'} Isolation */

const codec = new ValueCodec();
const none = new Uint8Array();
const nothing = () => undefined;

/** @param {{ dir: string, executors: number, spares: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function pool({ dir, executors, spares }) {
  const around = {
    jobs: fileURLToPath(new URL('../jobs/executors.mjs', import.meta.url)),
    node: 'bench',
    dataDir: dir,
  };
  const processes = await startPool({
    program: new URL('../../../lib/worker/executor/main.js', import.meta.url).href,
    ...around,
    limits: { executors, shared: executors },
    spares,
    execArgv: process.execArgv,
  });
  const pool = await openInline(processes, {
    ...around,
    clock: systemClock,
    held: nothing,
    ignored: nothing,
    warn: console.error,
  });
  let tasks = 0;

  /** @param {Executor} executor @param {string} job @param {unknown} args @returns {Promise<unknown>} */
  function run(executor, job, args) {
    return new Promise((resolve, reject) => {
      tasks += 1;
      executor.run(
        { id: tasks, job, ref: `89abcdef01234567-${tasks.toString(16)}`, args: codec.pack(args), shard: none },
        {
          taken: nothing,
          rows: nothing,
          parked: nothing,
          rowKeys: nothing,
          printed: nothing,
          stopped: nothing,
          notice: nothing,
          request: nothing,
          last: nothing,
          reply: (_task, value) => resolve(codec.unpack(value)),
          failed: (_task, { message }) => reject(new Error(message)),
          exited: (cause) => reject(new Error(cause)),
        },
      );
    });
  }

  /** @param {Isolation} isolation @param {unknown} args */
  async function dispatch(isolation, args) {
    const executor = await pool.acquire({
      kind: isolation === 'exclusive' ? 'function' : 'shared',
      incarnation: 'bench',
    });
    try {
      return await run(executor, isolation, args);
    } finally {
      pool.release(executor);
    }
  }

  return {
    verbs: {
      /** @param {{ job: Isolation, ms: number, inFlight: number, args: unknown }} order */
      measure: ({ job, ms, inFlight, args }) => repeat(ms, inFlight, () => dispatch(job, args)),

      /**
       * A job that computes is killed: milliseconds until it is dead, and until the next one has its value.
       * @param {{ settle: number, busy: number }} order
       */
      async kill({ settle, busy }) {
        await sleep(settle);
        const executor = await pool.acquire({ kind: 'function', incarnation: 'bench' });
        const lost = run(executor, 'spin', undefined).catch(nothing);
        await sleep(busy);
        const began = performance.now();
        const dead = executor.kill('it is asked to').then(() => performance.now() - began);
        await dispatch('exclusive', 1);
        const next = performance.now() - began;
        await lost;
        pool.release(executor);
        return { dead: await dead, next };
      },

      /**
       * Milliseconds that a job takes beside one that computes, when that is killed just before or when it is not.
       * @param {{ settle: number, busy: number, times: number, kills: boolean }} order
       */
      async beside({ settle, busy, times, kills }) {
        const took = [];
        for (let time = 0; time < times; time += 1) {
          await sleep(settle);
          const executor = await pool.acquire({ kind: 'function', incarnation: 'bench' });
          const lost = run(executor, 'spin', undefined).catch(nothing);
          await sleep(busy);
          const began = performance.now();
          if (kills) void executor.kill('it is asked to');
          await dispatch('exclusive', 1);
          took.push(performance.now() - began);
          await executor.kill('its time is over');
          await lost;
          pool.release(executor);
        }
        return { p50: median(took), max: Math.max(...took) };
      },
    },
    close: () => pool.close(),
  };
}
