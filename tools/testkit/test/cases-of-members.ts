import type { Case, Line } from './history.ts';
import { history } from './history.ts';

const end: Line = [120_000, 'world', 'over', { peak: 0 }];
const nodeUp: Line = [1, 'w1', 'node-up', { life: 'w' }];
const lifeBegins: Line = [500, 'c1', 'coordinator-up', { life: 1 }];
const listed = (ms: number, ...nodes: readonly string[]): Line => [ms, 'c1', 'listed', { life: 1, nodes }];
const ofNode = (ms: number, what: string): Line => [
  ms,
  'c1',
  `node-${what}`,
  { life: 1, incarnation: 'c', node: 'w1', session: 1 },
];
const sessionUp = (ms: number): Line => [
  ms,
  'c1',
  'session-up',
  { life: 1, incarnation: 'c', node: 'w1', session: 1, bound: 6_000 },
];
const guardianForgot = (ms: number): Line => [
  ms,
  'c1',
  'guardian-forgotten',
  { incarnation: 'c', address: 'ws://w1:7101' },
];

/** What invariants about the nodes that a coordinator knows say of a history that satisfies them and one that breaks them. */
export const casesOfMembers: Readonly<Record<string, Case>> = {
  answeringNodesStay: {
    holds: history(listed(1_000, 'w1'), listed(2_000), ofNode(62_000, 'retired'), end),
    breaks: history(listed(1_000, 'w1'), listed(2_000), listed(9_000, 'w1'), ofNode(62_000, 'retired'), end),
  },
  listedNodesWork: {
    holds: history(nodeUp, lifeBegins, listed(1_000, 'w1'), sessionUp(20_000), end),
    breaks: history(nodeUp, lifeBegins, listed(1_000, 'w1'), sessionUp(30_000), end),
  },
  guardiansKeepForgottenNodes: {
    holds: history(ofNode(62_000, 'forgotten'), guardianForgot(68_100), end),
    breaks: history(ofNode(62_000, 'forgotten'), guardianForgot(62_100), end),
  },
};
