// Shows whether the cluster is healthy: as a headline with the list of problems on the overview, and as a badge in all
// other views.

import type { JSX } from 'preact';
import type { ClusterSample, Problem } from '../../src/wire/events.ts';
import { many } from '../format.ts';
import { linkTo } from '../state/place.ts';
import { cutOffAt, look } from '../state/server.ts';
import { Sign } from './level.tsx';

/** Whether all is well, in a few words. */
export function headline({ level, problems, nodes }: ClusterSample): string {
  if (nodes.length === 0) return problems[0]?.text ?? 'Looking for nodes …';
  if (nodes.every(({ state }) => state === 'asked')) return `Asking ${many(nodes.length, 'node')} …`;
  const real = problems.filter((problem) => problem.level !== 'note').length;
  if (level === 'good' || real === 0)
    return nodes.length === 1 ? 'The node is healthy' : `All ${nodes.length} nodes are healthy`;
  return real === 1 ? (problems[0]?.text ?? '') : many(real, 'problem');
}

/** The first thing that an operator sees: healthy or not, and why not. */
export function Verdict(): JSX.Element {
  const seen = look.value;
  if (seen === undefined || cutOffAt.value !== undefined)
    return (
      <section class="verdict">
        <h1>{cutOffAt.value === undefined ? 'Connecting …' : 'The server of this page does not answer'}</h1>
      </section>
    );
  const { level, problems } = seen;
  return (
    <section class={`verdict ${level}`}>
      <h1>
        <Sign level={level === 'note' ? 'good' : level} size={30} />
        <span role="status">{headline(seen)}</span>
      </h1>
      {problems.length > 0 && (
        <ul>
          {problems.slice(0, 8).map((problem) => (
            <Line key={problem.text} {...problem} isOnly={problems.length === 1 && problem.level !== 'note'} />
          ))}
          {problems.length > 8 && <li class="hint">and {problems.length - 8} more</li>}
        </ul>
      )}
    </section>
  );
}

function Line({ level, text, hint, view, node, isOnly }: Problem & { readonly isOnly: boolean }): JSX.Element {
  return (
    <li>
      {!isOnly && <Sign level={level} />}
      <div>
        {!isOnly && <strong>{text}</strong>}
        {hint !== undefined && <span class="hint">{hint}</span>}
      </div>
      {view !== 'overview' && (
        <a href={linkTo(view, node)} aria-label={`Show more about: ${text}`}>
          Show
        </a>
      )}
    </li>
  );
}

/** The health as a badge, for the corner of all other views. */
export function Pill(): JSX.Element | null {
  const seen = look.value;
  if (cutOffAt.value !== undefined) return <span class="pill warn">Connection lost</span>;
  if (seen === undefined) return <span class="pill warn">Connecting …</span>;
  const level = seen.level === 'note' ? 'good' : seen.level;
  return (
    <a class={`pill ${level}`} href="#/">
      <Sign level={level} size={15} />
      {level === 'good'
        ? 'Healthy'
        : many(seen.problems.filter((problem) => problem.level !== 'note').length, 'problem')}
    </a>
  );
}
