import { ClusterError } from '@muster/base';
import { badUsage, defined, option, type Given } from '@muster/base/cli';
import { printable } from '@muster/base/text';
import type { Cluster } from 'muster';
import type { StreamOptions } from '@muster/coordinator';
import { JobError, valueExpected } from '@muster/rexi';
import { inspect } from 'node:util';
import { command, jsonArguments, milliseconds, type Terminal } from './command.ts';
import { clusterOf, followStoredMap, serviceFlags } from './looking.ts';

const flags = {
  node: option('NAME', 'the node that runs it (default: any)'),
  timeout: option('MS', 'milliseconds for the job (default: no limit)', milliseconds(1)),
  ...serviceFlags(),
};

/** `muster call`: runs a job, and prints its value or rows as JSON. */
export const call = command({
  says: 'runs a job, and prints its value or its rows',
  about:
    'runs a job, and prints its value or its rows as JSON, one to a line. Its log, progress and error go to standard error. Ctrl-C cancels it.',
  forms: { 'muster call JOB [JSON] [options]': `as in: muster call resize '{"width":320}'` },
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    const [job, json, ...more] = args.words;
    if (job === undefined || more.length > 0)
      throw badUsage(`Name one job, and quote its arguments: muster call resize '{"width":320}' (see --help).`);
    const given = jsonArguments(json);
    const options = optionsOf(args, terminal);
    await using cluster = await clusterOf(args);
    followStoredMap(cluster, terminal);
    try {
      for await (const value of resultsOf(cluster, job, given, options)) terminal.out(`${jsonLine(value)}\n`);
      return 0;
    } catch (error) {
      if (!(error instanceof JobError)) throw error;
      const lines = inspect(error.cause ?? error).split('\n');
      terminal.err(`muster call: ${printable(error.text)}\n${lines.map(printable).join('\n')}\n`);
      return 1;
    }
  },
});

type Options = Pick<StreamOptions, 'signal' | 'timeout' | 'onLog' | 'onProgress'> & { readonly node?: string };

function optionsOf({ node, timeout }: Given<typeof flags>, { end, err }: Terminal): Options {
  return {
    ...defined({ node, timeout }),
    signal: end,
    onProgress: (value) => err(`progress: ${jsonLine(value)}\n`),
    onLog(line) {
      const { message, fields } = line as { readonly message: string; readonly fields?: object };
      err(`${printable(message)}${fields === undefined ? '' : ` ${jsonLine(fields)}`}\n`);
    },
  };
}

async function* resultsOf(cluster: Cluster, job: string, args: unknown, options: Options): AsyncGenerator {
  try {
    const value = await cluster.call(job, args, options);
    if (value !== undefined) yield value;
  } catch (error) {
    if (!saysRows(error)) throw error;
    yield* cluster.stream(job, args, options);
  }
}

/**
 * Whether the error says that the job yields rows. Nodes know that of a generator; a function that returns one shows it
 * only when called.
 */
function saysRows(error: unknown): boolean {
  if (!(error instanceof ClusterError)) return false;
  const { code } = (error.cause ?? {}) as { readonly code?: unknown };
  return code === valueExpected || (error.code === 'bad_options' && error.text.includes('is a generator'));
}

/**
 * Formats a value as one line of JSON. Plain `JSON.stringify` would throw for a bigint, and show a Map, a Set or an
 * error as `{}`.
 */
export function jsonLine(value: unknown): string {
  return JSON.stringify(value ?? null, function (this: Record<string, unknown>, key, made: unknown) {
    const part = this[key];
    if (typeof part === 'bigint' || (typeof part === 'number' && !Number.isFinite(part))) return String(part);
    if (part instanceof Uint8Array) return Buffer.from(part).toString('base64');
    if (part instanceof ArrayBuffer) return Buffer.from(part).toString('base64');
    if (part instanceof Map || part instanceof Set || ArrayBuffer.isView(part)) return [...(part as Iterable<unknown>)];
    return part instanceof Error ? Object.assign({ name: part.name, message: part.message }, part) : made;
  });
}
