import { describe, expect, it } from 'vitest';
import type { NodeSample } from '../wire/events.ts';
import type { Signs } from './health.ts';
import { problemsOf, worst } from './health.ts';

function node(id: string, facts: Partial<NodeSample> = {}): NodeSample {
  const none = { running: 0, waiting: 0, sessions: 0, uptime: 1_000, most: 8, busy: 0, done: 0, failed: 0 };
  return { id, address: `ws://${id}:1`, labels: {}, state: 'up', level: 'good', ...none, ...facts };
}

function signs(facts: Partial<Signs>): Signs {
  return { nodes: [node('a'), node('b')], failures: [], late: [], avoided: [], full: [], ...facts };
}

const inWords = (facts: Partial<Signs>): string[] =>
  problemsOf(signs(facts)).map(({ level, text }) => `${level}: ${text}`);

describe('The verdict on a cluster', () => {
  it('has no problems while all nodes answer and jobs end well', () => {
    const nodes = [node('a', { running: 60, busy: 8, done: 5_000, failed: 3 }), node('b')];
    expect(problemsOf(signs({ nodes }))).toEqual([]);
    expect(worst([])).toBe('good');
  });

  it.each<[string, Partial<Signs>]>([
    ['bad: a does not answer', { nodes: [node('a', { state: 'lost' }), node('b')] }],
    ['bad: a and b do not answer', { nodes: [node('a', { state: 'lost' }), node('b', { state: 'lost' }), node('c')] }],
    ['bad: No node answers', { nodes: [node('a', { state: 'lost' }), node('b', { state: 'lost' })] }],
    ['bad: a: The lane "x" is down.', { nodes: [node('a', { trouble: 'The lane "x" is down.' })] }],
    ['warn: 10 % of all jobs fail: 10 in the last minute', { nodes: [node('a', { done: 90, failed: 10 })] }],
    ['bad: 50 % of all jobs fail: 10 in the last minute', { nodes: [node('a', { done: 10, failed: 10 })] }],
    ['warn: 200 jobs wait for a', { nodes: [node('a', { running: 8, waiting: 200 })] }],
    ['warn: Clean-up on a took 7.2 s; at most 5.5 s are expected', { late: [{ node: 'a', ms: 7_200, most: 5_500 }] }],
    ['warn: 2 services avoid b', { avoided: [{ node: 'b', services: 2 }] }],
    ['warn: The objects of b fill 95 % of their room', { full: [{ node: 'b', used: 0.95 }] }],
    ['bad: There is no list of nodes', { nodes: [], unlisted: 'the file is missing' }],
    ['warn: The nodes run mixed releases', { nodes: [node('a', { release: 'v1' }), node('b', { release: 'v2' })] }],
    [
      'warn: The last reload of a has failed',
      { nodes: [node('a', { release: 'v1', reloadFailure: 'no' }), node('b')] },
    ],
    ['note: b drains', { nodes: [node('a'), node('b', { state: 'draining' })] }],
  ])('says "%s"', (sentence, facts) => {
    expect(inWords(facts)).toEqual([sentence]);
  });

  it('names at most three nodes, and begins with what is worst', () => {
    const lost = Array.from({ length: 5 }, (_, i) => node(`w${i + 1}`, { state: 'lost' }));
    const found = problemsOf(signs({ nodes: [...lost, node('x', { state: 'draining' })] }));
    expect(found.map(({ text }) => text)).toEqual(['5 nodes (w1, w2, …) do not answer', 'x drains']);
    expect(worst(found)).toBe('bad');
  });

  it('ignores a few failures, which say nothing about the cluster', () => {
    expect(inWords({ nodes: [node('a', { done: 0, failed: 4 })] })).toEqual([]);
  });

  it('gives a failure of the job that fails most as an example', () => {
    const failures = [{ job: 'thumb', code: 'job_failed', text: 'no such image', count: 9 }];
    const [found] = problemsOf(signs({ nodes: [node('a', { failed: 10 })], failures }));
    expect(found).toMatchObject({ hint: 'For example: thumb, job_failed: no such image', view: 'errors' });
  });
});
