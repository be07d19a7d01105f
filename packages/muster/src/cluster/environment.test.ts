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

it('The environment gives certificates to its own nodes and to wss://, but not to ws://', () => {
  const all = { MUSTER_NODES: 'dns:a:1', MUSTER_TLS_CA: 'ca', MUSTER_TLS_CERT: 'cert', MUSTER_TLS_KEY: 'key' };
  const tls = { ca: 'ca', cert: 'cert', key: 'key' };
  expect(withEnvironment({ secret: 'own' }, all).tls).toEqual(tls);
  expect(withEnvironment({ secret: 'own', nodes: ['wss://a:1'] }, all).tls).toEqual(tls);
  expect(withEnvironment({ secret: 'own', nodes: ['ws://a:1'] }, all).tls).toBeUndefined();
  expect(withEnvironment({ secret: 'own' }, { ...all, ...env }).tls).toBeUndefined();
});
