import type { Clock, ClusterError } from '@muster/base';

/** A question to a node. Exactly one of `answered` and `over` is called, once, unless the question was given up. */
export interface Question<Answer> {
  /** Sends the question with this id. */
  ask(id: number): void;
  answered(answer: Answer): void;
  /** The session has ended before the answer. */
  over(error: ClusterError): void;
}

/** How a question is asked, and how long it may take, including the time in the queue. */
export interface QuestionOptions {
  readonly clock: Clock;
  readonly timeout: number;
  /** Sends the question with this id. */
  readonly send: (id: number) => void;
  readonly late: () => ClusterError;
}

/**
 * Limits the open questions of a session, because a node closes a session with too many. The others wait in a queue. A
 * question that was given up stays open until the node has answered it.
 *
 * Not on p-queue: a confirmed kill or a request takes 0.2 µs of CPU time here, and would take 2.3 µs. p-queue also cannot drop
 * all questions together with their session.
 */
export class Questions<Answer> {
  readonly #max: number;
  readonly #waiting: Set<Question<Answer>> = new Set();
  /** Open questions by id. Undefined: given up. */
  readonly #open: Map<number, Question<Answer> | undefined> = new Map();
  #last = 0;

  constructor(max: number) {
    this.#max = max;
  }

  ask(question: Question<Answer>): void {
    this.#waiting.add(question);
    this.#next();
  }

  /**
   * Asks and waits for the answer. @throws the error of `late` after `timeout` ms, or the error that ended the session.
   */
  answerTo({ clock, timeout, send, late }: QuestionOptions): Promise<Answer> {
    return new Promise<Answer>((resolve, reject) => {
      const question: Question<Answer> = {
        ask: send,
        answered(answer) {
          timer.cancel();
          resolve(answer);
        },
        over(error) {
          timer.cancel();
          reject(error);
        },
      };
      const timer = clock.after(timeout, () => {
        this.giveUp(question);
        reject(late());
      });
      this.ask(question);
    });
  }

  /** The caller no longer waits for the answer. */
  giveUp(question: Question<Answer>): void {
    if (this.#waiting.delete(question)) return;
    for (const [id, open] of this.#open) if (open === question) this.#open.set(id, undefined);
  }

  answered(id: number, answer: Answer): void {
    const question = this.#open.get(id);
    if (!this.#open.delete(id)) return;
    question?.answered(answer);
    this.#next();
  }

  /** The session has ended: all questions fail. */
  over(error: ClusterError): void {
    const lost = [...this.#open.values(), ...this.#waiting];
    this.#open.clear();
    this.#waiting.clear();
    for (const question of lost) question?.over(error);
  }

  #next(): void {
    for (const question of this.#waiting) {
      if (this.#open.size >= this.#max) return;
      this.#waiting.delete(question);
      const id = this.#nextId();
      this.#open.set(id, question);
      question.ask(id);
    }
  }

  /** Ids run from 1 to 2^32 - 1 and then start again, skipping open ones. The id 0 requests no answer. */
  #nextId(): number {
    do this.#last = (this.#last % 0xffff_ffff) + 1;
    while (this.#open.has(this.#last));
    return this.#last;
  }
}
