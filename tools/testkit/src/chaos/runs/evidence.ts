import { now } from '../process/child.ts';
import type { ScenarioRunner } from './scenario-runner.ts';
import type { Evidence, RequestEvidence } from './history.ts';
import type { ChaosRun } from './run-state.ts';
import type { Watch } from './watch.ts';

/**
 * Collects the observations of a chaos run for the rules of `history.ts`. The coordinators are dead by then, so the
 * results of their requests were read before.
 */
export function evidenceOf({ lab, scenario, states }: ChaosRun, watch: Watch, runner: ScenarioRunner): Evidence {
  const end = now();
  const [first] = lab.coordinators;
  const requests = Array.from(states, ([name, { at, state }]): RequestEvidence => {
    return { name, life: first?.pid ?? 0, at, state, expected: scenario.expect.codes ?? [] };
  });
  return {
    agents: lab.agents,
    deaths: watch.deaths,
    coordinators: lab.coordinators.map(({ pid, incarnations, ending, killedAt, errors }) => {
      const [closed, left] = pid === first?.pid ? [runner.closedAt, runner.exitedAt] : [];
      return {
        pid,
        incarnations,
        gone: closed ?? left ?? killedAt ?? ending?.at,
        closed: closed !== undefined,
        errors,
      };
    }),
    guardians: [...watch.guardians.values()],
    faults: runner.faults.map((fault) => ({ ...fault, until: Math.min(fault.until, end) })),
    requests,
    left: lab.orphans().map(({ node, pid, command }) => ({ node, what: `process ${pid} ${command}` })),
    end,
  };
}
