/* oxlint-disable no-restricted-globals, no-console -- a command's own process: its output and its exit status */
// Output and handling of bad flags, shared by `muster-sim`, `muster-chaos` and `muster-differ`.
import { ClusterError, isInteger } from '@muster/base';
import { badUsage } from '@muster/base/cli';

const hint = ' (see --help)';

process.stdout.on('error', () => process.exit(1)); // The reader has closed the pipe.
export const say = (line: string): void => void process.stdout.write(`${line}\n`);

/** @throws ClusterError `bad_options` for anything but a non-negative integer. */
export function wholeNumber(text: string, name: string): number {
  const value = Number(text);
  if (text !== '' && isInteger(value)) return value;
  throw badUsage(`--${name} must be a non-negative integer; got "${text}".`);
}

/** Returns the result of `run`. For an invalid command line, prints the reason and exits with code 2. */
export async function orRefuse<T>(program: string, run: () => T | Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof ClusterError && error.code === 'bad_options')) throw error;
    console.error(`${program}: ${error.message.replace(hint, '')}${hint}`);
    return process.exit(2);
  }
}
