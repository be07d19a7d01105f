import { ClusterError } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import type { ControlRequest } from './control-request-limiter.ts';
import { ControlRequestLimiter } from './control-request-limiter.ts';

/** Questions that record their events, with a limit of two open ones. */
function bench(): {
  limiter: ControlRequestLimiter<string>;
  told: string[];
  ask(name: string): ControlRequest<string>;
} {
  const limiter = new ControlRequestLimiter<string>(2);
  const told: string[] = [];
  const ask = (name: string): ControlRequest<string> => {
    const request = {
      ask: (id: number) => void told.push(`${name} is ${id}`),
      answered: (answer: string) => void told.push(`${name}: ${answer}`),
      over: ({ code }: ClusterError) => void told.push(`${name}: ${code}`),
    };
    limiter.ask(request);
    return request;
  };
  return { limiter, told, ask };
}

describe('Questions beyond the limit of a node', () => {
  it('wait for their turn, in order', () => {
    const { limiter, told, ask } = bench();
    for (const name of ['a', 'b', 'c', 'd']) ask(name);
    expect(told).toEqual(['a is 1', 'b is 2']);
    limiter.answered(2, 'yes');
    limiter.answered(1, 'no');
    expect(told.slice(2)).toEqual(['b: yes', 'c is 3', 'a: no', 'd is 4']);
  });

  it('are not sent if they were given up in the queue', () => {
    const { limiter, told, ask } = bench();
    const [, , c] = ['a', 'b', 'c', 'd'].map(ask);
    limiter.giveUp(c as ControlRequest<string>);
    limiter.answered(1, 'yes');
    expect(told.slice(2)).toEqual(['a: yes', 'd is 3']);
  });

  it('also wait for the answers to requests that were given up, which the node still has open', () => {
    const { limiter, told, ask } = bench();
    const [a] = ['a', 'b', 'c'].map(ask);
    limiter.giveUp(a as ControlRequest<string>);
    expect(told).toEqual(['a is 1', 'b is 2']);
    limiter.answered(1, 'late');
    limiter.answered(1, 'once more');
    expect(told.slice(2)).toEqual(['c is 3']);
  });

  it('fail with the session, sent or not, except those that were given up', () => {
    const { limiter, told, ask } = bench();
    const [a] = ['a', 'b', 'c'].map(ask);
    limiter.giveUp(a as ControlRequest<string>);
    limiter.over(new ClusterError('down', 'gone'));
    limiter.answered(2, 'late');
    expect(told.slice(2)).toEqual(['b: down', 'c: down']);
  });
});
