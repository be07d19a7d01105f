import type { JSX } from 'preact';
import { NodeMap } from '../parts/node-map.tsx';
import { Numbers } from '../parts/numbers.tsx';
import { TaskStream } from '../parts/task-stream.tsx';
import { Verdict } from '../parts/verdict.tsx';

/** The start view: the health and activity of the whole cluster. */
export function Overview(): JSX.Element {
  return (
    <>
      <Verdict />
      <Numbers />
      <NodeMap />
      <TaskStream height="compact" />
    </>
  );
}
