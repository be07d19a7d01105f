import type { OpenWaiting } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import type { FromGuardian, ToProcess } from './pipe.ts';
import type { ProcessEvents } from './shared-process.ts';
import { SharedProcess } from './shared-process.ts';

const beat = { do: 'beat' } as const;

/** A process whose lines are written down, and that says what the test wants. */
function setup() {
  const done: (ToProcess | 'end' | 'kill')[] = [];
  const handed: [ask: number, socket: Socket][] = [];
  const waiting: (() => void)[] = [];
  let events: ProcessEvents | undefined;
  const shared = new SharedProcess({
    start: (given) => {
      events = given;
      return {
        send: (line) => done.push(line),
        give: (ask, socket) => handed.push([ask, socket]),
        end: () => done.push('end'),
        kill: () => done.push('kill'),
      };
    },
    later: (run) => waiting.push(run),
  });
  const heard: string[] = [];
  const add = (name: string, openWaiting?: OpenWaiting) =>
    shared.add(
      {
        said: (message: FromGuardian) => heard.push(`${name} ${message.is}`),
        exited: (why) => heard.push(`${name} exited${why === undefined ? '' : `: ${why.code}`}`),
      },
      openWaiting,
    );
  return {
    shared,
    done,
    handed,
    heard,
    add,
    says: (...line: Parameters<ProcessEvents['said']>[0]) => events?.said(line),
    exits: (why?: ClusterError) => events?.exited(why),
    passTime: () => waiting.splice(0).forEach((run) => run()),
  };
}

describe('a process that was started ahead', () => {
  it('is ended if it has got no guardian, and takes none from then on', async () => {
    const { shared, done, exits } = setup();
    const ended = shared.endIfUnused();
    expect([done, shared.isOver]).toEqual([['kill'], true]);
    exits();
    await ended;
  });

  it('stays if it has a guardian', async () => {
    const { shared, done, add } = setup();
    add('a');
    await shared.endIfUnused();
    expect([done, shared.isOver]).toEqual([[], false]);
  });
});

describe('a process that several guardians share', () => {
  it('tells each one what its own coordinator says, and each coordinator what its own guardian says', () => {
    const { done, heard, add, says } = setup();
    const [a, b] = [add('a'), add('b')];
    a.send(beat);
    b.send(beat);
    says(2, { is: 'alive' });
    says(1, { is: 'alive' });
    expect([done, heard]).toEqual([
      [
        [1, beat],
        [2, beat],
      ],
      ['b alive', 'a alive'],
    ]);
  });

  it('gets the connections that its guardians want, each from its own coordinator, as long as they want them', async () => {
    const { handed, add, says } = setup();
    const asked: [name: string, lost: AbortSignal, resolve: (socket: Socket) => void][] = [];
    const open: OpenWaiting = (name, lost) =>
      new Promise((resolve, reject) => {
        asked.push([name, lost, resolve]);
        lost.addEventListener('abort', () => reject(lost.reason as Error));
      });
    add('a');
    add('b', open);
    says(2, { is: 'wants', ask: 7, name: 'edge-1.rexi.alt:80' });
    says(2, { is: 'wants', ask: 8, name: 'edge-2.rexi.alt:80' });
    says(2, { is: 'wants-no-more', ask: 8 });
    const socket = new Socket();
    asked[0]?.[2](socket);
    await new Promise(setImmediate);
    expect(asked.map(([name, { aborted }]) => [name, aborted])).toEqual([
      ['edge-1.rexi.alt:80', false],
      ['edge-2.rexi.alt:80', true],
    ]);
    expect(handed).toEqual([[7, socket]]);
  });

  it('goes with its last guardian, which has gone only then', () => {
    const { shared, done, heard, add, says, exits } = setup();
    add('a');
    add('b');
    says(1, { is: 'gone' });
    expect([heard, done, shared.isOver]).toEqual([['a exited'], [], false]);
    says(2, { is: 'gone' });
    expect([heard, done, shared.isOver]).toEqual([['a exited'], ['end'], true]);
    exits();
    expect(heard).toEqual(['a exited', 'b exited']);
  });

  it('is killed at once for a guardian that has it for itself', async () => {
    const { done, add, exits } = setup();
    const killed = add('a').kill();
    expect(done).toEqual(['kill']);
    exits();
    await killed;
  });

  it('ends one of several guardians and goes on for the others', async () => {
    const { done, heard, add, says, passTime } = setup();
    const a = add('a');
    add('b');
    const killed = a.kill();
    expect(done).toEqual([[1, { do: 'abort' }]]);
    says(1, { is: 'gone' });
    await killed;
    passTime();
    expect([done.length, heard]).toEqual([1, ['a exited']]);
  });

  it('is killed with all of them when it was stopped and does not answer, and each is told', async () => {
    const { done, heard, add, exits, passTime } = setup();
    const killed = add('a').kill;
    add('b');
    const gone = killed();
    passTime();
    expect(done).toEqual([[1, { do: 'abort' }], 'kill']);
    exits(new ClusterError('unavailable', 'It has ended.'));
    await gone;
    expect(heard).toEqual(['a exited: unavailable', 'b exited: unavailable']);
  });
});
