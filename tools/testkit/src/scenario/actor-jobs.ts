// The scripted actor `tally` and its messages, for the simulation's scenario `actors`.
import type { Script, Step } from '../scripted/script.ts';
import { rulesOf } from '@muster/actor/node';

/** Small limits, so that runs reach full mailboxes, too many restarts, and idle actors. */
const rules = rulesOf('tally', {
  mailbox: { size: 3 },
  restart: { maxRestarts: 2, withinMs: 4_000 },
  idleMs: 3_000,
  throws: 'crash',
});

function message(steps: Script['steps'], concurrent = false): Script {
  return { actor: { kind: 'tally', concurrent, rules }, lane: 'actors', steps };
}

const wait = (args: unknown): Step => ({ do: 'wait', ms: Number(args) });

/** An actor that lives until it is asked to end, and its messages. */
export const actorJobs: Readonly<Record<string, Script>> = {
  tally: { isolation: 'shared', steps: [{ do: 'hang' }] },
  'tally.add': message(({ ref, args }) => [wait(args), { do: 'end', value: ref }]),
  'tally.look': message(({ ref, args }) => [wait(args), { do: 'end', value: ref }], true),
  'tally.hang': message([{ do: 'hang' }]),
  'tally.throws': message(({ args }) => [wait(args), { do: 'fail', message: 'it throws' }]),
  'tally.dies': message(({ args }) => [wait(args), { do: 'die' }]),
};
