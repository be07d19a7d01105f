// The checker of the queue workload. It reads the notes of a run, and reports lost jobs and overlapping attempts.
import type { Note, Where, Who } from './notes.ts';

interface Attempt extends Who {
  /** Its parts that have not noted their end. */
  readonly open: Where[];
}

/** Checks the notes of a run, in their order, against the guarantees of a queue. */
export class Ledger {
  readonly broken: Set<string> = new Set();
  readonly accepted: Set<string> = new Set();
  /** Accepted jobs that have not begun. */
  readonly waiting: Set<string> = new Set();
  attempts = 0;
  /** The latest attempt of each job and of each key. */
  readonly #ofJob: Map<string, Attempt> = new Map();
  readonly #ofKey: Map<string, Attempt> = new Map();
  readonly #returned: Set<string> = new Set();
  readonly #cancelled: Set<string> = new Set();
  readonly #finished: Set<string> = new Set();
  readonly #lives: (where: Where) => boolean;

  /**
   * `lives` tells whether a process is alive, since a killed attempt notes no end. It is called after a note was
   * written.
   */
  constructor(lives: (where: Where) => boolean) {
    this.#lives = lives;
  }

  /** Call it when the queue has nothing left to do, with the state of each of its jobs. */
  close(states: ReadonlyMap<string, string>): void {
    for (const id of this.accepted) {
      const state = states.get(id);
      if (state === undefined) this.broken.add(`The job ${id} was accepted, and is lost.`);
      else if (!this.#explains(id, state)) this.broken.add(`The job ${id} is ${state}, but nothing has made it so.`);
    }
  }

  #explains(id: string, state: string): boolean {
    if (state === 'completed') return this.#returned.has(id);
    return state === 'cancelled' ? this.#cancelled.has(id) : state === 'failed' && this.#ofJob.has(id);
  }

  take(note: Note): void {
    const { id } = note;
    if ('fence' in note) return this.#takeAttemptNote(note);
    if (note.do === 'cancel') this.#cancelled.add(id);
    else if (note.do === 'added') {
      this.accepted.add(id);
      if (!this.#ofJob.has(id)) this.waiting.add(id);
    } else {
      this.#finished.add(id);
      this.waiting.delete(id);
      this.#expectDead(this.#ofJob.get(id), 'a service was told that the job had finished');
    }
  }

  #takeAttemptNote(note: Extract<Note, Who>): void {
    const { id, fence, key, where } = note;
    if (this.#finished.has(id)) this.#ranAfter(note, 'a service was told that the job had finished');
    for (const latest of [this.#ofJob.get(id), key === undefined ? undefined : this.#ofKey.get(key)]) {
      if (latest === undefined) continue;
      if (note.do === 'begin' && latest.fence < fence) this.#expectDead(latest, `${nameOf(note)} had begun`);
      else if (note.do === 'begin' || latest.fence !== fence) this.#ranAfter(note, `${nameOf(latest)} had begun`);
    }
    if (note.do === 'begin') return this.#begin({ id, fence, key, open: [where] });
    if (note.do === 'return') this.#returned.add(id);
    const attempt = this.#ofJob.get(id);
    if (attempt?.fence !== fence || note.do === 'alive') return;
    if (note.do === 'join') attempt.open.push(where);
    else if (attempt.open.includes(where)) attempt.open.splice(attempt.open.indexOf(where), 1);
  }

  #begin(attempt: Attempt): void {
    this.attempts += 1;
    this.waiting.delete(attempt.id);
    this.#ofJob.set(attempt.id, attempt);
    if (attempt.key !== undefined) this.#ofKey.set(attempt.key, attempt);
  }

  #expectDead(attempt: Attempt | undefined, after: string): void {
    if (attempt === undefined) return;
    for (const where of attempt.open.splice(0))
      if (this.#lives(where)) this.#ranAfter(attempt, `${after}: process ${where} was alive`);
  }

  #ranAfter(who: Who, what: string): void {
    this.broken.add(`The ${nameOf(who)} ran after ${what}.`);
  }
}

function nameOf({ id, fence, key }: Who): string {
  return `attempt ${fence} (job ${id}${key === undefined ? '' : `, key ${key}`})`;
}
