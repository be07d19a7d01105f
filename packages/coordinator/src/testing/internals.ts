// Internal decisions of a coordinator and its guardian, for test builds that break one rule on purpose. These names may
// change at any time.
export { acking } from '../request/acking.ts';
export { Casts } from '../session/casts.ts';
export { ChildRequest } from '../children/child-request.ts';
export { Cover } from '../cover/cover.ts';
export { GuardianCore } from '../guardian/guardian-core.ts';
export { GuardianSupervisor } from '../guardian/guardian-supervisor.ts';
export { Incarnation } from '../hub/incarnation.ts';
export { RowGatherer } from '../request/row-gatherer.ts';
export { MemberList } from '../members/member-list.ts';
export { judging } from '../limits/silence.ts';
export { ClusterNode } from '../session/node.ts';
export { Session } from '../session/session.ts';
export { JobTimes } from '../limits/hedging.ts';
export { AttemptPlan as Part } from '../request/attempt-plan.ts';
export { Attempt as Source } from '../request/attempt.ts';
export { lastRenewal } from '../session/lease-expiry-waiter.ts';
export { WindowBudget } from '../limits/window-budget.ts';
