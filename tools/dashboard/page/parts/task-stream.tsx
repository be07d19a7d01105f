// The task stream: a live timeline of jobs on a canvas, with its controls for nodes, time span and pause.

import { computed, signal, useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { NodeSample } from '../../src/wire/events.ts';
import { palette } from '../canvas/colours.ts';
import { drawShares } from '../canvas/draw-shares.ts';
import { drawTasks } from '../canvas/draw-tasks.ts';
import { barAt, neighbour, steps } from '../canvas/find-bar.ts';
import type { Layout } from '../canvas/layout.ts';
import { layoutOf, minRowHeight } from '../canvas/layout.ts';
import { filter, setFilters } from '../state/place.ts';
import { look, newestBar, serverNow, tasks } from '../state/server.ts';
import type { ChosenBar } from './bar-details.tsx';
import { Details, Tip } from './bar-details.tsx';
import { BarTable } from './bar-table.tsx';
import { InGrafana } from './in-grafana.tsx';
import { span, summary, TaskLegend } from './task-legend.tsx';

/** A label of nodes with its value, as `zone=a`, or the name of a node. Empty: all nodes. */
const chosenNodes = computed(() => filter('nodes'));
/** The number of the only job that is shown. The address has its name, since numbers differ between servers. */
const job = computed(() => {
  void newestBar.value;
  return [...tasks.jobs].find(([, name]) => name === filter('job'))?.[0];
});
/** There are too many executors for a row each. */
const areShares = signal(false);
const isCalm = matchMedia('(prefers-reduced-motion: reduce)');
/** The shortest time between two frames, in ms, since people keep this page open all day. */
const frameMs = 90;
/** The picture moves in steps of this many milliseconds for people who want less motion. */
const calmMs = 5_000;

/** Draws the timeline of tasks: a row for each executor, a bar for each job. */
export function TaskStream({ height }: { readonly height: 'compact' | 'full' }): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  const layout = useRef<Layout | undefined>(undefined);
  /** The right edge while the picture stands still. */
  const paused = useSignal<number | undefined>(undefined);
  const chosen = useSignal<ChosenBar | undefined>(undefined);
  const pointed = useSignal<{ readonly place: number; readonly x: number; readonly y: number } | undefined>(undefined);
  const isTable = useSignal(false);

  useEffect(() => {
    if (isTable.value) return undefined;
    let [frame, drawn] = [0, 0];
    const draw = (now: number): void => {
      frame = requestAnimationFrame(draw);
      const target = canvas.current;
      if (target === null || now - drawn < Math.max(frameMs, span.value / target.clientWidth) || document.hidden)
        return;
      drawn = now;
      const edge = serverNow();
      const to = paused.value ?? (isCalm.matches ? Math.ceil(edge / calmMs) * calmMs : edge);
      layout.current = paint(target, to, { job: job.value, place: chosen.value?.place });
    };
    frame = requestAnimationFrame(draw);
    return () => cancelAnimationFrame(frame);
  }, [isTable.value]);

  const choose = (place: number | undefined): void => {
    chosen.value = place === undefined ? undefined : { place, id: tasks.id[place] ?? 0 };
    if (place !== undefined) paused.value ??= serverNow();
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const places = layout.current;
    const step = steps[event.key];
    if (event.key === 'Escape') {
      choose(undefined);
      paused.value = undefined;
    } else if (event.key === ' ') paused.value = paused.value === undefined ? serverNow() : undefined;
    else if (step !== undefined && places !== undefined) choose(neighbour(tasks, places, chosen.value?.place, step));
    else return;
    event.preventDefault();
  };
  const at = (event: MouseEvent): number | undefined => {
    const box = canvas.current?.getBoundingClientRect();
    return box && layout.current && !areShares.value
      ? barAt(tasks, layout.current, event.clientX - box.left, event.clientY - box.top)
      : undefined;
  };

  return (
    <section class={`card stream ${height}`} aria-labelledby="stream-title">
      <header>
        <h2 id="stream-title">Task stream</h2>
        <p class="hint">
          {areShares.value
            ? 'How many executors are busy, and with what. Choose fewer nodes to see a row for each.'
            : 'A row for each executor, a bar for each job.'}
        </p>
        <div class="tools">
          <NodeChoice />
          <label>
            <span class="away">Time</span>
            <select value={span.value} onChange={(event) => setFilters({ span: event.currentTarget.value })}>
              <option value={15_000}>15 s</option>
              <option value={60_000}>1 min</option>
              <option value={300_000}>5 min</option>
            </select>
          </label>
          <button
            aria-pressed={paused.value !== undefined}
            onClick={() => (paused.value = paused.value === undefined ? serverNow() : undefined)}
          >
            {paused.value === undefined ? 'Pause' : 'Continue'}
          </button>
          <InGrafana panel="tasks" />
          <button aria-pressed={isTable.value} onClick={() => (isTable.value = !isTable.value)}>
            As a table
          </button>
          <a
            class="button"
            href="api/trace.json"
            download="muster-trace.json"
            title="For Perfetto, or to attach to a bug report"
          >
            Download
          </a>
        </div>
      </header>
      {isTable.value ? (
        <BarTable />
      ) : (
        <div class="canvas">
          <canvas
            ref={canvas}
            tabIndex={0}
            role="img"
            aria-label={`${summary.value} Use the arrow keys to go from job to job.`}
            onKeyDown={onKeyDown}
            onClick={(event) => choose(at(event))}
            onPointerMove={(event) => {
              const place = at(event);
              pointed.value = place === undefined ? undefined : { place, x: event.offsetX, y: event.offsetY };
            }}
            onPointerLeave={() => (pointed.value = undefined)}
          />
          {pointed.value !== undefined && <Tip {...pointed.value} />}
        </div>
      )}
      {chosen.value !== undefined && <Details key={chosen.value.id} {...chosen.value} />}
      <TaskLegend
        chosen={job.value}
        choose={(index) => setFilters({ job: job.value === index ? '' : (tasks.jobs.get(index) ?? '') })}
      />
    </section>
  );
}

