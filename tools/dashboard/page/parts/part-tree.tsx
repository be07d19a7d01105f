import type { JSX } from 'preact';
import type { PartFacts } from '@muster/rexi';
import { many, time } from '../format.ts';

/** Renders a node's supervision tree as nested lists, with the state and restarts of each part. */
export function PartTree({ parts }: { readonly parts: readonly PartFacts[] }): JSX.Element {
  return (
    <ul class="tree">
      {parts.map((part, index) => (
        <li key={part.children ? part.id : index}>
          {part.children === undefined || part.children.length === 0 ? <Part {...part} /> : <Branch {...part} />}
        </li>
      ))}
    </ul>
  );
}

function Branch(part: PartFacts): JSX.Element {
  const { children = [], more = 0 } = part;
  return (
    <details open={children.length <= 12}>
      <summary>
        <Part {...part} />
      </summary>
      <PartTree parts={children} />
      {more > 0 && <p class="hint">and {more} more</p>}
    </details>
  );
}

const fine = new Set(['running', 'ready', 'busy']);

function Part({ id, state, restarts, startsIn, cause }: PartFacts): JSX.Element {
  return (
    <span class="part">
      <strong>{id}</strong> <span class={`state ${fine.has(state) ? 'good' : 'warn'}`}>{state}</span>
      {startsIn !== undefined && <span>starts again in {time(startsIn)}</span>}
      {restarts > 0 && <span class="bad">{many(restarts, 'restart')}</span>}
      {cause !== undefined && <span class="hint">{cause}</span>}
    </span>
  );
}
