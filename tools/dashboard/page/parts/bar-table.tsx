import type { JSX } from 'preact';
import { barKind, outcome } from '../../src/wire/events.ts';
import { capacity } from '../canvas/task-bars.ts';
import { time } from '../format.ts';
import { endOf, newestBar, tasks } from '../state/server.ts';
import { Table } from './table.tsx';

const maxRows = 100;
const states = ['runs', 'done', 'failed', 'stopped'];

/** Lists the newest jobs of the task stream in a table, as an alternative to the canvas. */
export function BarTable(): JSX.Element {
  void newestBar.value;
  const places: number[] = [];
  for (let at = tasks.count - 1; at >= tasks.oldest && places.length < maxRows; at -= 1)
    if (tasks.kind[at % capacity] === barKind.job) places.push(at % capacity);
  const rowOf = (place: number): ReturnType<typeof tasks.rows.get> => tasks.rows.get(tasks.row[place] ?? 0);
  const howOf = (place: number): number => tasks.outcome[place] ?? 0;
  return (
    <>
      <Table
        rows={places}
        keyOf={(place) => String(tasks.id[place])}
        columns={[
          { name: 'Job', cell: (place) => tasks.jobs.get(tasks.job[place] ?? 0) },
          { name: 'Node', cell: (place) => rowOf(place)?.node },
          { name: 'Executor', cell: (place) => rowOf(place)?.executor },
          {
            name: 'State',
            cell: (place) => (
              <span class={howOf(place) === outcome.failed ? 'bad' : ''}>
                {endOf(place).isLost ? 'not known' : states[howOf(place)]}
              </span>
            ),
          },
          {
            name: 'Time',
            isNumber: true,
            cell: (place) => time(Math.max(0, endOf(place).end - (tasks.start[place] ?? 0))),
          },
        ]}
      />
      {places.length === maxRows && <p class="hint more">Only the newest {maxRows} jobs are listed.</p>}
    </>
  );
}
