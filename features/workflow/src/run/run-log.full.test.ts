import type { Clock } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import type { JobLine, LineFilter, LogLine } from './lines.ts';
import { Lines, maxLines } from './lines.ts';
import { RunLog } from './run-log.ts';
import { RunState } from './run-state.ts';
import { Run } from './run.ts';

const line = (number: number, checkpoint = 'a', level: JobLine['level'] = 'info'): LogLine => ({
  ...{ number, checkpoint, level, message: `${checkpoint} ${number}` },
  ...{ attempt: 1, node: 'n1', time: 0 },
});
const never: Clock = { now: () => 0, after: () => ({ cancel: () => undefined }), soon: () => undefined };
const numbers = (lines: readonly LogLine[]) => lines.map(({ number }) => number);

describe('The log of a run', () => {
  it('keeps lines that could not be sent, and their order', async () => {
    const sent: number[] = [];
    let fails = true;
    const log = new RunLog(never, async (lines) => {
      if (fails) throw new Error('the owner is away');
      sent.push(...numbers(lines));
    });
    log.add([line(1), line(2)]);
    await expect(log.flush()).rejects.toThrow('the owner is away');
    log.add([line(3)]);
    log.giveBack(await log.drain());
    fails = false;
    await log.flush();
    expect(sent).toEqual([1, 2, 3]);
  });

  it('drops lines below the level of their checkpoint, which may change at any time', async () => {
    const log = new RunLog(never, async () => undefined);
    const all = () => [line(1, 'a', 'debug'), line(2, 'b', 'debug'), line(3, 'b', 'warn')];
    log.add(all());
    expect(numbers(await log.drain())).toEqual([3]);
    log.level('a', 'debug');
    log.level(undefined, 'error');
    log.add(all());
    expect(numbers(await log.drain())).toEqual([1]);
  });

  it('has lines once, if a message comes twice', () => {
    const state = new RunState();
    const say = (number: number, batch?: number) =>
      state.apply({ is: 'lines', lines: [line(number)], ...(batch !== undefined && { batch }) });
    state.apply({ is: 'owned', by: 'one' });
    say(1, 1);
    say(1, 1);
    say(2, 2);
    state.apply({ is: 'owned', by: 'two' });
    say(3, 1);
    expect(numbers(state.lines.read({}))).toEqual([1, 2, 3]);
  });

  it('keeps its newest lines with their positions, and says that the others were dropped', () => {
    const lines = new Lines();
    const count = maxLines * 1.2;
    lines.add(Array.from({ length: count }, (_, n) => line(n + 1)));
    expect([lines.first, lines.end]).toEqual([count - maxLines + 1, count]);
    expect(lines.read({ after: 5, count: 2 })).toMatchObject([
      { position: lines.first - 1, level: 'warn', message: expect.stringContaining('first 20000 lines') as string },
      { position: lines.first, number: lines.first },
    ]);
    expect(lines.read({ after: count - 1 })).toMatchObject([{ position: count }]);
  });
});

it('The state of a run refuses what a later version has stored', () => {
  const event = { is: 'invented' } as unknown as Parameters<RunState['apply']>[0];
  expect(() => new RunState().apply(event)).toThrow(
    'A later version of Muster has stored this run: the event invented',
  );
  const kept = { ...new RunState().keep(), version: 2 } as unknown as ReturnType<RunState['keep']>;
  expect(() => new RunState(kept)).toThrow('Upgrade the node.');
});

describe('Long lines of a run', () => {
  const long = (number: number): LogLine => ({ ...line(number), message: 'x'.repeat(400_000) });

  it('share a message only as far as their bytes allow', async () => {
    const sent: number[][] = [];
    const log = new RunLog(never, async (lines) => void sent.push(numbers(lines)));
    log.add([1, 2, 3, 4, 5].map(long));
    expect(await log.drain()).toEqual([]);
    expect(sent).toEqual([[1, 2], [3, 4], [5]]);
  });

  it('are returned in full by `log`, although no answer can carry them together', async () => {
    const kept = new Lines(Array.from({ length: 50 }, (_, n) => long(n + 1)));
    const codec = new ValueCodec();
    const call = async (_: string, filter: unknown) =>
      codec.unpack(codec.pack({ is: 'value', value: kept.read(filter as LineFilter) }));
    const run = new Run({ actor: () => ({ call, stream: () => expect.unreachable() }) }, { run: 'r' });
    expect(numbers(await run.log())).toEqual(numbers(kept.all()));
    expect(numbers(await run.log({ after: 2, count: 45 }))).toEqual(numbers(kept.all().slice(2, 47)));
  });
});
