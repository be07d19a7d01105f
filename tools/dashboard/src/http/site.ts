// Serves the page's static files: its HTML, script and style sheet, with gzip and ETags.

import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import page from '../page.ts';
import type { PageRequest, Reply } from './exchange.ts';
import { reply, text } from './exchange.ts';

/** The browser asks for no other file. All addresses are relative, so that the page works below any path. */
const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Muster</title>
<link rel="icon" href="data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'%3E%3Crect width='16' height='16' rx='4' fill='%234a6cf7'/%3E%3Cpath d='M4 11.5v-7M8 11.5v-4M12 11.5v-6' stroke='white' stroke-width='2' stroke-linecap='round'/%3E%3C/svg%3E">
<link rel="stylesheet" href="dashboard.css">
<script type="module" src="dashboard.js"></script>
<body><div id="app"><noscript>This page needs JavaScript.</noscript></div></body>
</html>
`;

interface File {
  readonly type: string;
  readonly plain: Buffer;
  readonly packed: Buffer;
  readonly tag: string;
}

const files: Readonly<Record<string, () => File>> = {
  'dashboard.js': once('text/javascript', () => page.script),
  'dashboard.css': once('text/css', () => page.style),
};

function once(type: string, source: () => string): () => File {
  let file: File | undefined;
  return () => {
    if (file !== undefined) return file;
    const plain = Buffer.from(source());
    const tag = `"${createHash('sha256').update(plain).digest('base64url').slice(0, 16)}"`;
    file = { type: `${type}; charset=utf-8`, plain, packed: gzipSync(plain, { level: 9 }), tag };
    return file;
  };
}

export function pageReply(): Reply {
  return reply(200, 'text/html; charset=utf-8', html);
}

/** Serves a static file of the page. Undefined: there is no such file. */
export function fileReply(name: string, request: PageRequest): Reply | undefined {
  const file = Object.hasOwn(files, name) ? files[name]?.() : undefined;
  if (file === undefined) return undefined;
  // Browsers ask each time whether it is still the same, and get no body if it is.
  const caching = { etag: file.tag, 'cache-control': 'no-cache', vary: 'accept-encoding' };
  if (request.header('if-none-match') === file.tag) return text(304, '', caching);
  const isPacked = /\bgzip\b/.test(request.header('accept-encoding') ?? '');
  const encoding: Record<string, string> = isPacked ? { 'content-encoding': 'gzip' } : {};
  return reply(200, file.type, isPacked ? file.packed : file.plain, { ...caching, ...encoding });
}
