// The first step of all build plugins: replaces the jobs module in each call of `Cluster.start` with a plan.
import { badOptions, warn } from '@muster/base';
import { extname } from 'node:path';
import { byPosition, markOf, moduleOf, planPrefix, SourceFile } from 'muster/internal';
import type { Project, Syntax } from 'muster/internal';

const scripts = new Set(['.js', '.jsx', '.mjs', '.cjs', '.ts', '.tsx', '.mts', '.cts']);
const start = 'muster.Cluster.start';

/**
 * Line numbers do not change, so source maps stay valid. Undefined: the file has no such call.
 * @throws ClusterError `bad_options` for a call whose jobs module is not known before it runs
 */
export function markCalls(code: string, file: string, project: Project): string | undefined {
  if (!scripts.has(extname(file)) || file.includes('node_modules') || code.includes(planPrefix)) return undefined;
  if (!code.includes('Cluster') || !code.includes('start')) return undefined;
  const source = new SourceFile(file, code);
  let count = 0;
  for (const node of source.nodes.toSorted(byPosition)) {
    const callee = source.nameOf(node.callee);
    const [jobs] = node.arguments ?? [];
    // A module of the project may export Muster's class again, and a framework may import it automatically.
    const path = callee?.endsWith('.Cluster.start') ? source.pathOf(jobs) : undefined;
    if (jobs !== undefined && path !== undefined) {
      count += 1;
      const mark = markOf({ ...project, source: moduleOf(path), call: `${file} ${count}` });
      source.replace(jobs, `{ musterPlan: '${mark}', load: __musterLoad }`);
    } else if (callee === start || isPassedOn(source, node)) {
      const text = `Muster's plugin cannot tell which jobs module Cluster.start gets at ${source.placeOf(node)}. Write Cluster.start(new URL('./jobs.ts', import.meta.url)).`;
      // In development and in tests, the module can run from its sources.
      if (project.isDevelopment) warn(text);
      else throw badOptions(text);
    }
  }
  return count === 0 ? undefined : `${source.toString()}\nfunction __musterLoad() {}\n`;
}

/** Whether `Cluster.start` is used as a value, so that its calls cannot be found. */
function isPassedOn(source: SourceFile, node: Syntax): boolean {
  if (node.type !== 'MemberExpression' || source.nameOf(node) !== start) return false;
  const parent = source.parentOf(node);
  return parent?.callee !== node && parent?.type !== 'VariableDeclarator' && source.nameOf(parent) !== start;
}
