// `npm run docs`: builds the manual as a site in dist/html, beside this file. `--serve` then shows it on this machine.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { preview } from 'vite';
import { build } from 'vitepress';
import { writeApi } from './api.mjs';
import { writePages } from './pages.mjs';

const { values } = parseArgs({ options: { serve: { type: 'boolean' } } });
const home = fileURLToPath(new URL('.', import.meta.url));
const [pages, entries, html] = ['pages', 'entries', 'html'].map((name) => join(home, 'dist', name));

rmSync(join(home, 'dist'), { recursive: true, force: true });
writePages(pages, await writeApi(join(pages, 'api'), entries));
await build(home);
console.log(`The site is in ${html}.`);
if (values.serve) {
  // The server of VitePress would listen on all interfaces.
  const { resolvedUrls } = await preview({ root: home, appType: 'mpa', build: { outDir: html } });
  console.log(`Read it at ${resolvedUrls.local[0]}; Ctrl-C ends this.`);
} else console.log('To read it: npm run docs -- --serve');
