import { badUsage, flag, parseCommandLine, parseSize, storePath, text } from '@muster/base/cli';
import { isStoreFile, readStoreFile } from '../backend/store-file.ts';
import type { ServerSettings } from '../server/settings.ts';
import { policies, type WhenFull } from '../server/room.ts';

export const usage = `muster-objects: keeps values in memory for all processes of a user on this machine.

  muster-objects --secret FILE [options]

  --secret FILE        file (mode 0600) with the secret that clients use
  --name NAME          its name, if there are several (default objects)
  --listen ADDRESS     address for other machines: wss://host:port, or ws:// (default: none)
  --advertise H:P      host:port that other machines dial, if that differs
  --budget SIZE        most bytes in memory: a number, or one with KiB, MiB, GiB, kB, MB or GB (default 1GiB)
  --largest SIZE       most bytes of one object (default: the budget, at most 1GiB)
  --when-full POLICY   refuse new objects (default), evict those without owner, or spill to disk
  --spill WHERE        directory for spilled objects, used by nothing else (mode 0700), or a .json file (mode 0600) that
                       describes a connector: {"kind": "redis", "url": "redis://…"}
  --spill-to KIND      how a directory keeps them: file (default) or lmdb, which needs the package lmdb
  --tls-ca FILE        certificate of the authority; with the next two, for wss://
  --tls-cert FILE      certificate of this server, with CN=NAME and OU=worker
  --tls-key FILE       the key of that certificate (mode 0600)
  --plaintext          listen beyond loopback without encryption
  --metrics-port PORT  answers GET /metrics on loopback; HOST:PORT for other machines; 0 takes a free port
  --help, --version`;

export interface ObjectsOptions extends Omit<ServerSettings, 'secret'> {
  /** The file with the secret. */
  readonly secret: string;
  readonly only: 'help' | 'version' | 'owned' | undefined;
}

/** Reads the command line. @throws ClusterError `bad_options` with an explanation */
export function readOptions(argv: readonly string[]): ObjectsOptions {
  const { values } = parse(argv);
  const only = values.owned ? 'owned' : values.help ? 'help' : values.version ? 'version' : undefined;
  if (values.secret === undefined && only === undefined) throw badUsage('--secret is missing (see --help).');
  const whenFull = policy(values['when-full'], values.spill);
  return {
    only,
    secret: values.secret ?? '',
    server: values.name,
    listen: values.listen,
    advertise: values.advertise,
    plaintext: values.plaintext ?? false,
    budget: size('budget', values.budget),
    largest: size('largest', values.largest),
    whenFull,
    spill: spill(storePath('spill', values.spill), values['spill-to']),
    tls: certificates(values),
    metrics: pageAddress(values['metrics-port']),
  };
}

/** The type is inferred, because the result of `parseArgs` has no shorter name. */
function parse(argv: readonly string[]) {
  const options = {
    secret: text,
    name: text,
    listen: text,
    advertise: text,
    budget: text,
    largest: text,
    'when-full': text,
    spill: text,
    'spill-to': text,
    'tls-ca': text,
    'tls-cert': text,
    'tls-key': text,
    plaintext: flag,
    'metrics-port': text,
    owned: flag,
    help: flag,
    version: flag,
  };
  return parseCommandLine({ args: [...argv], options });
}

function policy(text: string | undefined, directory: string | undefined): WhenFull | undefined {
  if (text !== undefined && !policies.includes(text as WhenFull)) {
    throw badUsage(`--when-full must be one of ${policies.join(', ')}; got ${text}.`);
  }
  if (text === 'spill' && directory === undefined) throw badUsage('--when-full spill needs --spill DIR.');
  if (text !== 'spill' && directory !== undefined) throw badUsage('--spill DIR needs --when-full spill.');
  return text as WhenFull | undefined;
}

function spill(directory: string | undefined, kind: string = 'file'): ServerSettings['spill'] {
  if (directory === undefined) return undefined;
  if (isStoreFile(directory)) return { name: 'spill', ...readStoreFile('spill', directory) };
  if (kind === 'file') return { kind, name: 'spill', directory };
  if (kind === 'lmdb') return { kind, name: 'spill', directory, fsync: false };
  throw badUsage(`--spill-to must be file or lmdb; got ${kind}.`);
}

function pageAddress(text: string | undefined): ServerSettings['metrics'] {
  if (text === undefined) return undefined;
  const [, host, digits = ''] = /^(?:(.+):)?(\d{1,5})$/.exec(text) ?? [];
  const port = Number(digits);
  if (digits === '' || port > 65_535) throw badUsage(`--metrics-port must be a port, or HOST:PORT; got ${text}.`);
  return host === undefined ? { port } : { port, host: host.replace(/^\[(.*)\]$/, '$1') };
}

function size(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = parseSize(text);
  if (value !== undefined) return value;
  throw badUsage(`--${name} must be a number of bytes, or one with KiB, MiB, GiB, kB, MB or GB; got ${text}.`);
}

function certificates(values: { 'tls-ca'?: string; 'tls-cert'?: string; 'tls-key'?: string }): ServerSettings['tls'] {
  const { 'tls-ca': ca, 'tls-cert': cert, 'tls-key': key } = values;
  if (ca === undefined && cert === undefined && key === undefined) return undefined;
  if (ca !== undefined && cert !== undefined && key !== undefined) return { ca, cert, key };
  throw badUsage('Give --tls-ca, --tls-cert and --tls-key together.');
}
