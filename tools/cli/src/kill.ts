import { badUsage, badValue, defined, option, type Given } from '@muster/base/cli';
import { many } from '@muster/base/text';
import type { KillOutcome } from '@muster/coordinator';
import type { KillOrder } from '@muster/rexi';
import { maxListed, parseRef } from '@muster/rexi';
import { command, type Terminal } from './command.ts';
import { looking, lookingFlags, printAnswers } from './looking.ts';

const flags = {
  coordinator: option('HEX', 'all jobs that this service has now: 16 digits, from muster sessions'),
  why: option('TEXT', 'reason, for the error that callers get'),
  ...lookingFlags,
};

/** `muster kill`: kills the selected jobs on all nodes. */
export const kill = command({
  says: 'kills jobs, or all jobs of a service',
  about: 'kills jobs on all nodes. Their callers get an error that says who did it, and why.',
  forms: { 'muster kill REF... [options]': '', 'muster kill --coordinator HEX [options]': '' },
  terms: { Arguments: { REF: 'reference of a job, from muster ps' } },
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    const order = orderOf(args);
    return looking(args, 'operator', terminal, async (operator) => {
      const outcome = await operator.kill(order);
      if (!args.json) tell(terminal, order, outcome);
      const isLacking = printAnswers(terminal, args, outcome, [outcome, []]) > 0;
      return isLacking || outcome.killed === 0 || outcome.unknown.length + outcome.left.length > 0 ? 1 : 0;
    });
  },
});

function orderOf({ why, coordinator, words: refs }: Given<typeof flags>): KillOrder {
  const reason = defined({ why });
  if ((coordinator === undefined) === (refs.length === 0)) {
    throw badUsage('Name references, or --coordinator, but not both (see --help).');
  }
  if (why !== undefined && why.length > 1_000)
    throw badUsage(`--why must have at most 1000 characters; it has ${why.length}.`);
  if (coordinator !== undefined) {
    if (!/^[0-9a-f]{16}$/.test(coordinator))
      throw badValue('coordinator', coordinator, 'it must be 16 hexadecimal digits');
    return { coordinator, ...reason };
  }
  for (const ref of refs) parseRef(ref);
  if (refs.length > maxListed) throw badUsage(`Name at most ${maxListed} references at a time, not ${refs.length}.`);
  return { refs, ...reason };
}

function tell(terminal: Terminal, order: KillOrder, { killed, unknown, left }: KillOutcome): void {
  if (killed > 0) terminal.out(`${many(killed, 'job')} killed; nothing of ${killed === 1 ? 'it' : 'them'} is left.\n`);
  for (const ref of unknown) terminal.err(`muster: no node that answered has the job ${ref}.\n`);
  for (const ref of left) terminal.err(`muster: the job ${ref} has not ended yet; try again.\n`);
  if ('coordinator' in order && killed + left.length === 0) {
    terminal.err(`muster: no node that answered has a job of ${order.coordinator}.\n`);
  }
}
