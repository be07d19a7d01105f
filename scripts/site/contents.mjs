// What the site has, and in which order: the pages that docs/README.md lists, and the public paths of the package.
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { published } from '../build/entries.mjs';

export const root = fileURLToPath(new URL('../..', import.meta.url));

export const read = (file) => readFileSync(join(root, file), 'utf8').replaceAll('\r\n', '\n');

/** Where a Markdown file of the repository is in the site. */
export const placeOf = (page) => page.replace(/(^|\/)README\.md$/, '$1index.md');

/** Each path that users import, with its source, its names, and its page. */
export function publicPaths() {
  const lists = read('test/packaging/exports.txt').trim().split('\n\n');
  return lists.map((list) => {
    const [id, ...lines] = list.split('\n');
    const source = published[id.replace('muster', '.')];
    return {
      id,
      source,
      readme: placeOf(source.replace(/src\/.*/, 'README.md')),
      names: lines.map((line) => line.split(' ').at(-1)),
      page: `api/${id.replaceAll('/', '-')}.md`,
    };
  });
}

/** The headings and nested lists of docs/README.md. The API comes first under the last heading. */
export function sidebar() {
  const groups = [];
  let parents = [];
  for (const line of read('docs/README.md').split('\n')) {
    if (line.startsWith('## ')) {
      parents = [{ text: line.slice(3), collapsed: false, items: [] }];
      groups.push(parents[0]);
    }
    const [, indent, text, target] = /^( *)- \[(.+?)\]\((.+?)\)/.exec(line) ?? [];
    if (target === undefined || groups.length === 0) continue;
    const item = { text: text.replaceAll('`', ''), link: `/${placeOf(posix.join('docs', target))}` };
    parents = [...parents.slice(0, indent.length / 2 + 1), item];
    (parents.at(-2).items ??= []).push(item);
  }
  groups.at(-1).items.unshift({ text: 'API', collapsed: true, items: apiItems() });
  return groups;
}

/** `muster/store/file` stands under `muster/store`. */
function apiItems() {
  const items = publicPaths().map(({ id, page }) => ({ text: id, link: `/${page}` }));
  return items.filter((item) => {
    const parent = items.find(({ text }) => text !== 'muster' && text === posix.dirname(item.text));
    if (parent !== undefined) Object.assign(parent, { collapsed: true, items: [...(parent.items ?? []), item] });
    return parent === undefined;
  });
}
