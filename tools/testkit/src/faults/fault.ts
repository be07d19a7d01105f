/**
 * The faults of the simulation, as data. A schedule is a list of them, which can be saved, shortened and replayed. `at`
 * and `ms` (the duration) are in virtual ms. `which` selects one of the things that exist at that moment.
 */
export type Fault = { readonly at: number } & (
  | { readonly kind: 'kill-coordinator'; readonly down: number; readonly frames?: number }
  /** The second coordinator, if there is one. The first one must not be affected. */
  | { readonly kind: 'kill-rival'; readonly down: number; readonly frames?: number }
  | { readonly kind: 'kill-guardian'; readonly frames?: number }
  /** Coordinator and guardian at the same time, after their kernel has stopped both for `stopped` ms. */
  | { readonly kind: 'kill-container'; readonly stopped: number; readonly down: number }
  | { readonly kind: 'kill-agent'; readonly node: string; readonly down: number; readonly frames?: number }
  | { readonly kind: 'kill-reaper'; readonly node: string }
  | { readonly kind: 'kill-executor'; readonly node: string; readonly which: number }
  | {
      readonly kind: 'lose-coordinator';
      readonly down: number;
      /** Its messages of the last milliseconds are delayed, and arrive this long after its end. */
      readonly held?: { readonly before: number; readonly after: number };
    }
  | { readonly kind: 'lose-node'; readonly node: string; readonly down: number }
  | { readonly kind: 'stall-coordinator'; readonly ms: number; readonly first: 'timers' | 'sockets' }
  /** In the tick in which it gives up a session, whenever that is. */
  | { readonly kind: 'stall-when-down'; readonly ms: number; readonly first: 'timers' | 'sockets' }
  | { readonly kind: 'stop-guardian'; readonly ms: number }
  | { readonly kind: 'stop-coordinator-machine'; readonly ms: number }
  | { readonly kind: 'stop-agent'; readonly node: string; readonly ms: number; readonly first: 'timers' | 'sockets' }
  | { readonly kind: 'drain'; readonly node: string; readonly ms: number }
  /** Reloads the jobs module, which adds or removes the job `seasonal`. */
  | { readonly kind: 'reload'; readonly node: string }
  | { readonly kind: 'reset'; readonly which: number; readonly bytes: number; readonly direction: 'near' | 'far' }
  | { readonly kind: 'half-open'; readonly which: number; readonly told?: 'near' | 'far' }
  | { readonly kind: 'hold'; readonly which: number; readonly direction: 'near' | 'far'; readonly ms: number }
  | { readonly kind: 'clog'; readonly node: string; readonly direction: 'to' | 'from'; readonly ms: number }
  | { readonly kind: 'partition'; readonly node: string; readonly ms: number }
  | {
      readonly kind: 'slow';
      readonly node: string;
      readonly ms: number;
      readonly latency: number;
      readonly bandwidth: number;
    }
  /**
   * Cuts off one process from a node, including its later connections. Others are not affected. `in turn`: first the
   * coordinator, then its guardian from the tick in which the session is given up.
   */
  | { readonly kind: 'cut-off'; readonly node: string; readonly who: CutOff; readonly ms: number }
  | { readonly kind: 'swizzle'; readonly ms: number; readonly which: number }
  /** Changes the wall clock of a machine (`c1`, `w2`) by this number of ms, which may be negative. */
  | { readonly kind: 'jump-wall-clock'; readonly machine: string; readonly by: number }
  /** An operator asks a node to kill one of its jobs. An observer tries the same and is refused. */
  | {
      readonly kind: 'operate';
      readonly node: string;
      readonly role: 'operator' | 'observer';
      readonly which: number;
    }
  /** The store of a node's objects, and the shared one beside the cluster. */
  | { readonly kind: 'store-failing' | 'store-full' | 'store-slow'; readonly node: string; readonly ms: number }
  | { readonly kind: 'store-lost'; readonly node: string }
);

/** Whose connections are cut off. */
export type CutOff = 'coordinator' | 'guardian' | 'in turn';

export type FaultKind = Fault['kind'];

/** All kinds, with their default weights. */
export const faultWeights: Readonly<Record<FaultKind, number>> = {
  'kill-coordinator': 2,
  'kill-rival': 1,
  'kill-guardian': 2,
  'kill-container': 0.5,
  'kill-agent': 2,
  'kill-reaper': 0.5,
  'kill-executor': 1.5,
  'lose-coordinator': 1,
  'lose-node': 1,
  'stall-coordinator': 2,
  'stall-when-down': 1,
  'stop-guardian': 1,
  'stop-coordinator-machine': 1,
  'stop-agent': 2,
  drain: 0.5,
  reload: 1,
  reset: 3,
  'half-open': 1.5,
  hold: 2,
  clog: 2,
  partition: 1.5,
  'cut-off': 1.5,
  slow: 1,
  swizzle: 1,
  'jump-wall-clock': 1,
  operate: 0.7,
  'store-failing': 0.5,
  'store-full': 0.5,
  'store-slow': 0.5,
  'store-lost': 0.5,
};

export const faultKinds: readonly FaultKind[] = Object.keys(faultWeights) as FaultKind[];

/** A fault of one of these kinds. */
export type FaultOf<Kind extends FaultKind> = Extract<Fault, { readonly kind: Kind }>;
