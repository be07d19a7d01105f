// Carries the ends of parents to the other queues in which they have children. Queues send no messages themselves.
import type { FinishedAnswer, ParentName, Question } from '../protocol.ts';

type Ask = (queue: string, question: Question) => Promise<unknown>;

/** Asks the queues of these parents which of them have finished, and tells `queue`. After a failure, it asks again. */
export async function inquireAbout(parents: readonly ParentName[], queue: string, ask: Ask): Promise<void> {
  const queues = new Set(parents.map((name) => name.slice(0, name.indexOf('/'))));
  const inquire = async (other: string): Promise<void> => {
    const names = parents.filter((name) => name.startsWith(`${other}/`));
    const ids = names.map((name) => name.slice(other.length + 1));
    const found = (await ask(other, { op: 'finished', ids, isInquiry: true })) as FinishedAnswer;
    const states = found.map((info) => (typeof info === 'string' ? info : info.state));
    const ended = states.flatMap((state, at) =>
      state === 'open' ? [] : [[names[at] as ParentName, state === 'cancelled'] as const],
    );
    if (ended.length > 0) await ask(queue, { op: 'release', parents: ended });
  };
  await Promise.allSettled(Array.from(queues, inquire));
}
