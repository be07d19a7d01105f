import type { Child } from '@muster/testkit/chaos';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { spawnNode } from './child.ts';
import { compileIn } from './compiler.ts';
import { installMuster } from './installed.ts';
import { type Lab, withoutSpares } from './lab.ts';
import { root } from './root.ts';

/** Copies the examples into a lab, beside the package that users install. */
export function examplesIn(lab: Lab) {
  const copies = join(lab.dir, 'examples');
  cpSync(join(root, 'examples'), copies, { recursive: true, verbatimSymlinks: true });
  installMuster(copies);

  /** Starts Node in a project. It is killed when its test ends. */
  function node(project: string, words: readonly string[], more: NodeJS.ProcessEnv = {}): Child {
    const [cwd, env] = [join(copies, project), { ...lab.env, NODE_OPTIONS: withoutSpares, ...more }];
    const program = spawnNode(words, { cwd, env });
    onTestFinished(() => void program.signal('SIGKILL'));
    return program;
  }

  /** What follows the command in the script `start` of a project. */
  function wordsOf(project: string): string[] {
    const text = readFileSync(join(copies, project, 'package.json'), 'utf8');
    return (JSON.parse(text) as { scripts: { start: string } }).scripts.start.split(' ').slice(1);
  }

  /** Starts what `npm start` does in a project. */
  function start(project: string, env: NodeJS.ProcessEnv = {}, args: readonly string[] = []): Child {
    return node(project, [...wordsOf(project), ...args], { SECRET: lab.secretFile, ...env });
  }

  /** What the compiler says of a project. The test of the pages checks the declarations, with the same options. */
  function compile(project: string): string {
    return compileIn(join(copies, project), '--skipLibCheck');
  }

  return { copies, node, wordsOf, start, compile };
}
