// The promises of `aggregate`. To the model, the event of several values is that of the last one, and the others never arrive.
import type { Model } from './model.ts';
import type { Program } from './program.ts';
import { numberIn, valueOf } from './world.ts';

/** The metadata of each send. Only it has the field `of N`, so the metadata of an event shows all its values. */
export interface Label {
  readonly n: number;
  readonly size: number;
  readonly [field: string]: number;
}

export const labelOf = (n: number, size: number): Label => ({ n, size, [`of ${n}`]: size });

interface Given {
  readonly producer: string;
  readonly size: number;
  /** The event that it has become a part of. */
  event?: number;
  isSettled?: true;
}

export class Aggregates {
  readonly #model: Model;
  readonly #batch: Program['batch'];
  /** The values that are to be aggregated, in the order of their sends. */
  readonly #given = new Map<number, Given>();
  /** By event. */
  readonly #parts = new Map<number, readonly number[]>();
  readonly #ids = new Map<number, string>();

  constructor(model: Model, batch: Program['batch']) {
    this.#model = model;
    this.#batch = batch;
  }

  /** A producer with `aggregate` gets a value that passes its filter. */
  giving(producer: string, n: number, size: number): void {
    this.#given.set(n, { producer, size });
  }

  /** The `aggregate` of a producer. */
  aggregate(producer: string, values: readonly Buffer[]): Buffer | undefined {
    const [model, parts] = [this.#model, values.map(numberIn)];
    const { count = 1_000, bytes = Infinity } = this.#batch;
    const event = parts.at(-1) ?? -1;
    const size = values.reduce((sum, { length }) => sum + length, 0);
    const fits = parts.length === 1 || (parts.length > 1 && parts.length <= count && size <= bytes);
    model.expect(fits, `Aggregate: [${parts.join()}] with ${size} bytes is no batch.`);
    for (const [at, n] of parts.entries()) {
      const given = this.#given.get(n);
      const isDue = given?.producer === producer && given.event === undefined && !given.isSettled;
      model.expect(isDue, `Aggregate: ${n} came twice, or after its send was over.`);
      model.expect(values[at]?.equals(valueOf(n, given?.size ?? 0)) === true, `Aggregate: ${n} has changed.`);
      const isOvertaken = [...this.#given].some(([m, one]) => m > n && one.producer === producer && 'event' in one);
      model.expect(!isOvertaken, `Aggregate: ${n} came after a later value.`);
      if (given) given.event = event;
      if (n !== event) model.refused(n);
    }
    this.#parts.set(event, parts);
    return values.at(-1);
  }

  /** A send is over. @returns the event of which its outcome tells */
  settled(n: number, isAccepted: boolean): number {
    const given = this.#given.get(n);
    if (given === undefined) return n;
    given.isSettled = true;
    this.#model.expect(!isAccepted || 'event' in given, `Aggregate: ${n} was accepted, and is in no event.`);
    return given.event ?? n;
  }

  /** An event or its dead letter has come. */
  arrived(label: Label, id: string): void {
    const [model, { n }] = [this.#model, label];
    const parts = this.#parts.get(n) ?? [n];
    const named = Object.keys(label).flatMap((field) => (field.startsWith('of ') ? [field.slice(3)] : []));
    model.expect(named.join() === parts.join(), `Metadata: ${n} has that of [${named.join()}].`);
    const isOwn = !id.startsWith('id-') && [...this.#ids].every(([m, other]) => (m === n) === (other === id));
    model.expect(parts.length === 1 ? id === `id-${n}` : isOwn, `Ids: ${n} has the id ${id}.`);
    this.#ids.set(n, id);
  }
}
