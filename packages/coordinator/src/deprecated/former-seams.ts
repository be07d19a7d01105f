import type { NodeOwner } from '../hub/node-owner.ts';

/** What the types of 0.5 offer in place of `nodeOwner`. @internal */
export interface FormerSeams extends Pick<
  NodeOwner,
  'warn' | 'findsCallers' | 'resharded' | 'willFinish' | 'finishing'
> {
  /** @internal */
  readonly restartsNodes?: boolean;
  /** @internal */
  readonly hasOneNode?: boolean;
}

export function nodeOwnerIn({ hasOneNode = false, restartsNodes, ...hooks }: FormerSeams): NodeOwner {
  return { ...hooks, retriesCrashes: hasOneNode, needsShardMap: !hasOneNode, repeatsOnNamedNode: !restartsNodes };
}
