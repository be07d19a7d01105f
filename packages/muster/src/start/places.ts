/* oxlint-disable no-restricted-globals -- the text of one function becomes a part of each bundle */
// Lets the code in the bundle of a jobs module see the place of its source file, so that a path means the same as
// without a bundle. A server that has only the build gets a stand-in for the project, with the files that jobs name.
import { orUndefined } from '@muster/base';
import type { Syntax } from '@muster/workflow/syntax';
import { statSync } from 'node:fs';
import { dirname, relative, resolve, sep } from 'node:path';
import { SourceFile } from './source-file.ts';

/** How a bundle finds its project. */
export interface Layout {
  /** The project's folder, as seen from that of the bundle. */
  readonly project: string;
  /** The folder, within the project, into which the framework copies the output. */
  readonly copy: string | undefined;
  /** The jobs module, within the project. */
  readonly source: string;
  /** The stand-in for the project, beside the bundle. */
  readonly standIn: string;
}

interface Places {
  /** The `import.meta` of a source file. */
  meta(file: string): object;
  /** Replaces a path or URL by that of its shipped file, if neither the sources nor that file are there. */
  shipped(place: string | URL, file: string): string | URL;
}

/** Runs in the bundle, so it can use nothing from this module. */
function placesOf(bundle: ImportMeta, layout: Layout): Places {
  const { existsSync } = process.getBuiltinModule('node:fs');
  const path = process.getBuiltinModule('node:path');
  const { fileURLToPath, pathToFileURL } = process.getBuiltinModule('node:url');
  const standIn = path.join(bundle.dirname, layout.standIn);
  const near = path.resolve(bundle.dirname, layout.project);
  const roots = layout.copy && near.endsWith(layout.copy) ? [near.slice(0, -layout.copy.length), near] : [near];
  const has = (folder: string, file: string): boolean => existsSync(path.join(folder, file));
  const root = roots.find((folder) => has(folder, layout.source) || has(folder, 'package.json')) ?? standIn;
  const hasSources = has(root, layout.source);
  return {
    meta(file) {
      const filename = path.join(root, file);
      const url = pathToFileURL(filename).href;
      const find = (name: string): string => (name.startsWith('.') ? new URL(name, url).href : bundle.resolve(name));
      return { url, filename, dirname: path.dirname(filename), resolve: find };
    },
    shipped(place, file) {
      const isPath = typeof place === 'string' && path.isAbsolute(place);
      if (hasSources || existsSync(isPath ? place : fileURLToPath(place))) return place;
      const copy = path.join(standIn, file);
      if (isPath) return copy;
      return typeof place === 'string' ? pathToFileURL(copy).href : pathToFileURL(copy);
    },
  };
}

/** The first statement of a bundle. */
export function placesCode(layout: Layout): string {
  return `const __musterPlaces = (${placesOf.toString()})(import.meta, ${JSON.stringify(layout)});`;
}

/** A path in the project, written the same on all systems. */
export function within(project: string, file: string): string {
  return relative(project, file).replaceAll(sep, '/');
}

/** The path of a file in the stand-in. A file of a workspace may lie outside the project. */
export function inStandIn(project: string, file: string): string {
  const names = within(project, file).split('/');
  return names.map((name) => (name === '..' ? '__' : name)).join('/');
}

const commonJs = new Map([
  ['__dirname', 'dirname'],
  ['__filename', 'filename'],
]);
const computing = new Set(['NewExpression', 'CallExpression', 'TemplateLiteral', 'BinaryExpression']);

/**
 * Rewrites a source file that asks for its own place, and finds the files that it names relative to that. Undefined: it
 * does not ask.
 */
export function withPlaces(file: string, code: string, project: string): { code: string; files: string[] } | undefined {
  if (!['import.meta', ...commonJs.keys()].some((word) => code.includes(word))) return undefined;
  const source = new SourceFile(file, code);
  const meta = `__musterPlaces.meta(${JSON.stringify(within(project, file))})`;
  const files: string[] = [];
  const orShipped = (node: Syntax, path: string): void =>
    source.wrap(node, '__musterPlaces.shipped(', `, ${JSON.stringify(inStandIn(project, path))})`);
  for (const node of source.nodes) {
    const parent = source.parentOf(node);
    const member = commonJs.get(node.name ?? '');
    if (node.type === 'MetaProperty' && source.nameOf(node)) source.replace(node, meta);
    else if (member && parent && !isLabel(node, parent) && source.declarationOf(node) === undefined)
      source.replace(node, `${parent.shorthand ? `${node.name}: ` : ''}${meta}.${member}`);
    if (!computing.has(node.type) || parent?.type === 'TaggedTemplateExpression') continue;
    const [first] = node.arguments ?? [];
    const callee = source.nameOf(node.callee);
    // From the stand-in, `require` finds the shipped packages.
    if (callee === 'module.createRequire' && first && source.pathOf(first) === file) orShipped(first, file);
    const required = callee === 'globalThis.require' ? source.textOf(first) : undefined;
    if (required?.startsWith('.')) files.push(resolve(dirname(file), required));
    const path = source.pathOf(node);
    if (path === undefined || path === file || !isFile(path)) continue;
    orShipped(node, path);
    files.push(path);
  }
  return { code: source.toString(), files: files.filter(isFile) };
}

/** Whether an identifier only names a declaration, a member, an import or an export. */
function isLabel(node: Syntax, { id, key, property, computed, value, local, imported, exported }: Syntax): boolean {
  return computed !== true && node !== value && [id, key, property, local, imported, exported].includes(node);
}

function isFile(path: string): boolean {
  return orUndefined(() => statSync(path).isFile()) === true;
}
