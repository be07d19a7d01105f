import type { ChildSpec, SupervisorRules } from '../../supervisor/spec.ts';
import type { ActorRules } from '../../contract/actor-rules.ts';

interface Spec extends Pick<ChildSpec, 'id' | 'start'> {
  readonly rules: () => ActorRules;
  readonly nextRules: () => ActorRules;
}

/** The actor as a child of its supervisor. Its rules are read when needed, because they can change with each run. */
export function specOf({ id, start, rules, nextRules }: Spec): ChildSpec {
  return {
    id,
    start,
    get restart() {
      return rules().policy;
    },
    get significant() {
      return rules().policy !== 'permanent';
    },
    get startMs() {
      return nextRules().startMs;
    },
    get shutdown() {
      return rules().stopMs;
    },
  };
}

export function intensityOf(rules: () => ActorRules): NonNullable<SupervisorRules['intensity']> {
  return {
    get maxRestarts() {
      return rules().maxRestarts;
    },
    get withinMs() {
      return rules().withinMs;
    },
  };
}
