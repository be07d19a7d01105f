/**
 * `muster nodes`, `muster sessions` and `muster config`: each sends one request to every node, and prints the answers.
 */
import type { Answers, Operator } from '@muster/coordinator';
import { command, type Command } from './command.ts';
import { looking, lookingFlags, printAnswers } from './looking.ts';
import { configLines, nodeLines, sessionLines } from './views.ts';

interface List<T> {
  readonly name: string;
  readonly says: string;
  readonly ask: (observer: Operator) => Promise<Answers<T>>;
  /** For people. */
  readonly lines: (found: Answers<T>) => string[];
  /** For scripts; the failures are put beside it. */
  readonly json: (found: Answers<T>) => object;
}

function list<T>({ name, says, ask, lines, json }: List<T>): Command {
  return command({
    says,
    forms: { [`muster ${name} [options]`]: '' },
    flags: lookingFlags,
    run: (args, terminal) =>
      looking(args, 'observer', terminal, async (observer) => {
        const found = await ask(observer);
        return printAnswers(terminal, args, found, [json(found), lines(found)]);
      }),
  });
}

export const nodes: Command = list({
  name: 'nodes',
  says: 'nodes, with their state and load',
  ask: (observer) => observer.nodes(),
  lines: nodeLines,
  json: ({ answers }) => ({ nodes: answers.map(({ address, value }) => ({ address, ...value })) }),
});

export const sessions: Command = list({
  name: 'sessions',
  says: 'connected services, and what is left of their leases',
  ask: (observer) => observer.sessions(),
  lines: sessionLines,
  json: ({ answers }) => ({
    sessions: answers.flatMap(({ node, value }) => value.sessions.map((session) => ({ node, ...session }))),
    more: Object.fromEntries(answers.map(({ node, value }) => [node, value.more])),
  }),
});

export const config: Command = list({
  name: 'config',
  says: 'the options of each node, defaults included',
  ask: (observer) => observer.config(),
  lines: ({ answers }) =>
    answers.length === 0
      ? ['No node answered.']
      : answers.flatMap(({ node, value }) => configLines(value, `${node}: `)),
  json: ({ answers }) => ({ nodes: Object.fromEntries(answers.map(({ node, value }) => [node, value])) }),
});
