import { option, readFlags } from '@muster/base/cli';
import { expect, it } from 'vitest';
import { lookingFlags } from './looking.ts';
import { located } from './whereabouts.ts';

const dev = { pid: 1, nodes: ['ws://d1', 'ws://d2'], secret: 'of-dev' };
const env = { MUSTER_NODES: 'ws://e', MUSTER_SECRET_FILE: 'of-env' };

it.each([
  ['takes its options first', '--nodes ws://o --secret own', env, ['ws://o', 'own']],
  ['takes the environment before muster dev', '', env, ['ws://e', 'of-env']],
  ['finds muster dev with its secret', '', { MUSTER_SECRET_FILE: 'of-env' }, ['ws://d1,ws://d2', 'of-dev']],
  ['has that secret for one of these nodes', '--nodes ws://d2', {}, ['ws://d2', 'of-dev']],
  ['has it for no other node', '--nodes ws://d1,ws://o', {}, ['ws://d1,ws://o', undefined]],
  ['adds no secret to the key of a role', '--role-key key', env, ['ws://e', undefined]],
  ['adds no nodes to those that dial', '--through host:1', env, [undefined, 'of-env']],
  ['adds nothing to a data directory', '--data here', env, [undefined, undefined]],
])('A command %s', (_what, line, variables, found) => {
  const args = located(
    readFlags(line.split(' ').filter(Boolean), { ...lookingFlags, data: option('DIR', '') }),
    dev,
    variables,
  );
  expect([args.nodes, args.secret]).toEqual(found);
});

it('A command takes the secret of the environment if muster dev has none to share', () => {
  const args = located(readFlags([], lookingFlags), { ...dev, secret: undefined }, { MUSTER_SECRET_FILE: 'of-env' });
  expect([args.nodes, args.secret]).toEqual(['ws://d1,ws://d2', 'of-env']);
});

it.each([
  ['takes its certificates from the environment', '--nodes wss://a', ['ca', 'cert', 'key', 'pin']],
  ['takes them for a source of lists, after its flags', '--nodes dns:a --tls-key own', ['ca', 'cert', 'own', 'pin']],
  ['takes none for nodes without TLS', '--nodes ws://a', [undefined, undefined, undefined, undefined]],
])('A command %s', (_what, line, found) => {
  const variables = { MUSTER_TLS_CA: 'ca', MUSTER_TLS_CERT: 'cert', MUSTER_TLS_KEY: 'key', MUSTER_TLS_PIN: 'pin' };
  const args = located(readFlags(line.split(' '), lookingFlags), dev, variables);
  expect([args['tls-ca'], args['tls-cert'], args['tls-key'], args['tls-pin']]).toEqual(found);
});
