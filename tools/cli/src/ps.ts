import { option, whole } from '@muster/base/cli';
import { maxListed } from '@muster/rexi';
import { command } from './command.ts';
import { looking, lookingFlags, printAnswers } from './looking.ts';
import { jobLines, jobsOf } from './views.ts';

/** `muster ps`: lists the jobs of all nodes. */
export const ps = command({
  says: 'running and waiting jobs, the oldest first',
  forms: { 'muster ps [options]': '' },
  flags: {
    coordinator: option('HEX', 'only those of this service: 16 digits, from muster sessions'),
    job: option('NAME', 'only jobs of this name'),
    limit: option('N', `at most N of each node, 1 to ${maxListed} (default 1000)`, whole(1, maxListed)),
    ...lookingFlags,
  },
  async run(args, terminal) {
    return looking(args, 'observer', terminal, async (observer) => {
      const found = await observer.jobs({ coordinator: args.coordinator, job: args.job, limit: args.limit });
      const more = Object.fromEntries(found.answers.map(({ node, value }) => [node, value.more]));
      return printAnswers(terminal, args, found, [{ jobs: jobsOf(found), more }, jobLines(found, Infinity)]);
    });
  },
});
