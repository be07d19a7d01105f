// Formats the errors of jobs and of their module for the terminal of `muster dev`.

import { orUndefined } from '@muster/base';
import { isOfQueue } from '@muster/rexi';
import { relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { printable } from '@muster/base/text';

/** A path as people write it: from the working directory if the file is below it. */
export function shortPath(path: string): string {
  const short = relative(resolve('.'), path);
  return short.startsWith('..') ? path : short;
}

/**
 * An error that a jobs module caused while it was loaded: the code in question if Node shows it, the message, and those stack frames that are
 * in files of the module.
 */
export function loadError(error: unknown, files: ReadonlySet<string>): string {
  const { cause = error } = error as { readonly cause?: unknown };
  const { stack, message } = cause as Partial<Error>;
  const lines = (stack ?? message ?? String(cause)).split(/\r?\n/).map(withPaths);
  const isOwn = (line: string): boolean =>
    !/^ {4}at /.test(line) || [...files].some((file) => line.includes(`${shortPath(file)}:`));
  return lines.filter(isOwn).map(printable).join('\n').trimEnd();
}

/** Replaces URLs of files by short paths. They may contain parentheses and apostrophes. */
function withPaths(line: string): string {
  return line.replaceAll(/file:\/\/(?:\S+?(?=:\d)|\S*[^\s()'",])/g, (url) => {
    return orUndefined(() => shortPath(fileURLToPath(url))) ?? url;
  });
}

/** A node's record of a failed job. */
export interface Failure {
  readonly job: string;
  readonly code: string;
  readonly why: string;
  /** `/srv/app/jobs.mjs:12:9` */
  readonly where?: string;
}

export function jobError(node: string, { job, code, why, where }: Failure): string {
  const what = code === 'job_failed' ? why : `${code}: ${why}`;
  return printable(`${job} failed on ${node}: ${what}`) + (where === undefined ? '' : `\n    at ${shortPath(where)}`);
}

/** A warning of a node, with what it is about and why. */
export function warning(node: string, message: string, facts: Readonly<Record<string, unknown>>): string {
  const { actor, job, why, cause, line } = facts;
  const about = actor ?? job;
  const parts = [node, typeof about === 'string' ? `${message} (${about})` : message, why ?? cause ?? line];
  return printable(parts.filter((part) => typeof part === 'string').join(': '));
}

/** The user's own jobs, without the messages of queues. */
export function jobList(jobs: readonly string[]): string {
  const all = new Set(jobs);
  return jobs.filter((job) => !isOfQueue(job, all)).join(', ');
}
