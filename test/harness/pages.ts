import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { compileIn } from './compiler.ts';
import { installMuster } from './installed.ts';
import { parts, root } from './root.ts';

export { root } from './root.ts';

/** The files in a folder; none where it is a file. */
function namesIn(dir: string): string[] {
  return statSync(join(root, dir)).isDirectory() ? readdirSync(join(root, dir)) : [];
}

/** What users read, as paths from the root. */
export const pages: readonly string[] = [
  '',
  'docs',
  'docs/guides',
  'docs/guarantees',
  'docs/reference',
  ...parts,
  'monitoring',
  'examples',
  ...readdirSync(join(root, 'examples')).map((name) => `examples/${name}`),
].flatMap((dir) => namesIn(dir).flatMap((name) => (name.endsWith('.md') ? [join(dir, name)] : [])));

/** A fenced block, as a page has it. */
export interface Block {
  readonly page: string;
  /** Of its first line of code, from 1. */
  readonly line: number;
  /** `ts`, `js`, `sh`, …; empty: a drawing. */
  readonly language: string;
  /** The file that its first line names in a comment, as readers see it: `// main.mjs`. Empty: none. */
  readonly file: string;
  readonly code: readonly string[];
}

export function readPage(page: string): string {
  return readFileSync(join(root, page), 'utf8');
}

export function blocksOf(page: string): Block[] {
  const lines = readPage(page).split('\n');
  const blocks: Block[] = [];
  for (let at = 0; at < lines.length; at += 1) {
    const [, language = ''] = /^\s*```(\w*)/.exec(lines[at] ?? '') ?? [];
    if (!/^\s*```/.test(lines[at] ?? '')) continue;
    const end = lines.findIndex((line, i) => i > at && /^\s*```\s*$/.test(line));
    const [, file = ''] = /^\/\/ ([\w.-]+\.\w+)$/.exec(lines[at + 1] ?? '') ?? [];
    blocks.push({ page, line: at + 2, language, file, code: lines.slice(at + 1, end) });
    at = end;
  }
  return blocks;
}

export function isCode({ language }: Block): boolean {
  return /^([cm]?[jt]sx?|javascript|typescript)$/.test(language);
}

export function isNamed({ file }: Block): boolean {
  return /\.m?[jt]s$/.test(file);
}

/** A program of a page, and what the page says that it prints: the block after it. */
export interface Shown {
  readonly page: string;
  readonly file: string;
  /** Lines; `…` stands for any text. */
  readonly prints: readonly string[];
}

export function shownIn(page: string): Shown[] {
  const blocks = blocksOf(page);
  return blocks.flatMap(({ language, code }, at) => {
    const program = blocks[at - 1];
    return language === 'text' && program !== undefined && isNamed(program)
      ? [{ page, file: program.file, prints: code }]
      : [];
  });
}

/** Whether a program of a guide starts nodes, itself or in a module of its page that it names. That takes seconds. */
export function isSlow({ page, file }: Shown): boolean {
  const texts = new Map(blocksOf(page).map((block) => [block.file, block.code.join('\n')]));
  const modules = Array.from(texts.get(file)?.matchAll(/from '\.\/(.+?)'/g) ?? [], ([, name = '']) => name);
  return (
    page.startsWith('docs/') &&
    [file, ...modules].some((name) => /Cluster\.(?:local|start)|chaosLab/.test(texts.get(name) ?? ''))
  );
}

/** The programs whose pages show what they print. */
export function shownPrograms(): Shown[] {
  return pages.flatMap(shownIn);
}

/** A program for `Cluster.start` and one for `Cluster.local` that need no package but Muster. */
export function firstPrograms(): Shown[] {
  return ['README.md', 'packages/muster/README.md'].flatMap(shownIn);
}

/** Writes the programs of a page into a folder, as a reader does. */
export function copyPrograms(page: string, folder: string): void {
  for (const { file, code } of blocksOf(page).filter((block) => isCode(block) && isNamed(block)))
    writeFileSync(join(folder, file), `${code.join('\n')}\n`);
}

/** Whether a line is what the page says. */
export function matches(line: string, said: string): boolean {
  const pattern = said.split('…').map((part) => part.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`));
  return new RegExp(`^${pattern.join('.*')}$`).test(line);
}

/**
 * The pages' code as files that a user has: a directory for each page, and the `tsconfig.json` that a page tells to use.
 * Each block is one file. Its lines have the numbers that they have in the page, so that compiler errors name those.
 */
export class Printed {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
    mkdirSync(dir);
    installMuster(dir);
    writeFileSync(join(dir, 'package.json'), '{ "type": "module" }');
    const blocks = pages.flatMap(blocksOf);
    const config = blocks.find(({ file }) => file === 'tsconfig.json');
    writeFileSync(join(dir, 'tsconfig.json'), config?.code.join('\n') ?? '');
    for (const block of blocks.filter((one) => isCode(one) && isNamed(one))) {
      const source = join(dir, 'src', folder(block.page), block.file);
      mkdirSync(dirname(source), { recursive: true });
      // Each page is a project of its own, and so has its own lasting state.
      const project = join(dir, 'dist', folder(block.page));
      mkdirSync(join(project, '.git'), { recursive: true });
      writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
      writeFileSync(source, `${'\n'.repeat(block.line - 1)}${block.code.join('\n')}\n`);
    }
  }

  /** What the project's compiler says of them; empty when all is well. JavaScript lacks types, so only its unknown names count. Compiles them, too. */
  compile(): string {
    const errors = compileIn(this.#dir, '--allowJs', '--checkJs', '--skipDefaultLibCheck').split(/\n(?=\S)/);
    // With this code, the compiler has written its files despite the errors.
    const counts = (error: string): boolean =>
      /^\S+\.[cm]?js\(/.test(error) ? isUnknownName(error) : !error.endsWith('has ended with 2.');
    return errors.filter(counts).join('\n');
  }

  /** A compiled file. */
  path(page: string, file: string): string {
    return join(this.#dir, 'dist', folder(page), file.replace(/ts$/, 'js'));
  }
}

/** An error about a variable, a module, an export or a property, but not of a type that JavaScript cannot tell more precisely. */
function isUnknownName(error: string): boolean {
  const isVague = /on type '(\w+Jobs<|ActorKinds<|Reply<|\{\}|never|object|string \|)/.test(error);
  return /error TS(2304|2305|2307|2339|2551|2552|2614|2724):/.test(error) && !isVague;
}

/** Links of a page to other files, and where they do not lead. */
export function brokenLinks(page: string): string[] {
  const targets = [...readPage(page).matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]+))?\)/g)];
  return targets.flatMap(([, path = '', anchor]) => {
    const target = path === '' ? page : relative(root, join(root, dirname(page), path));
    if (!existsSync(join(root, target))) return [`${page}: ${path}`];
    return anchor === undefined || anchors(target).includes(anchor) ? [] : [`${page}: ${path}#${anchor}`];
  });
}

/** As GitHub makes them of headings. */
function anchors(page: string): string[] {
  return Array.from(readPage(page).matchAll(/^#+ (.*)$/gm), ([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

function folder(page: string): string {
  return page.replace(/\.md$/, '').replaceAll('/', '-');
}
