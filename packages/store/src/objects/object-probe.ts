import { StoreError, type StoreErrorContext } from '../errors.ts';
import { absent, givenUp } from './object-receiver.ts';
import { cancel, nothing, violation } from './transfer.ts';
import type { AskEvent, AskingMachine, ObjectAsk, Outcome, Step } from './transfer.ts';

export interface ProbeOptions {
  readonly id: number;
  /** The object's name, as `formatObjectName` makes it. */
  readonly object: string;
  /** `exists` returns whether the object exists, and `drop` whether it existed until now. */
  readonly intent: 'exists' | 'drop';
  /** For error messages. */
  readonly about?: StoreErrorContext;
}

/** Checks or drops an object without transferring it. */
export class ObjectProbe implements AskingMachine<boolean> {
  readonly #options: Required<ProbeOptions>;
  #over = false;

  constructor({ about = {}, ...rest }: ProbeOptions) {
    this.#options = { about, ...rest };
  }

  open(): Step<boolean> {
    const { id, object, intent } = this.#options;
    const get: ObjectAsk = { type: 'object-get', id, object, credit: 0 };
    return { send: intent === 'drop' ? [get, { type: 'object-end', id, code: 'drop' }] : [get] };
  }

  on(event: AskEvent): Step<boolean> {
    if (this.#over) return nothing;
    const { id, intent, about } = this.#options;
    switch (event.type) {
      case 'object-head':
        return intent === 'drop' ? nothing : this.#end([cancel(id)], { ok: true, value: true });
      case 'object-end':
        return this.#end([], answer(event.code, about));
      case 'object-chunk':
        return this.#violated();
      case 'give-up': {
        const [send, error] = givenUp(event, id, about);
        return this.#end(send, { ok: false, error });
      }
    }
  }

  #violated(): Step<boolean> {
    const broken = violation('sent a chunk of an object that nobody wanted');
    const error = new StoreError('corrupt', { ...this.#options.about, detail: broken.message, cause: broken });
    return this.#end([], { ok: false, error, violation: broken });
  }

  #end(send: readonly ObjectAsk[], outcome: Outcome<boolean>): Step<boolean> {
    this.#over = true;
    return { send, outcome };
  }
}

/** Interprets the node's final code. A missing object is a valid answer to both `exists` and `drop`. */
function answer(code: string, about: StoreErrorContext): Outcome<boolean> {
  if (code === 'dropped') return { ok: true, value: true };
  if (code === 'missing' || code === 'evicted' || code === 'lost') return { ok: true, value: false };
  return { ok: false, error: absent(code, about) };
}
