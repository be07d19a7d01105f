// The default jobs module of simulated nodes: scripted jobs that return, stream, hang, throw or crash.
import type { Script, ScriptCall, Step } from '../scripted/script.ts';
import { actorJobs } from './actor-jobs.ts';
import { crowdedJobs } from './crowded.ts';
import { durableJobs } from './durable.ts';
import { nestedJobs } from './nested-jobs.ts';
import { objectJobs } from './object-jobs.ts';
import { shardJobs } from './shard-jobs.ts';
import type { SimRow } from './sim-row.ts';

interface StreamArgs {
  /** Total number of rows, rows per batch, and time between batches in ms. */
  readonly count: number;
  readonly batch: number;
  readonly gap: number;
  /** Additional size of the rows in bytes, repeated in this order. Default: none. */
  readonly sizes?: readonly number[];
}

function rowsOf({ ref, args }: ScriptCall): Step[] {
  const { count, batch, gap, sizes } = args as StreamArgs;
  const rowAt = (n: number): SimRow =>
    sizes === undefined ? [ref, n] : [ref, n, undefined, Buffer.alloc(sizes[n % sizes.length] ?? 0)];
  const steps: Step[] = [];
  for (let at = 0; at < count; at += batch) {
    if (gap > 0) steps.push({ do: 'wait', ms: gap });
    const rows = Array.from({ length: Math.min(batch, count - at) }, (_, i) => rowAt(at + i));
    steps.push({ do: 'rows', rows, batch });
  }
  return steps;
}

function waits({ args }: ScriptCall): Step[] {
  return [{ do: 'wait', ms: Number(args) }];
}

/**
 * The jobs of a simulated node, good and bad ones. Streams yield `[reference, number]`, and functions return their reference. Some are
 * idempotent, so that faults meet both jobs that are repeated and jobs that are not.
 */
export const simJobs: Readonly<Record<string, Script>> = {
  answer: { steps: ({ ref }) => [{ do: 'end', value: ref }] },
  /** Only sometimes in the jobs module, see the fault `reload`. */
  seasonal: { steps: ({ ref }) => [{ do: 'end', value: ref }] },
  work: { idempotent: true, steps: (call) => [...waits(call), { do: 'end', value: call.ref }] },
  narrow: { lane: 'narrow', steps: (call) => [...waits(call), { do: 'end', value: call.ref }] },
  hang: { steps: [{ do: 'hang' }] },
  deaf: { steps: [{ do: 'hang' }], stops: Infinity },
  slowToStop: { steps: [{ do: 'hang' }], stops: 200 },
  throws: { steps: (call) => [...waits(call), { do: 'fail', message: 'it throws' }] },
  /** Ends its process. Its lane only has jobs that tolerate this. */
  dies: { idempotent: true, lane: 'brittle', steps: (call) => [...waits(call), { do: 'die' }] },
  brittle: { lane: 'brittle', steps: (call) => [...waits(call), { do: 'end', value: call.ref }] },
  rows: { stream: true, idempotent: true, steps: rowsOf },
  rowsAlone: { stream: true, isolation: 'exclusive', lane: 'wide', steps: rowsOf },
  narrowRows: { stream: true, lane: 'narrow', steps: rowsOf },
  /** Work that it has started fails later, while other streams run. */
  rowsThenThrow: {
    stream: true,
    steps: (call) => [...rowsOf(call), { do: 'leave', ms: 50 }, { do: 'fail', message: 'it throws at the end' }],
  },
  /** Only waits, but longer than the grace period of a kill. */
  endless: { stream: true, steps: (call) => [...rowsOf(call), { do: 'hang' }], stops: 400 },
  ...objectJobs,
  ...actorJobs,
  ...durableJobs,
  ...shardJobs,
  ...nestedJobs,
  ...crowdedJobs,
  slowStart: { stream: true, takes: 400, steps: rowsOf },
};
