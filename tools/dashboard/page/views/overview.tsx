import type { JSX } from 'preact';
import { LatestFailures } from '../parts/latest-failures.tsx';
import { NodeMap } from '../parts/node-map.tsx';
import { Numbers } from '../parts/numbers.tsx';
import { TaskStream } from '../parts/task-stream.tsx';
import { Verdict } from '../parts/verdict.tsx';
import { look } from '../state/server.ts';

/** The start view: the health and activity of the whole cluster. */
export function Overview(): JSX.Element {
  const failed = look.value?.totals.allFailed ?? 0;
  return (
    <>
      <Verdict />
      <Numbers />
      {failed > 0 && <LatestFailures total={failed} />}
      <NodeMap />
      <TaskStream height="compact" />
    </>
  );
}
