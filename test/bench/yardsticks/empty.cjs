// @ts-check
// A process that only starts others like it, and prints when all of them have. Its argument lists what each of them starts.

/** @type {unknown[]} */
const children = JSON.parse(process.argv[2] ?? '[]');

/** @param {unknown} theirs */
function started(theirs) {
  const child = require('node:child_process').spawn(process.execPath, [__filename, JSON.stringify(theirs)]);
  return new Promise((resolve) => child.stdout.once('data', resolve));
}

void Promise.all(children.map(started)).then(() => require('node:fs').writeSync(1, 'ready\n'));
