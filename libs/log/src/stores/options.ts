import { anything, checkOptions, ClusterError, type Rule, type Rules } from '@muster/base';
import type { LogSeams } from '../backend/backed-logs.ts';

const common: Readonly<Record<string, Rule>> = { kind: anything, name: anything, clock: anything, entropy: anything };

/**
 * Checks the options of a log store before it opens anything.
 * @throws ClusterError `bad_options`
 */
export function checkStore<Options extends LogSeams>(
  kind: string,
  options: Options,
  rules: Rules<Omit<Options, 'name' | keyof LogSeams>>,
  needed?: keyof typeof rules,
): void {
  checkOptions(options, { ...common, ...rules }, { of: `the ${kind} logs` });
  if (needed === undefined || options[needed] !== undefined) return;
  const text = `The ${kind} logs need ${String(needed)}: ${rules[needed].is}.`;
  throw new ClusterError('bad_options', text, { detail: String(needed) });
}
