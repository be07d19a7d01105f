// The view of clean-ups: how long it took until killed jobs were gone, as a table and as a chart against the times that
// Muster promises.

import { useEffect, useRef } from 'preact/hooks';
import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import type { CleanUp, Listed } from '../../src/wire/answers.ts';
import { count, many, time } from '../format.ts';
import { Listing } from '../parts/listing.tsx';
import { linkTo } from '../state/place.ts';
import { dateOf, serverNow } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';

/**
 * The times that Muster promises, in ms, each with its label and the label's offset in pixels. The first label goes
 * below its line, or it would cover the second line.
 */
const bounds = [
  [1_000, 'service killed', 13],
  [1_500, 'container ended', -4],
  [5_500, 'machine lost', -4],
] as const;
const causes: Readonly<Record<string, string>> = {
  caller: 'its caller did not need it any more',
  guardian: 'its service has ended',
  lease: 'its service was lost',
  coordinator: 'its service has closed',
  deadline: 'its time was over',
  drain: 'the node drains',
};

const maxDrawn = 500;

export function CleanUps(): JSX.Element {
  const asked = useAnswer<Listed<CleanUp>>('clean-ups', {}, 2_000);
  const list = asked.value?.list ?? [];
  const newest = list.slice(0, 100);
  const more = (asked.value?.more ?? 0) + list.length - newest.length;
  const slowest = list.reduce((max, { ms }) => Math.max(max, ms), 0);
  return (
    <Listing
      title="Clean-up"
      panel="cleanUps"
      hint={
        list.length === 0
          ? 'When a request ends, a job is killed or a service dies, nothing of it may keep running.'
          : `From the kill until nothing was left: at most ${time(slowest)} for ${many(
              list.reduce((sum, { jobs }) => sum + jobs, 0),
              'job',
            )}.`
      }
      asked={{ ...asked, value: asked.value && { ...asked.value, list: newest, more } }}
      none="Nothing had to end early while somebody looked."
      keyOf={({ at, node, ms, job }) => `${at} ${node} ${ms} ${job}`}
      columns={[
        { name: 'When', cell: ({ at }) => <time>{dateOf(at).toLocaleTimeString()}</time> },
        { name: 'What', cell: ({ job, jobs }) => (job === undefined ? many(jobs, 'job') : <strong>{job}</strong>) },
        { name: 'Why', cell: ({ cause }) => causes[cause] ?? cause },
        { name: 'Node', cell: ({ node }) => <a href={linkTo('node', node)}>{node}</a> },
        { name: 'Took', isNumber: true, cell: ({ ms }) => <span class={ms > 5_500 ? 'bad' : ''}>{time(ms)}</span> },
      ]}
    >
      {list.length > 0 && <Plot list={list.slice(0, maxDrawn)} />}
      {list.length > maxDrawn && <p class="hint">The chart has the newest {maxDrawn}.</p>}
    </Listing>
  );
}

const [height, left] = [240, 2];
/** The duration axis is logarithmic: most clean-ups take some milliseconds. */
const [min, max] = [1, 20_000];

function y(ms: number): number {
  const part = Math.log(Math.min(max, Math.max(min, ms)) / min) / Math.log(max / min);
  return height - 20 - part * (height - 34);
}

function Plot({ list }: { readonly list: readonly CleanUp[] }): JSX.Element {
  const [ref, width] = useWidth<SVGSVGElement>(900);
  const now = serverNow();
  const span = Math.max(60_000, now - Math.min(...list.map(({ at }) => at)));
  const x = (at: number): number => width - 10 - ((now - at) * (width - left - 10)) / span;
  const late = list.filter(({ ms }) => ms > 5_500).length;
  return (
    <svg
      ref={ref}
      class="plot"
      viewBox={`0 0 ${width} ${height}`}
      role="img"
      aria-label={`${count(list.length)} clean-ups in ${time(span)}; ${late === 0 ? 'all within the promised times' : `${late} took longer than promised`}`}
    >
      {[1, 10, 100].map((ms) => (
        <g key={ms} class="grid">
          <path d={`M${left} ${y(ms)}H${width}`} />
          <text x={left} y={y(ms) - 4}>
            {time(ms)}
          </text>
        </g>
      ))}
      {bounds.map(([ms, text, shift]) => (
        <g key={ms} class="bound">
          <path d={`M${left} ${y(ms)}H${width}`} />
          <text x={left} y={y(ms) + shift}>
            {time(ms)}: {text}
          </text>
        </g>
      ))}
      {list.map(({ at, ms, jobs, node }, index) => (
        <circle
          key={`${at} ${index}`}
          cx={x(at)}
          cy={y(ms)}
          r={Math.min(12, 3 + Math.sqrt(jobs))}
          class={ms > 5_500 ? 'bad' : ''}
        >
          <title>{`${node}: ${many(jobs, 'job')}, ${time(ms)}`}</title>
        </circle>
      ))}
      <text x={left} y={height - 4} class="axis">
        {time(span)} ago
      </text>
      <text x={width - 4} y={height - 4} class="axis end">
        now
      </text>
    </svg>
  );
}

/** The width of an element in CSS pixels, so that a drawing fits and its texts keep their size. `first`: until it is there. */
function useWidth<E extends Element>(first: number): readonly [ref: { current: E | null }, width: number] {
  const ref = useRef<E>(null);
  const width = useSignal(first);
  useEffect(() => {
    const observer = new ResizeObserver(() => (width.value = ref.current?.clientWidth || first));
    if (ref.current !== null) observer.observe(ref.current);
    return () => observer.disconnect();
  }, []);
  return [ref, width.value];
}
