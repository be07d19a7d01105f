import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Terminal } from '../../tools/cli/src/command.ts';
import { main } from '@muster/cli';
import { root } from './root.ts';
import { within } from './wait.ts';

/** What a command has printed, and how it has ended. */
export interface Said {
  readonly output: string;
  readonly errors: string;
  readonly ending?: { readonly code: number | null } | undefined;
}

/** Runs `muster` to its end in this process. A process of its own costs more than most commands do. */
export async function muster(...words: readonly string[]): Promise<Said> {
  let [output, errors] = ['', ''];
  const terminal: Terminal = {
    out: (text) => void (output += text),
    err: (text) => void (errors += text),
    isScreen: false,
    pause,
    end: new AbortController().signal,
  };
  const code = await within(`muster ${words.join(' ')} has ended`, 60_000, main([...words], terminal, String));
  return { output, errors, ending: { code } };
}

/** The exit code of a command, and all that it has printed. */
export async function codeAndText(...words: readonly string[]): Promise<string> {
  const { ending, output, errors } = await muster(...words);
  return `${ending?.code} ${output}${errors}`;
}

/** The exit code of `muster actors` as a process, and what it has printed. */
export function actors(...words: readonly string[]): Promise<string> {
  const command = [join(root, 'lib/cli/bin/muster.js'), 'actors', ...words];
  return new Promise((resolve) => {
    execFile(process.execPath, command, (error, out, err) => resolve(`${error?.code ?? 0} ${out}${err}`));
  });
}
