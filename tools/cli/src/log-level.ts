import { badUsage } from '@muster/base/cli';
import type { LogLevel } from '@muster/rexi';
import { logLevels } from '@muster/rexi';
import { command } from './command.ts';
import { looking, lookingFlags, printAnswers } from './looking.ts';

/** `muster log-level`: sets how much nodes log, until they restart. */
export const logLevel = command({
  says: 'sets how much nodes log, while they run',
  about: 'sets how much nodes log, until they restart.',
  forms: { 'muster log-level LEVEL [NODE...] [options]': '' },
  terms: { Arguments: { LEVEL: logLevels.join(', '), NODE: 'name or address of a node in --nodes (default: all)' } },
  flags: lookingFlags,
  takesPositionals: true,
  async run(args, terminal) {
    const [level, ...only] = args.words;
    if (!logLevels.includes(level as LogLevel)) throw badUsage(`Name a level: ${logLevels.join(', ')}.`);
    return looking(args, 'operator', terminal, async (operator) => {
      const { answers, failures } = await operator.logLevel(level as LogLevel, only.length > 0 ? { only } : {});
      const nodes = answers.map(({ node, address, value }) => ({ node, address, ...value }));
      const lines = nodes.map((one) => `${one.node} now logs ${one.level}; before, ${one.before}.`);
      return printAnswers(terminal, args, { failures }, [{ nodes }, lines]);
    });
  },
});
