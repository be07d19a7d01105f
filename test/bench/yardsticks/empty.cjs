// @ts-check
// A process that only loads the modules of its plan and starts others like it, and prints when all of them have.

/** @typedef {{ loads?: string[], starts?: Plan[] }} Plan */

/** @type {Plan} */
const { loads = [], starts = [] } = JSON.parse(process.argv[2] ?? '{}');
for (const name of loads) require(name);

/** @param {Plan} plan */
function started(plan) {
  const child = require('node:child_process').spawn(process.execPath, [__filename, JSON.stringify(plan)]);
  return new Promise((resolve) => child.stdout.once('data', resolve));
}

void Promise.all(starts.map(started)).then(() => require('node:fs').writeSync(1, 'ready\n'));
