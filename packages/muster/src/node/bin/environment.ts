// Helpers for the flags `--env-file` and `--node-options` of `muster-worker`.
import { ClusterError } from '@muster/rexi';
import { readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';

/**
 * Adds the variables of files to the environment, like `node --env-file`. Later files replace variables of earlier ones, but not those
 * that were already set.
 * @throws ClusterError `bad_options` for a file that cannot be read.
 */
export function loadEnvFiles(files: readonly string[]): void {
  const found = Object.assign({}, ...files.map(variablesIn)) as NodeJS.Dict<string>;
  for (const [name, value] of Object.entries(found)) process.env[name] ??= value;
}

function variablesIn(file: string): NodeJS.Dict<string> {
  try {
    return parseEnv(readFileSync(file, 'utf8'));
  } catch (error) {
    const text = `The file "${file}" cannot be read: ${(error as Error).message}`;
    throw new ClusterError('bad_options', text, { detail: 'envFile', cause: error });
  }
}

/** Splits options like Node splits `NODE_OPTIONS`: at spaces, except within double quotes or after a backslash. */
export function splitOptions(text: string): string[] {
  return (text.match(/(?:[^\s"\\]|\\.|"(?:[^"\\]|\\.)*")+/g) ?? []).map((option) =>
    option.replaceAll(/\\(.)|"/g, '$1'),
  );
}
