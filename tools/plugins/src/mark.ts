// The first step of all build plugins: replaces the jobs module in each call of `Cluster.start` with a plan.
import { badOptions, warn } from '@muster/base';
import { readFileSync } from 'node:fs';
import { extname } from 'node:path';
import { byPosition, markOf, moduleOf, planPrefix, SourceFile } from 'muster/internal';
import type { Project, Syntax } from 'muster/internal';

const scripts = new Set(['.js', '.jsx', '.mjs', '.cjs', '.ts', '.tsx', '.mts', '.cts']);
const components = new Set(['.astro', '.svelte', '.vue', '.mdx']);
const start = 'muster.Cluster.start';

/**
 * Line numbers do not change, so source maps stay valid. Undefined: the file has no such call.
 * @throws ClusterError `bad_options` for a call whose jobs module is not known before it runs
 */
export function markCalls(code: string, id: string, project: Project): string | undefined {
  const file = fileOf(id);
  return scripts.has(extname(file)) ? markFile(code, file, project) : undefined;
}

/** Like `markCalls`, for the JavaScript into which a framework has compiled a component. */
export function markComponent(code: string, id: string, project: Project): string | undefined {
  const file = fileOf(id);
  return components.has(extname(file)) ? markFile(code, file, project) : undefined;
}

function fileOf(id: string): string {
  return id.replace(/\?.*/, '');
}

function markFile(code: string, file: string, project: Project): string | undefined {
  if (file.includes('node_modules') || code.includes(planPrefix)) return undefined;
  if (!code.includes('Cluster') || !code.includes('start')) return undefined;
  const source = new SourceFile(file, code);
  let count = 0;
  for (const node of source.nodes.toSorted(byPosition)) {
    const callee = source.nameOf(node.callee);
    const [jobs] = node.arguments ?? [];
    // A module of the project may export Muster's class again, and a framework may import it automatically.
    const mayStart = jobs !== undefined && callee?.endsWith('.Cluster.start') === true;
    const path = mayStart ? source.pathOf(jobs) : undefined;
    if (jobs !== undefined && path !== undefined) {
      count += 1;
      const mark = markOf({ ...project, source: moduleOf(path), call: `${file} ${count}` });
      source.replace(jobs, `{ musterPlan: '${mark}', load: __musterLoad }`);
    } else if (callee === start || (mayStart && containsPath(source, jobs)) || isPassedOn(source, node)) {
      const place = components.has(extname(file)) ? startsIn(file) : source.placeOf(node);
      const text = `Muster's plugin cannot tell which jobs module Cluster.start gets at ${place}. Write Cluster.start(new URL('./jobs.ts', import.meta.url)).`;
      // In development and in tests, the module can run from its sources.
      if (project.isDevelopment) warn(text);
      else throw badOptions(text);
    }
  }
  return count === 0 ? undefined : `${source.toString()}\nfunction __musterLoad() {}\n`;
}

/** A compiler moves the lines of a component and need not map them, so this names each line that may be meant. */
function startsIn(file: string): string {
  const lines = readFileSync(file, 'utf8').split('\n');
  return `${file}:${lines.flatMap((line, index) => (/\.start\b|\bstart[(<]/.test(line) ? index + 1 : [])).join(' or ')}`;
}

/** Whether a part of an argument names a file, which tells Muster's class from others of its name. */
function containsPath(source: SourceFile, { start: from = 0, end: to = 0 }: Syntax): boolean {
  return source.nodes.some((node) => (node.start ?? 0) >= from && (node.end ?? 0) <= to && source.pathOf(node));
}

/** Whether `Cluster.start` is used as a value, so that its calls cannot be found. */
function isPassedOn(source: SourceFile, node: Syntax): boolean {
  if (node.type !== 'MemberExpression' || source.nameOf(node) !== start) return false;
  const parent = source.parentOf(node);
  return parent?.callee !== node && parent?.type !== 'VariableDeclarator' && source.nameOf(parent) !== start;
}
