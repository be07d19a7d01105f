// The scripted parent jobs for the simulation's scenario `nested`.
import type { Script, ScriptCall, Step } from '../scripted/script.ts';
import { asksFor } from '../scripted/child-steps.ts';

/** The number of further levels of parents, and the job that the last one requests. The names are short, because the history truncates them. */
export type Family = readonly [levels: number, args: number, child: string];

/** The step that requests the child. Its trace connects the child with its parent in the history. */
const child = ({ ref, args }: ScriptCall, next?: () => readonly Step[]): Step => {
  const [levels, last, job] = args as Family;
  const trace = { correlationId: ref };
  const order =
    levels > 0
      ? { job: 'parent', args: [levels - 1, last, job], options: { trace } }
      : { job, args: last, options: { trace } };
  return asksFor(order, next && ((answer) => (answer.is === 'value' ? next() : [{ do: 'fail', message: 'no value' }])));
};

const ends = ({ ref }: ScriptCall): Step => ({ do: 'end', value: ref });

/** Jobs that request other jobs, and end in different ways. */
export const nestedJobs: Readonly<Record<string, Script>> = {
  /** Waits for its child. */
  parent: { steps: (call) => [child(call, () => [ends(call)])] },
  /** Ends before its child. */
  careless: { steps: (call) => [child(call), { do: 'wait', ms: 50 }, ends(call)] },
  /** Its process dies. */
  doomed: { lane: 'brittle', steps: (call) => [child(call), { do: 'wait', ms: 50 }, { do: 'die' }] },
};
