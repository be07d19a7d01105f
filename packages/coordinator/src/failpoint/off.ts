// The failpoints of normal builds, which do nothing. Test builds load on.ts instead.

/** Points at which a test build can stop or kill the coordinator. */
export type Failpoint =
  | 'block-registered'
  | 'before-cast'
  | 'after-cast'
  | 'after-init'
  | 'before-start'
  | 'after-start'
  | 'mid-stream'
  | 'before-kill'
  | 'after-kill'
  | 'before-release';

/** Does nothing outside test builds. */
export function failpoint(_name: Failpoint): void {}
