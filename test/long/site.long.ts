import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { readPage, root } from '../harness/pages.ts';

const site = join(root, 'scripts/site/dist/html');
/** The HTML of each page, by the path in its URL. */
const built = new Map<string, string>();

beforeAll(async () => {
  const env = { ...process.env, MUSTER_BUILT: '1', NODE_ENV: undefined };
  await promisify(execFile)(process.execPath, ['scripts/run.mjs', 'docs'], { cwd: root, env });
  for (const file of readdirSync(site, { recursive: true, encoding: 'utf8' }))
    if (file.endsWith('.html')) built.set(`/${file}`, readFileSync(join(site, file), 'utf8'));
}, 1_800_000);

const found = (text: string, pattern: RegExp): string[] => Array.from(text.matchAll(pattern), ([, one = '']) => one);
const idsOf = (page: string): string[] => found(built.get(page) ?? '', /<\w[^<>]* id="([^"]+)"/g);

/** The files and anchors of the site that a page names. */
function linksOf(page: string): { file: string; anchor: string }[] {
  return found(built.get(page) ?? '', /<\w[^<>]* (?:href|src)="(?![a-z]+:)([^"]+)"/g).map((link) => {
    const { pathname, hash } = new URL(link, `file://${page}`);
    return { file: decodeURI(pathname).replace(/\/$/, '/index.html'), anchor: decodeURIComponent(hash.slice(1)) };
  });
}

/** What the page of `muster` says between a heading and the next one. */
function entry(anchor: string): string {
  const [, section = ''] = built.get('/api/muster.html')!.split(` id="${anchor}"`);
  return section.split(/<h\d/)[0]!.replaceAll(/<[^>]*>/g, '');
}

describe('The site', () => {
  it('links only to files and anchors that it has', () => {
    const ids = new Map([...built.keys()].map((page) => [page, new Set(idsOf(page))]));
    const links = [...built.keys()].flatMap((page) => linksOf(page).map((link) => ({ page, ...link })));
    const broken = links.filter(({ file, anchor }) =>
      anchor === '' ? !existsSync(join(site, file)) : ids.get(file)?.has(anchor) !== true,
    );
    expect(broken.map(({ page, file, anchor }) => `${page}: ${file}#${anchor}`)).toEqual([]);
    expect(links.length).toBeGreaterThan(5_000);
  });

  it('has each page under docs/ and each public path in its sidebar', () => {
    const [sidebar = ''] = found(built.get('/index.html')!, /id="VPSidebarNav"([^]*?)<\/aside>/g);
    const listed = found(sidebar, / href="([^"]+)"/g);
    const wanted = [...built.keys()].filter((page) => /^\/(docs\/.*\/|api\/)/.test(page));
    expect(wanted.filter((page) => !listed.includes(page))).toEqual([]);
    expect(wanted.length).toBeGreaterThan(80);
  });
});

describe('The API reference', () => {
  it('has each name of each public path', () => {
    for (const list of readPage('test/packaging/exports.txt').trim().split('\n\n')) {
      const [path = '', ...lines] = list.split('\n');
      const page = `/api/${path.replaceAll('/', '-')}.html`;
      // A name that several paths export stands on one page, and the others link to it.
      const [elsewhere = ''] = found(built.get(page)!, /<p>It also exports (.*?)<\/p>/g);
      const shown = new Set([...idsOf(page), ...found(elsewhere, /<code>(\w+)</g)]);
      const wrong = lines.filter((line) => !shown.has(found(line, /(\w+)$/g)[0]!));
      expect(wrong, path).toEqual([]);
    }
  });

  it('lists the options of `connect` with their comments, defaults and examples', () => {
    expect(entry('connect')).toContain('ConnectOptions');
    expect(entry('ConnectOptions-minNodes')).toMatch(/resolves when .* Default 1/);
    expect(entry('ConnectOptions-tls')).toContain('certs/ca.pem');
  });

  it('has `Cluster.start`, and a page with all its options', () => {
    expect(entry('Cluster-start')).toContain('StartOptions');
    const options = idsOf('/api/muster.html').flatMap((id) => found(id, /^StartOptions-(\w+)$/g));
    expect(options).toEqual(expect.arrayContaining(['database', 'logger', 'recycle']));
    const onPage = idsOf('/docs/reference/cluster-start.html');
    expect(options.filter((option) => !onPage.includes(option.toLowerCase()))).toEqual([]);
  });

  it('is linked from a guide, for each name that the guide imports', () => {
    const [, last = ''] = built.get('/docs/guides/actors.html')!.split(' id="in-the-api-reference"');
    for (const link of ['/docs/reference/cluster-start.html', '/api/muster.html#Cluster', '.html#actor'])
      expect(last).toContain(`${link}"`);
  });

  it('leads from each request to its options, also to those that it shares with others', () => {
    const requests = 'call hedged quorum all broadcast map stream scatter cover merge unordered reduce groups';
    for (const request of requests.split(' ')) {
      const [options = ''] = found(entry(`Cluster-${request}`), /options\??: (\w+)/g);
      expect(entry(options), `the options of ${request}`).toContain('Options of');
    }
    for (const option of ['ScatterOptions-timeout', 'CallOptions-timeout', 'CallOptions-shard', 'CoverOptions-prefer'])
      expect(entry(option), option).toContain('Default');
    expect(entry('CallOptions')).not.toContain('@interface');
    expect(entry('Cluster-local')).toContain('LocalOptions');
  });
});
