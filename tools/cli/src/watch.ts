import { option, toggle, whole } from '@muster/base/cli';
import { printable } from '@muster/base/text';
import type { Answers, Operator } from '@muster/coordinator';
import type { NodeFacts, OperationAnswers } from '@muster/rexi';
import { command, milliseconds, type Terminal } from './command.ts';
import { failuresOf, looking, lookingFlags } from './looking.ts';
import { jobLines, jobsOf, nodeLines } from './views.ts';

/** `muster watch`: shows nodes and the oldest jobs, and refreshes them until Ctrl-C. */
export const watch = command({
  says: 'nodes and the oldest jobs, until Ctrl-C',
  about: 'shows nodes and the oldest jobs until Ctrl-C. It dials unreachable nodes again each time.',
  forms: { 'muster watch [options]': '' },
  flags: {
    every: option('MS', 'milliseconds between updates, at least 100', milliseconds(100), 1_000),
    limit: option('N', 'at most N jobs, 1 to 1000', whole(1, 1_000), 20),
    ...lookingFlags,
    json: toggle('prints one JSON document a line, for each update'),
  },
  async run(args, terminal) {
    const { every, limit } = args;
    const show = args.json ? lineOf : draw;
    return looking(args, 'observer', terminal, async (observer) => {
      while (!terminal.end.aborted) {
        const seen = await sample(observer, limit);
        if (!terminal.end.aborted) show(terminal, seen, limit);
        await terminal.pause(every);
      }
      return 0;
    });
  },
});

interface Seen {
  readonly nodes: Answers<NodeFacts>;
  readonly jobs: Answers<OperationAnswers['node-jobs']>;
}

async function sample(observer: Operator, limit: number): Promise<Seen> {
  const [nodes, jobs] = await Promise.all([observer.nodes(), observer.jobs({ limit })]);
  return { nodes, jobs };
}

function lineOf(terminal: Terminal, { nodes, jobs }: Seen, limit: number): void {
  const all = jobsOf(jobs);
  const cut = (node: string): number => all.slice(limit).filter((job) => job.node === node).length;
  const line = {
    nodes: nodes.answers.map(({ address, value }) => ({ address, ...value })),
    jobs: all.slice(0, limit),
    more: Object.fromEntries(jobs.answers.map(({ node, value }) => [node, value.more + cut(node)])),
    failures: failuresOf(nodes.failures),
  };
  terminal.out(`${JSON.stringify(line)}\n`);
}

/** From the top of the screen; what was below is cleared. */
const [home, rest, wholeLine] = ['\u001b[H', '\u001b[J', '\u001b[K'];

function draw(terminal: Terminal, { nodes, jobs }: Seen, limit: number): void {
  const troubles = nodes.failures.map(({ error }) => printable(error.text));
  const lines = [...nodeLines(nodes), ...troubles, '', ...jobLines(jobs, limit)];
  if (terminal.isScreen) terminal.out(`${home}${lines.map((line) => `${line}${wholeLine}\n`).join('')}${rest}`);
  else terminal.out(`${lines.join('\n')}\n\n`);
}
