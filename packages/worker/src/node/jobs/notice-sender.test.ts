import type { Message } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { InvalidMessage } from '../../wire/inbox.ts';
import type { Notice } from '../../wire/notice.ts';
import { packLine, sizeOf } from '../../wire/notice.ts';
import type { Job } from './job.ts';
import { NoticeSender } from './notice-sender.ts';
import type { Session } from '../sessions.ts';

const codec = new ValueCodec();
const session = { number: 1, supports: () => true } as unknown as Session;
const constants = { inFlight: 10_000, noticeQueue: 30_000 };

/** A `NoticeSender` for a link that accepts messages only when the test says so. */
class Rig {
  readonly sent: Message[] = [];
  readonly answers: string[] = [];
  /** Log lines of the job, including lost ones. */
  readonly logged: string[] = [];
  readonly sender: NoticeSender;
  readonly #leaving: (() => void)[] = [];
  #jobs = 0;

  constructor() {
    this.sender = new NoticeSender({
      constants,
      said: (_job, lines) =>
        this.logged.push(...lines.map((line) => (codec.unpack(line) as { message: string }).message)),
      tell: (_job, message, left) => {
        this.sent.push(message);
        if (left !== undefined) this.#leaving.push(left);
        return true;
      },
    });
  }

  job(): Job {
    const counter = (this.#jobs += 1);
    const noted = (task: number, taken: boolean): void =>
      void this.answers.push(`${task} ${taken ? 'taken' : 'again'}`);
    return {
      session,
      counter,
      state: 'running',
      notices: 0,
      task: { id: counter },
      executor: { noted },
    } as unknown as Job;
  }

  /** The link sends the message that has waited longest. Returns what that allows. */
  take(): void {
    this.#leaving.shift()?.();
  }

  get said(): string[] {
    return this.sent.map((message) => `${message.type} ${'counter' in message ? message.counter : ''}`);
  }
}

function progress(bytes: number): Notice {
  return { ping: false, lines: [], value: codec.pack('x'.repeat(bytes)) };
}

function lines(...texts: string[]): Notice {
  return { ping: false, value: new Uint8Array(0), lines: texts.map((text) => packLine(codec, text)) };
}

describe('Rule 17: notices of the jobs of a session', () => {
  it('are sent at once while the link has room, and confirmed when they were sent', () => {
    const rig = new Rig();
    const [one, two] = [rig.job(), rig.job()];
    rig.sender.add(one, { ...lines('a'), ping: true });
    rig.sender.add(two, progress(100));
    expect(rig.said).toEqual(['ping 1', 'log 1', 'progress 2']);
    expect(rig.answers).toEqual([]);
    rig.take();
    expect(rig.answers).toEqual(['1 taken']);
  });

  it('with progress show that the job is alive', () => {
    const rig = new Rig();
    rig.sender.add(rig.job(), { ...progress(1), ping: true });
    expect(rig.said).toEqual(['progress 1']);
  });

  it('wait in order behind unsent ones, however large one is', () => {
    const rig = new Rig();
    const jobs = [rig.job(), rig.job(), rig.job()];
    for (const [i, job] of jobs.entries()) rig.sender.add(job, progress(i === 0 ? 50_000 : 9_000));
    expect(rig.said).toEqual(['progress 1']);
    rig.take();
    expect(rig.said).toEqual(['progress 1', 'progress 2']);
    rig.take();
    rig.take();
    expect(rig.answers).toEqual(['1 taken', '2 taken', '3 taken']);
  });

  it('are dropped beyond the queue limit, and requested again when the link has room', () => {
    const rig = new Rig();
    const jobs = Array.from({ length: 6 }, () => rig.job());
    for (const job of jobs) rig.sender.add(job, progress(9_000));
    for (let i = 0; i < 10; i += 1) rig.take();
    expect(rig.answers.filter((answer) => answer.endsWith('again'))).toEqual(['5 again', '6 again']);
    rig.sender.add(jobs[4] as Job, progress(9_000));
    expect(rig.said.at(-1)).toBe('progress 5');
  });

  it('are copied, so that they do not keep the buffer that contained them', () => {
    const rig = new Rig();
    const chunk = Buffer.alloc(65_536);
    const line = packLine(codec, 'short');
    chunk.set(line);
    rig.sender.add(rig.job(), { ...lines(), lines: [chunk.subarray(0, line.length)] });
    const [sent] = rig.sent as { value: Uint8Array }[];
    chunk.fill(0);
    expect(codec.unpack(sent?.value as Uint8Array)).toEqual({ message: 'short' });
  });

  it('never arrive after the end: waiting ones are sent before it, and dropped ones are counted', () => {
    const rig = new Rig();
    const [first, job] = [rig.job(), rig.job()];
    rig.sender.add(first, progress(20_000));
    rig.sender.add(job, lines('a'));
    const large = lines(...Array.from({ length: 40 }, () => 'x'.repeat(900)));
    expect(sizeOf(large)).toBeGreaterThan(constants.noticeQueue);
    rig.sender.add(job, large);
    rig.sender.flush(job);
    expect(rig.said).toEqual(['progress 1', 'log 2', 'log 2']);
    expect(codec.unpack((rig.sent.at(-1) as { value: Uint8Array }).value)).toEqual({
      message: '40 lines dropped',
      fields: { dropped: 40 },
    });
    rig.sender.forget(job);
    for (let i = 0; i < 5; i += 1) rig.take();
    expect(rig.answers).toEqual(['1 taken']);
  });

  it('are logged once when they are queued, not when they are sent, with the number of dropped ones', () => {
    const rig = new Rig();
    const [first, job, last] = [rig.job(), rig.job(), rig.job()];
    rig.sender.add(first, progress(20_000));
    rig.sender.add(job, lines('kept'));
    expect(rig.logged).toEqual(['kept']);
    const large = lines(...Array.from({ length: 40 }, (_, i) => `${i} ${'x'.repeat(900)}`));
    rig.sender.add(last, large);
    expect(rig.logged).toEqual(['kept']);
    for (let i = 0; i < 5; i += 1) rig.take();
    expect(rig.answers).toContain('3 again');
    rig.sender.add(last, large);
    expect(rig.logged).toHaveLength(41);
    rig.sender.add(job, { ...progress(20_000), lines: [] });
    rig.sender.add(job, large);
    rig.sender.flush(job);
    expect(rig.logged.slice(41)).toEqual(['40 lines dropped']);
  });

  it('of a killed job are removed, and the next ones are sent', () => {
    const rig = new Rig();
    const [one, two, three] = [rig.job(), rig.job(), rig.job()];
    for (const job of [one, two, three]) rig.sender.add(job, progress(9_000));
    rig.sender.forget(two);
    rig.take();
    expect(rig.said).toEqual(['progress 1', 'progress 3']);
  });

  it('from an executor that does not wait for confirmations are a protocol violation', () => {
    const rig = new Rig();
    const job = rig.job();
    for (let i = 0; i < 2; i += 1) rig.sender.add(job, progress(1));
    expect(() => rig.sender.add(job, progress(1))).toThrow(InvalidMessage);
  });
});
