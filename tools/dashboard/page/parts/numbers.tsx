// Shows the cluster's totals on the overview, each with a line chart of its last hour.

import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import type { History } from '../../src/wire/answers.ts';
import { brief, count, time } from '../format.ts';
import { look, serverNow } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';
import { InGrafana } from './in-grafana.tsx';

type Column = Exclude<keyof History, 'now' | 'at'>;

const cards: readonly (readonly [name: string, column: Column])[] = [
  ['Jobs running', 'running'],
  ['Jobs waiting', 'waiting'],
  ['Done in a minute', 'done'],
  ['Failed in a minute', 'failed'],
  ['Executors busy', 'busy'],
];

/** The sums of the cluster, each with its last hour. */
export function Numbers(): JSX.Element {
  const { value: history } = useAnswer<History>('history', {}, 5_000);
  const totals = look.value?.totals;
  return (
    <section class="numbers" aria-label="The whole cluster">
      {cards.map(([name, column]) => (
        <figure key={name} class="card">
          <figcaption>
            {name} <InGrafana panel={column} isShort />
          </figcaption>
          <p class={column === 'failed' && (totals?.failed ?? 0) > 0 ? 'bad' : ''}>
            {totals === undefined ? '–' : brief(totals[column])}{' '}
            {column === 'busy' && totals !== undefined && <small>of {count(totals.most)}</small>}
          </p>
          {history !== undefined && (
            <Chart name={name} at={history.at} values={history[column]} isBad={column === 'failed'} />
          )}
        </figure>
      ))}
    </section>
  );
}

/** The greatest time between two points of one line, in ms. In longer gaps, no page was open. */
const gapMs = 30_000;
const [width, height, hour] = [240, 44, 3_600_000];

interface ChartProps {
  readonly name: string;
  readonly at: readonly number[];
  readonly values: readonly number[];
  readonly isBad: boolean;
}

/** The last hour as a line. It begins with what is known. */
export function Chart({ name, at, values, isBad }: ChartProps): JSX.Element | null {
  const pointed = useSignal<number | undefined>(undefined);
  if (at.length < 2) return <svg viewBox={`0 0 ${width} ${height}`} aria-hidden="true" />;
  const now = serverNow();
  const max = Math.max(1, ...values);
  const span = Math.min(hour, Math.max(120_000, now - (at[0] ?? now)));
  const x = (index: number): number => width - ((now - (at[index] ?? now)) * width) / span;
  const y = (index: number): number => height - 2 - ((values[index] ?? 0) * (height - 6)) / max;
  let line = '';
  let area = '';
  for (let index = 0; index < at.length; index += 1) {
    const isNew = index === 0 || (at[index] ?? 0) - (at[index - 1] ?? 0) > gapMs;
    const point = `${x(index).toFixed(1)} ${y(index).toFixed(1)}`;
    if (isNew && index > 0) area += `V${height}Z`;
    line += `${isNew ? 'M' : 'L'}${point}`;
    area += isNew ? `M${x(index).toFixed(1)} ${height}L${point}` : `L${point}`;
  }
  const ago = Math.round(span / 60_000);
  const chosen = pointed.value;
  return (
    <div
      class="chart"
      onPointerMove={(event) => {
        const wanted = now - (1 - event.offsetX / event.currentTarget.clientWidth) * span;
        pointed.value = at.reduce(
          (best, one, index) => (Math.abs(one - wanted) < Math.abs((at[best] ?? 0) - wanted) ? index : best),
          0,
        );
      }}
      onPointerLeave={() => (pointed.value = undefined)}
    >
      <svg
        viewBox={`0 0 ${width} ${height}`}
        preserveAspectRatio="none"
        class={isBad ? 'bad' : ''}
        role="img"
        aria-label={`${name} in the last ${ago} minutes: at most ${count(max)}, ${count(values.at(-1) ?? 0)} at the end`}
      >
        <path class="area" d={`${area}V${height}Z`} />
        <path class="line" d={line} />
      </svg>
      {chosen !== undefined && (
        <small>
          {brief(values[chosen] ?? 0)}, {time(now - (at[chosen] ?? now))} ago
        </small>
      )}
    </div>
  );
}
