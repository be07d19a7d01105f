// `muster reload --rolling`: reloads one node at a time, and stops if a node's jobs begin to fail.

import { ClusterError, pause, systemClock as clock } from '@muster/base';
import type { Operator } from '@muster/coordinator';
import type { NodeFacts } from '@muster/rexi';

interface Watch {
  /** For how long the jobs of each node are watched. */
  readonly ms: number;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

/** This many failures of a job end the watch early. Fewer may turn out to be chance by its end. */
const clearFailures = 5;

/** Reloads one node after the other, until one fails. It reloads none unless all can be watched. */
export async function reloadInTurn(operator: Operator, chosen: object, watch: Watch): ReturnType<Operator['reload']> {
  const { answers: nodes, failures: silent } = await operator.nodes(chosen);
  const failures = [...silent];
  const answers = [];
  for (const { node, address, value: before } of nodes) {
    if (failures.length > 0) break;
    const reloaded = await operator.reload({ only: [address] });
    failures.push(...reloaded.failures);
    answers.push(...reloaded.answers);
    if (failures.length > 0) break;
    const [first, release] = [answers[0], answers.at(-1)].map((one) => one?.value.release ?? 'unknown');
    watch.say(`${node} now runs release ${release}; it ran ${before.release ?? 'unknown'}.`);
    const differs = `It has loaded release ${release}, but ${nodes[0]?.node} has ${first}. Give both the same files.`;
    const why = (await troubleOf(operator, address, before, watch)) ?? (release === first ? undefined : differs);
    if (why !== undefined) failures.push({ node, address, error: new ClusterError('unavailable', why) });
  }
  const left = nodes.slice(answers.length).map(({ node }) => node);
  if (left.length > 0) watch.say(`Stopped. Not reloaded: ${left.join(', ')}.`);
  return { answers, failures };
}

/** Watches a node after its reload. Undefined: it works as before. */
async function troubleOf(
  operator: Operator,
  address: string,
  before: NodeFacts,
  watch: Watch,
): Promise<string | undefined> {
  for (const until = clock.now() + watch.ms; ; await pause(100, { clock, signal: watch.signal, holdsProcess: true })) {
    if (watch.signal.aborted) return 'The command was interrupted while it watched this node.';
    const { answers, failures } = await operator.nodes({ only: [address] });
    const { incarnation, regressions = [] } = answers[0]?.value ?? {};
    if (incarnation !== before.incarnation) return failures[0]?.error.text ?? 'It has restarted; see its log.';
    if (clock.now() < until && regressions.every(({ failed }) => failed < clearFailures)) continue;
    const jobs = regressions.map(({ job, failed, runs }) => `${job} (${failed} of ${runs})`).join(', ');
    return jobs === '' ? undefined : `Jobs fail since the reload: ${jobs}. See muster errors, and roll it back.`;
  }
}
