// The policies of a multi connector: which objects each of its connectors accepts, and on which machines it is open.

import { checkOptions, type Rule, type Rules } from '@muster/base';
import { texts } from '../backend/connector-rules.ts';

/** Which objects a connector accepts, and where it is open. Absent options allow everything. */
export interface Policy {
  /** In bytes, inclusive. */
  readonly minSize?: number;
  readonly maxSize?: number;
  /** Accepts objects whose tags are all in this list. */
  readonly subsetTags?: readonly string[];
  /** Accepts objects that have all of these tags. */
  readonly supersetTags?: readonly string[];
  /** The machines on which the connector is open. `*` stands for any characters. It is inactive on others. */
  readonly hosts?: readonly string[];
  /** The zones in which the connector is open, as full names. */
  readonly zones?: readonly string[];
  /** Higher values come first; equal ones in the order of the list. Default: 0. */
  readonly priority?: number;
}

/** The location of this process. */
export interface ProcessLocation {
  readonly host: string;
  readonly zone?: string | undefined;
}

const aNumber: Rule = { holds: Number.isFinite, is: 'a number' };

const rules: Rules<Policy> = {
  minSize: aNumber,
  maxSize: aNumber,
  subsetTags: texts,
  supersetTags: texts,
  hosts: texts,
  zones: texts,
  priority: aNumber,
};

/** Checks a policy, so that a typo does not accept everything. @throws ClusterError `bad_options` */
export function checkPolicy(policy: Policy): void {
  checkOptions(policy, rules, { of: 'the policy of a connector', within: 'policy.' });
}

/** Whether the connector is open here. A policy with zones excludes processes without a zone. */
export function isOpenAt({ hosts, zones }: Policy, { host, zone }: ProcessLocation): boolean {
  if (hosts !== undefined && !hosts.some((name) => matches(name, host))) return false;
  return zones === undefined || (zone !== undefined && zones.includes(zone));
}

/**
 * Whether the connector accepts an object. `size` is undefined for a later object, which is only accepted without size
 * limits.
 */
export function accepts(policy: Policy, size: number | undefined, tags: readonly string[]): boolean {
  const { minSize = 0, maxSize = Infinity, subsetTags, supersetTags } = policy;
  if (size === undefined ? minSize > 0 || maxSize < Infinity : size < minSize || size > maxSize) return false;
  if (subsetTags !== undefined && !tags.every((tag) => subsetTags.includes(tag))) return false;
  return supersetTags === undefined || supersetTags.every((tag) => tags.includes(tag));
}

/** Matches a name against a pattern with `*`. It uses no regular expression, which a config could make run forever. */
function matches(pattern: string, name: string): boolean {
  const [first = '', ...rest] = pattern.split('*');
  const last = rest.pop();
  if (last === undefined) return name === pattern;
  if (!name.startsWith(first) || !name.endsWith(last) || name.length < first.length + last.length) return false;
  let at = first.length;
  for (const part of rest) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return at <= name.length - last.length;
}
