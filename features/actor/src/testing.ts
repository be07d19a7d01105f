// The classes that make decisions about actors, for test builds that break one rule on purpose.
export { ActorCore } from './node/agent/life/actor-core.ts';
export { Activation } from './node/agent/life/activation.ts';
export { Journal } from './node/agent/journal/journal.ts';
export { Mailbox } from './node/agent/life/mailbox.ts';
export { Watchers } from './node/agent/life/watchers.ts';
export { Rosters } from './client/placement/rosters.ts';
