// The classes that make a node's decisions, for test builds that break one rule on purpose. These names are not stable.
export { blaming } from '../executor/blame.ts';
export { Locals } from '../executor/locals.ts';
export { OpenResources } from '../executor/leftovers/open-resources.ts';
export { CastDeduplicator } from '../node/jobs/cast-deduplicator.ts';
export { Termination } from '../node/jobs/termination.ts';
export { Lane } from '../node/lanes/lane.ts';
export { LaneWatch } from '../node/lanes/lane-watch.ts';
export { FairJobQueue } from '../pool/fair-job-queue.ts';
export { Streams } from '../node/jobs/streams.ts';
export { Poison } from '../node/jobs/poison.ts';
export { ObjectTable } from '@muster/store';
export { onlyAnswers } from '../node/sessions.ts';
export { Sessions } from '../node/sessions.ts';
export { KillPolicy } from '../node/jobs/kill-policy.ts';
export { Intensity } from '../supervisor/intensity.ts';
export { SupervisorCore } from '../supervisor/supervisor-core.ts';
