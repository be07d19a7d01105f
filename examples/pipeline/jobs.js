import { openSonnets } from './sonnets.js';

export { catalog, unit } from 'muster/batch';

/** Runs one stage until there are no more rows: `work` gets one row and returns its new cells. */
async function stage(ctx, { task, needs, crashAfter = Infinity }, work) {
  const batches = await openSonnets(ctx);
  let done = 0;
  await batches.stage(task, { reads: needs, size: 100, lease: 5_000, signal: ctx.signal }, (columns, { rows }) => {
    const made = rows.map((_, at) => work(Object.fromEntries(needs.map((name) => [name, columns[name][at]]))));
    if (done >= crashAfter) process.kill(process.pid, 'SIGKILL'); // In the middle of its work.
    done += rows.length;
    return Object.fromEntries(Object.keys(made[0]).map((name) => [name, made.map((row) => row[name])]));
  });
  await batches.close();
}

export const words = (args, ctx) =>
  stage(ctx, { task: 'words', needs: ['line'], ...args }, ({ line }) => ({
    words: line.toLowerCase().match(/[a-z]+(?:'[a-z]+)?/g) ?? [],
  }));

export const sounds = (args, ctx) =>
  stage(ctx, { task: 'sounds', needs: ['line'], ...args }, ({ line }) => ({
    vowels: line.match(/[aeiouy]+/gi)?.length ?? 0,
  }));

const dark = new Set('dead death decay die false fear grief hate hell night pain sad sorrow tears woe'.split(' '));
const bright = new Set('beauty bright delight fair gentle glad joy kind light love spring summer sun sweet'.split(' '));

export const mood = (args, ctx) =>
  stage(ctx, { task: 'mood', needs: ['words'], ...args }, ({ words }) => ({
    mood: words.filter((word) => bright.has(word)).length - words.filter((word) => dark.has(word)).length,
  }));

export const index = (args, ctx) =>
  stage(ctx, { task: 'index', needs: ['words', 'vowels', 'mood'], ...args }, ({ words, vowels, mood }) => ({
    entry: { hasLove: words.includes('love'), vowels, mood },
  }));
