// Validates the options of connectors: `checkConnector`, and the option rules that several connectors share.

import { aFunction, anything, checkOptions, ClusterError, isInteger, type Rule, type Rules } from '@muster/base';
import type { ConnectorSeams } from './backend-connector.ts';

/** The common options of all connectors. A config also contains `kind`. */
const common: Readonly<Record<string, Rule>> = {
  kind: anything,
  name: anything,
  clock: anything,
  entropy: anything,
  report: aFunction,
};

const isCount = (value: unknown): boolean => isInteger(value, 1);
const isText = (value: unknown): boolean => typeof value === 'string';

export const someBytes: Rule = { holds: isCount, is: 'a whole number of bytes above 0' };
export const someTime: Rule = { holds: isCount, is: 'a whole number of milliseconds above 0' };
/** Can be empty. */
export const anyText: Rule = { holds: isText, is: 'a text' };
export const texts: Rule = { holds: (value) => Array.isArray(value) && value.every(isText), is: 'a list of texts' };

/** Whether the value is an address with one of these schemes, e.g. `redis:`. */
export function isAddressOf(value: unknown, ...schemes: readonly string[]): boolean {
  return typeof value === 'string' && URL.canParse(value) && schemes.includes(new URL(value).protocol);
}

/** Whether the value is a non-empty list of valid items. */
export function isListOf(value: unknown, holds: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.length > 0 && value.every(holds);
}

/**
 * Checks the options of a connector before it opens anything, so that typos are neither ignored nor found at the first
 * object.
 * @throws ClusterError `bad_options`
 */
export function checkConnector<Options extends ConnectorSeams>(
  kind: string,
  options: Options,
  rules: Rules<Omit<Options, 'name' | keyof ConnectorSeams>>,
  needed: readonly (keyof typeof rules)[] = [],
): void {
  checkOptions(options, { ...common, ...rules }, { of: `the ${kind} connector` });
  const missing = needed.find((name) => options[name] === undefined);
  if (missing === undefined) return;
  const sentence = `The ${kind} connector needs ${String(missing)}, ${rules[missing].is}.`;
  throw new ClusterError('bad_options', sentence, { detail: String(missing) });
}
