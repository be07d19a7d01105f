// A user's service in a process of its own: runs the programs of a release over and over, until it is told to stop.
//   node service.mjs MUSTER RELEASE REST SECRET-FILE ADDRESS…
// MUSTER: the file of the module `muster` that it uses. REST: milliseconds between two programs, unless a round is asked for.
import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

const [muster, release, rest, secretFile, ...nodes] = process.argv.slice(2);
const { connect } = await import(pathToFileURL(muster).href);
const programs = await import(new URL(`${release}/programs.mjs`, import.meta.url).href);
const shards = { version: 1, shards: ['s', 't', 'u'].map((id) => ({ id, nodes: ['a', 'b'] })) };
const pause = (ms) => new Promise((done) => setTimeout(done, ms));
const options = { nodes, secret: readFileSync(secretFile, 'utf8'), minNodes: nodes.length, shards };

/** On a busy machine the first try may take too long; whoever keeps services running starts them again, too. */
async function connected(tries = 1) {
  try {
    return await connect(options);
  } catch (error) {
    if (tries === 10 || !error.retryable) throw error;
    return connected(tries + 1);
  }
}

const cluster = await connected();

/** By program, how often it has given which answer. */
const answers = {};
const retried = {};
const state = { goes: true, answered: 0, wanted: 0, longest: 0 };

/** Asks again what may be asked again, as services do while nodes are replaced. An object is lost with its node. */
async function run(program) {
  const began = performance.now();
  for (let tries = 1; ; tries += 1) {
    try {
      return (await program(cluster)) ?? null;
    } catch (error) {
      const { code, retryable, message } = error;
      if (tries === 1_000 || !(retryable || code === 'lost')) return { failed: `${code}: ${message}` };
      retried[code] = (retried[code] ?? 0) + 1;
      await pause(50);
    } finally {
      state.longest = Math.max(state.longest, performance.now() - began);
    }
  }
}

async function work() {
  while (state.goes)
    for (const [name, program] of Object.entries(programs)) {
      const answer = JSON.stringify(await run(program));
      const known = (answers[name] ??= {});
      known[answer] = (known[answer] ?? 0) + 1;
      state.answered += 1;
      const next = performance.now() + Number(rest);
      while (state.goes && state.answered >= state.wanted && performance.now() < next) await pause(50);
      if (!state.goes) return;
    }
}

const verbs = {
  async round() {
    state.wanted = state.answered + Object.keys(programs).length;
    while (state.answered < state.wanted) await pause(5);
  },
  async stop() {
    state.goes = false;
    await working;
    await cluster.close();
    return { answers, retried, longest: state.longest };
  },
};
process.on('message', async (verb) => process.send({ value: await verbs[verb]() }));
const working = work();
process.send('up');
