import { sidebar } from '../contents.mjs';

/** Pages are Markdown as a Git host reads it, and no templates: Vue gets their HTML as one string, which is also much faster to build. */
function asPlainMarkdown(md) {
  md.disable('emoji');
  const render = md.render.bind(md);
  md.render = (text, env) => {
    const html = render(text, env);
    return env?.isForSearch ? html : `<div v-html="${md.utils.escapeHtml(JSON.stringify(html))}"></div>`;
  };
}

/** As GitHub makes anchors of headings. */
function slugify(heading) {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}

const search = {
  detailedView: true,
  // Code needs no colours in the index.
  _render: (text, env, md) =>
    env.relativePath.startsWith('source/')
      ? ''
      : md.render(text.replaceAll(/^( *```)\w+$/gm, '$1text'), { ...env, isForSearch: true }),
  miniSearch: {
    searchOptions: {
      combineWith: 'AND',
      // These two run in the browser, and can use nothing of this file.
      fuzzy: (term) => (term.length > 5 ? 0.15 : false),
      boostDocument: (id) => {
        if (id.startsWith('/docs/') || /^\/(index\.html)?#/.test(id)) return 3;
        if (/^\/api\/muster(-jobs|-queue)?\.html#\w+$/.test(id)) return 2;
        return /^\/(api\/muster-(rexi|testkit)|packages\/rexi|CHANGELOG)/.test(id) ? 0.3 : 1;
      },
    },
  },
};

export default {
  title: 'Muster',
  description: 'Runs jobs on a cluster of Node processes, and leaves nothing running behind them.',
  srcDir: 'dist/pages',
  outDir: 'dist/html',
  cacheDir: 'dist/cache',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // One file with the sidebar for all pages.
  metaChunk: true,
  markdown: {
    html: false,
    linkify: false,
    anchor: { slugify },
    // `{ a, b }` at the end of a line is text.
    attrs: { leftDelimiter: '{:', allowedAttributes: ['id'] },
    config: asPlainMarkdown,
  },
  vite: { build: { chunkSizeWarningLimit: 4_000, reportCompressedSize: false } },
  themeConfig: {
    nav: [
      { text: 'Contents', link: '/docs/' },
      { text: 'API', link: '/api/muster', activeMatch: '^/api/' },
      { text: 'Examples', link: '/examples/', activeMatch: '^/examples/' },
    ],
    sidebar: sidebar(),
    search: { provider: 'local', options: search },
  },
};