function lostNodes(): Map<string, number> {
  const nodes = look.value?.nodes ?? [];
  return new Map(nodes.flatMap(({ id, lostAt }) => (lostAt === undefined ? [] : [[id, lostAt]])));
}

function shownNodes(): string[] {
  const wanted = chosenNodes.value;
  const fits = ({ id, labels }: NodeSample): boolean =>
    wanted === '' || id === wanted || Object.entries(labels).some(([name, value]) => `${name}=${value}` === wanted);
  return look.value?.nodes.filter(fits).map(({ id }) => id) ?? [];
}

/** Large clusters need a choice to show a row for each executor. */
function NodeChoice(): JSX.Element | null {
  const nodes = look.value?.nodes ?? [];
  if (nodes.length < 2) return null;
  const labels = new Set(
    nodes.flatMap(({ labels: own }) => Object.entries(own).map(([name, value]) => `${name}=${value}`)),
  );
  return (
    <label>
      <span class="away">Nodes</span>
      <select value={chosenNodes.value} onChange={(event) => setFilters({ nodes: event.currentTarget.value })}>
        <option value="">all nodes</option>
        {[...labels].sort().map((label) => (
          <option key={label}>{label}</option>
        ))}
        {nodes.map(({ id }) => (
          <option key={id}>{id}</option>
        ))}
      </select>
    </label>
  );
}

function paint(
  target: HTMLCanvasElement,
  to: number,
  chosen: { readonly job: number | undefined; readonly place: number | undefined },
): Layout {
  const { clientWidth: width, clientHeight: height } = target;
  const ratio = window.devicePixelRatio;
  const [wide, high] = [Math.round(width * ratio), Math.round(height * ratio)];
  if (target.width !== wide || target.height !== high) [target.width, target.height] = [wide, high];
  const nodes = shownNodes();
  const places = layoutOf(tasks, { width, height, from: to - span.value, to, nodes, lost: lostNodes() });
  const context = target.getContext('2d');
  if (context === null) return places;
  context.setTransform(ratio, 0, 0, ratio, 0, 0);
  const isDense = places.rowHeight < minRowHeight;
  if (areShares.value !== isDense) areShares.value = isDense;
  if (isDense) drawShares(context, tasks, places, palette(), { job: chosen.job, most: places.lines });
  else drawTasks(context, tasks, places, palette(), chosen);
  return places;
}
