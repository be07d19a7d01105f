import { Lanes } from '@muster/worker';

type LanePlace = Parameters<Lanes['enter']>[0];
type Slots = ReturnType<Lanes['enter']>;

/** The lanes of a simulated node. They record in the history which clients wait for a slot, and which get one. */
export class RecordingLanes extends Lanes {
  readonly #note: (event: string, facts: Record<string, unknown>) => void;
  #waits = 0;

  constructor(
    options: ConstructorParameters<typeof Lanes>[0],
    note: (event: string, facts: Record<string, unknown>) => void,
  ) {
    super(options);
    this.#note = note;
  }

  override enter(place: LanePlace, left: () => AbortSignal): Slots {
    const slot = super.enter(place, left);
    if (!(slot instanceof Promise)) return slot;
    const facts = { ...place, wait: (this.#waits += 1) };
    this.#note('slot-wanted', facts);
    slot.then(
      () => this.#note('slot-given', facts),
      () => this.#note('slot-left', facts),
    );
    return slot;
  }
}
