// The pages are written for a Git host, where a link can lead to any file or folder. The site gets copies, and a page for each such target.
import { cpSync, existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { placeOf, publicPaths, read, root } from './contents.mjs';

/** Code, in which nothing is a link; a comment; or the target of a link within the repository. */
const parts = /^ *```[^]*?^ *```|`[^`\n]*`|(<!--[^]*?-->)|\]\((?![a-z]+:|#)([^)#\s]+)/gm;

/** Writes the table of contents into `out`, with all that can be reached from there or from the API reference. */
export function writePages(out, addressOf) {
  const readmes = publicPaths().map(({ readme }) => readme.replace('index.md', 'README.md'));
  const wanted = new Set(['README.md', 'docs/README.md', ...readmes]);
  const linkTo = (target, from) => {
    const path = posix.join(target, '.').replace(/\/$/, '');
    if (path.startsWith('..') || !existsSync(join(root, path)))
      throw new Error(`${from} links to ${path}, which is not in the repository.`);
    if (/\.(png|jpg|svg)$/.test(path)) {
      cpSync(join(root, path), join(out, 'public', path));
      return `/${path}`;
    }
    const readme = posix.join(path, 'README.md');
    const shown = existsSync(join(root, readme)) ? readme : path;
    wanted.add(shown);
    return `/${pageOf(shown)}`;
  };
  // A set goes on with what is added while it is read.
  for (const path of wanted) {
    const file = join(out, pageOf(path));
    mkdirSync(dirname(file), { recursive: true });
    const text = textOf(path, linkTo);
    writeFileSync(file, path.startsWith('docs/guides/') ? text + referenceOf(text, addressOf) : text);
  }
}

/** The last section of a guide: a link to the reference for each name that its programs import. */
function referenceOf(guide, addressOf) {
  const imports = guide.matchAll(/^import (?:type )?\{([^}]+)\} from '(muster[\w/]*)'/gm);
  const links = new Map(guide.includes('Cluster.start') ? [['Cluster.start', '/docs/reference/cluster-start.md']] : []);
  for (const [, list, id] of imports)
    for (const [, name] of list.matchAll(/(?:type )?(\w+)(?: as \w+)?/g)) links.set(name, addressOf(id, name));
  const shown = [...links].flatMap(([name, address]) => (address === undefined ? [] : `[\`${name}\`](${address})`));
  return shown.length === 0 ? '' : `\n## In the API reference\n\n${shown.join(', ')}\n`;
}

function pageOf(path) {
  // VitePress passes over names that begin with a dot.
  return path.endsWith('.md') ? placeOf(path) : `source/${path.replaceAll(/(^|\/)\./g, '$1dot-')}.md`;
}

function textOf(path, linkTo) {
  if (path.endsWith('.md'))
    return read(path).replaceAll(parts, (whole, comment, target) => {
      if (target !== undefined) return `](${linkTo(posix.join(posix.dirname(path), target), path)}`;
      return comment === undefined ? whole : '';
    });
  const title = `---\nnext: false\n---\n\n# \`${path}\`\n\n`;
  if (statSync(join(root, path)).isDirectory()) {
    const names = readdirSync(join(root, path)).filter((name) => !['node_modules', 'dist'].includes(name));
    return title + names.map((name) => `- [\`${name}\`](${linkTo(`${path}/${name}`, path)})\n`).join('');
  }
  const language = /\.m?([jt]s|ya?ml)$/.exec(path)?.[1] ?? 'text';
  const fence = '`'.repeat(8);
  return `${title}${fence}${language}\n${read(path).trimEnd()}\n${fence}\n`;
}
