import { expect, it } from 'vitest';
import { withEnvironment } from './environment.ts';

const env = { MUSTER_NODES: 'ws://a:1, ws://b:2', MUSTER_SECRET_FILE: 'missing' };

it('The environment gives only what the options leave out', () => {
  expect(withEnvironment({ secret: 'own' }, env)).toEqual({ nodes: ['ws://a:1', 'ws://b:2'], secret: 'own' });
  expect(withEnvironment({ nodes: [], secret: 'own' }, env).nodes).toEqual([]);
  expect(() => withEnvironment({ nodes: [] }, env)).toThrow('The file "missing" cannot be read');
});

it('Without an option and its variable, the error names the variable', () => {
  expect(() => withEnvironment({}, {})).toThrow('MUSTER_NODES');
  expect(() => withEnvironment({ nodes: [] }, {})).toThrow('MUSTER_SECRET_FILE');
});
