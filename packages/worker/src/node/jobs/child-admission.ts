// Decides when a child job may begin that will probably be a parent too.
//
// Running parents may wait for any such child, so holding all of them back would be a deadlock. Instead a crowded node goes depth first: the
// newest child passes when the one that passed before it waits for children or has ended. That chain ends with few slots, and frees others.

/** The state of a node as it concerns the newest child that is held back. */
export interface ChildSnapshot {
  /** The slots for parents that are taken, that are usually taken at most, and that exist. */
  readonly taken: number;
  readonly usual: number;
  readonly most: number;
  /** Whether parents have their minimum of slots, and no further process fits. */
  readonly isMemoryShort: boolean;
  /** Whether the child that passed last has asked for this one, as far as the node can tell, or has ended. */
  readonly continuesChain: boolean;
  /** Whether none has passed for a while. Those that run may be waiting for this one. */
  readonly isOverdue: boolean;
  /** Whether a child runs here that waits for none of its own, and so will free a slot. */
  hasRunningLeaf(): boolean;
}

/** `passes`: it begins although the node is crowded, and starts or continues the chain. */
export function decideChild(snapshot: ChildSnapshot): 'begins' | 'passes' | 'waits' {
  const { taken, usual, most, isMemoryShort, continuesChain, isOverdue } = snapshot;
  // It may have no children this time. If it has, it fails, since nothing else could go on.
  if (taken >= most) return continuesChain && !snapshot.hasRunningLeaf() ? 'passes' : 'waits';
  if (taken < usual && !isMemoryShort) return 'begins';
  return continuesChain || (isOverdue && !isMemoryShort) ? 'passes' : 'waits';
}
