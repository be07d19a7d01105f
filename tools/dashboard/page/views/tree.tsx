import type { JSX } from 'preact';
import type { PartFacts } from '@muster/rexi';
import type { OfNode } from '../../src/wire/answers.ts';
import { Frame } from '../parts/frame.tsx';
import { Missed } from '../parts/listing.tsx';
import { PartTree } from '../parts/part-tree.tsx';
import { filter, setFilters } from '../state/place.ts';
import { look } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';

/** The view of the nodes' supervision trees. */
export function Tree(): JSX.Element {
  const all = look.value?.nodes ?? [];
  const nodes = all.map(({ id }) => id);
  const node = filter('node') || (all.find(({ state }) => state === 'up')?.id ?? nodes[0]);
  const choice = (
    <label>
      Node{' '}
      <select value={node} onChange={(event) => setFilters({ node: event.currentTarget.value })}>
        {nodes.map((id) => (
          <option key={id}>{id}</option>
        ))}
      </select>
    </label>
  );
  return (
    <Frame title="Parts" hint="What a node consists of. Each part is restarted by the one above it." tools={choice}>
      {node === undefined ? <p class="empty">No node is known.</p> : <PartsOf key={node} node={node} />}
    </Frame>
  );
}

export function PartsOf({ node }: { readonly node: string }): JSX.Element {
  const { value, error } = useAnswer<OfNode<readonly PartFacts[]>>('tree', { node }, 2_000);
  if (value === undefined) return <p class="empty">{error ?? 'Asking the node …'}</p>;
  return (
    <>
      <PartTree parts={value.value ?? []} />
      <Missed missing={value.missing} />
    </>
  );
}
