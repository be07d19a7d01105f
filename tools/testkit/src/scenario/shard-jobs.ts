// The scripted jobs for the simulation's scenario `sharded`, and the hash ring that they cover.
import type { Script, ScriptCall, Step } from '../scripted/script.ts';

/** The hashes of a simulated ring that requests cover: the first of each sixteenth. */
export const sixteenths = 16;
export const sixteenth: number = 2 ** 32 / sixteenths;

/** A row of a shard: the reference of its job, its number in the job, and its hash. */
type PlaceRow = readonly [ref: string, n: number, place: number];

/** The arguments of the jobs, which identify their request in the history. */
export function argsOf(request: unknown): string {
  return `${String(request)}.`;
}

/** The value of a job whose replicas may differ: a quarter of them returns another value. */
export function answerOf(ref: string): string {
  return ref.charCodeAt(ref.length - 1) % 4 === 0 ? 'no' : 'yes';
}

/** Yields a row for each hash in its range, after the last one that the caller has. */
function places({ ref, shard, args }: ScriptCall): Step[] {
  const { range, after } = shard as { range: readonly [number, number]; after?: PlaceRow };
  const first = after === undefined ? 0 : after[2] + 1;
  const all = Array.from({ length: sixteenths - first }, (_, i) => first + i);
  const own = all.filter((place) => place * sixteenth >= range[0] && place * sixteenth <= range[1]);
  return own.flatMap((place, n): Step[] => [
    { do: 'wait', ms: Number(args) },
    { do: 'rows', rows: [[ref, n, place] satisfies PlaceRow] },
  ]);
}

const answers = ({ ref }: ScriptCall, ms: number): Step[] => [
  { do: 'wait', ms },
  { do: 'end', value: ref },
];

/** Simulated jobs for overlapping shards, and jobs that several replicas run. */
export const shardJobs: Readonly<Record<string, Script>> = {
  places: { stream: true, steps: places },
  placesOn: { stream: true, resumable: true, ranged: true, steps: places },
  opinion: { steps: (call) => answers(call, 5) },
  unhurried: { steps: (call) => answers(call, 40) },
  // Runs long enough to continue after its coordinator has lost contact.
  alone: { steps: (call) => answers(call, 9_000) },
};
