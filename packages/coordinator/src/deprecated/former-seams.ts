import type { NodeOwner } from '../hub/node-owner.ts';

/** What the types of 0.5 offer in place of `nodeOwner`. @internal */
export interface FormerSeams extends Pick<
  NodeOwner,
  'warn' | 'findsCallers' | 'resharded' | 'willFinish' | 'finishing'
> {
  /** @internal */
  readonly hasOneNode?: boolean;
}

export function nodeOwnerIn({ hasOneNode = false, ...hooks }: FormerSeams): NodeOwner {
  return { ...hooks, needsShardMap: !hasOneNode };
}
