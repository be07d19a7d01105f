// The flags of `muster-objects`: their help text, and their conversion to the settings of an object server.

import {
  badUsage,
  byteSize,
  certificatesOf,
  choice,
  group,
  helpText,
  needed,
  option,
  portAddress,
  readFlags,
  storePath,
  tlsFlags,
  toggle,
} from '@muster/base/cli';
import { isStoreFile, readStoreFile } from '../backend/store-file.ts';
import type { ServerSettings } from '../server/settings.ts';
import { policies } from '../server/memory-evictor.ts';

const flags = {
  ...group('The server', {
    secret: option('FILE', 'file (mode 0600) with the secret that clients use'),
    name: option('NAME', 'its name, if there are several (default objects)', String),
    listen: option('ADDRESS', 'address for other machines: wss://host:port, or ws:// (default: none)', String),
    advertise: option('H:P', 'host:port that other machines dial, if that differs', String),
    plaintext: toggle('listens beyond loopback without encryption'),
    'metrics-port': option(
      'PORT',
      'answers GET /metrics on loopback; HOST:PORT for other machines; 0 takes a free port',
      portAddress,
    ),
  }),
  ...group('TLS', tlsFlags('certificate of this server, with CN=NAME and OU=worker')),
  ...group('Memory', {
    budget: option('SIZE', 'most bytes: a number, or one with KiB, MiB, GiB, kB, MB or GB (default 1GiB)', byteSize),
    largest: option('SIZE', 'most bytes of one object (default: the budget, at most 1GiB)', byteSize),
    'when-full': option('POLICY', 'refuse new objects (default), evict unowned ones, or spill', choice(policies)),
    spill: option(
      'WHERE',
      'directory for spilled objects, used by nothing else (mode 0700), or a .json file (mode 0600) that describes a connector: {"kind": "redis", "url": "redis://…"}',
      storePath,
    ),
    'spill-to': option('KIND', 'how a directory keeps them: file, or lmdb with the package lmdb', String, 'file'),
  }),
  version: toggle('prints the version'),
  owned: toggle(''), // Only `startObjectServer` passes it.
};

export function usage(columns?: number): string {
  const about = 'muster-objects: keeps values in memory for all processes of a user on this machine.';
  return helpText({ about, forms: { 'muster-objects --secret FILE [options]': '' }, flags }, columns);
}

export interface ObjectsOptions extends Omit<ServerSettings, 'secret'> {
  /** The file with the secret. */
  readonly secret: string;
  readonly only: 'help' | 'version' | 'owned' | undefined;
}

/**
 * Parses the command line of `muster-objects`.
 * @throws ClusterError `bad_options` with an explanation
 */
export function readOptions(argv: readonly string[]): ObjectsOptions {
  const values = readFlags(argv, flags);
  const { name: server, listen, advertise, plaintext, budget, largest, 'when-full': whenFull } = values;
  const only = (['owned', 'help', 'version'] as const).find((name) => values[name]);
  const secret = only === undefined ? needed(values, 'secret') : '';
  if (whenFull === 'spill' && values.spill === undefined) throw badUsage('--when-full spill needs --spill DIR.');
  if (whenFull !== 'spill' && values.spill !== undefined) throw badUsage('--spill DIR needs --when-full spill.');
  return {
    ...{ only, secret, server, listen, advertise, plaintext, budget, largest, whenFull },
    spill: spill(values.spill, values['spill-to']),
    tls: certificatesOf(values),
    metrics: values['metrics-port'],
  };
}

function spill(directory: string | undefined, kind: string): ServerSettings['spill'] {
  if (directory === undefined) return undefined;
  if (isStoreFile(directory)) return { name: 'spill', ...readStoreFile('spill', directory) };
  if (kind === 'file') return { kind, name: 'spill', directory };
  if (kind === 'lmdb') return { kind, name: 'spill', directory, fsync: false };
  throw badUsage(`--spill-to must be file or lmdb; got ${kind}.`);
}
