import type { JSX } from 'preact';
import type { Listed, PartitionInfo, StageInfo } from '../../src/wire/answers.ts';
import { bytes, count, many, time } from '../format.ts';
import { Alone } from '../parts/alone.tsx';
import { Frame } from '../parts/frame.tsx';
import { Rest } from '../parts/listing.tsx';
import { Table } from '../parts/table.tsx';
import { useAnswer } from '../state/use-answer.ts';

/** The view of pipelines: how many rows each stage has done, and how many wait for it. */
export function Pipelines(): JSX.Element {
  const asked = useAnswer<Listed<PartitionInfo>>('pipelines', {}, 2_000);
  const { value } = asked;
  return (
    <Frame
      title="Pipelines"
      hint="How many rows each stage has done, and how many wait for it."
      panel="pipelines"
      asked={asked}
    >
      <Alone what="pipelines" />
      {value?.list.length === 0 && value.missing.length === 0 && (
        <p class="empty">No catalog of a pipeline is in memory.</p>
      )}
      {value?.list.map((partition) => (
        <Partition key={`${partition.catalog}/${partition.partition}`} {...partition} />
      ))}
      <Rest of={value} />
    </Frame>
  );
}

function Partition(look: PartitionInfo): JSX.Element {
  const { catalog, partition, rows, writing, bytes: size, isFinished, left, stages } = look;
  const facts = [
    many(rows, 'row'),
    bytes(size),
    writing > 0 ? `${count(writing)} being written` : '',
    isFinished ? 'no more rows will come' : '',
    left > 0 ? `${count(left)} done and not removed` : '',
  ];
  return (
    <section>
      <h2>
        {catalog} / {partition}
      </h2>
      <p class="hint">{facts.filter(Boolean).join(', ')}</p>
      <Table
        rows={stages}
        keyOf={({ task }) => task}
        columns={[
          { name: 'Stage', cell: ({ task }) => <strong>{task}</strong> },
          { name: 'Progress', cell: (stage) => <Progress {...stage} /> },
          { name: 'Waiting', isNumber: true, cell: ({ ready }) => count(ready) },
          { name: 'In work', isNumber: true, cell: ({ claimed }) => count(claimed) },
          { name: 'Done', isNumber: true, cell: ({ done }) => count(done) },
          { name: 'Oldest waits', isNumber: true, cell: ({ lag, ready }) => (ready === 0 ? '' : time(lag)) },
          {
            name: 'Given up',
            cell: ({ aside, reason }) =>
              aside > 0 && (
                <span class="bad">
                  {count(aside)}
                  {reason !== undefined && `, the last: ${reason}`}
                </span>
              ),
          },
        ]}
      />
    </section>
  );
}

function Progress({ ready, claimed, done }: StageInfo): JSX.Element {
  return <span class="meter" style={{ '--load': done / Math.max(1, ready + claimed + done) }} />;
}
