// The simulation's scenario `sharded`: covers, quorums, hedged and exclusive calls, while the shard map changes.
import type { Shard, ShardMap } from '@muster/coordinator';
import type { Random } from '../simulation/random.ts';
import type { SimRow } from './sim-row.ts';
import type { Asked } from './request.ts';
import { Caller } from './request.ts';
import { answerOf, argsOf, sixteenth, sixteenths } from './shard-jobs.ts';
import { repeat, type CoordinatorRun } from './workload.ts';

const kinds = { cover: 4, quorum: 2, hedged: 3, alone: 2, reshard: 1 };

/** Maximum number of open requests in one incarnation of the process. */
const max = 12;

/** Covers rings whose overlapping shards change meanwhile, and asks several replicas or a single one. */
export function sharded(life: CoordinatorRun): void {
  new Sharded(life).goOn();
}

class Sharded {
  readonly #life: CoordinatorRun;
  readonly #caller: Caller;
  #version = 2;
  #open = 0;

  constructor(life: CoordinatorRun) {
    this.#life = life;
    this.#caller = new Caller(life.coordinator.process, life.note);
    this.#reshard();
  }

  goOn(): void {
    repeat(this.#life, 350, () => {
      if (this.#open < max) void this.#one(this.#life.random.weighed(kinds));
    });
  }

  async #one(kind: keyof typeof kinds): Promise<void> {
    this.#open += 1;
    try {
      if (kind === 'cover') await this.#cover();
      else if (kind === 'reshard') this.#reshard();
      else await this.#call(kind);
    } finally {
      this.#open -= 1;
    }
  }

  /** Running requests keep their shard map. */
  #reshard(): void {
    const { coordinator, random, nodes } = this.#life;
    coordinator.cluster.reshard(ringOf(random, nodes, this.#version));
    this.#version += 1;
  }

  async #cover(): Promise<void> {
    const { coordinator, random } = this.#life;
    const job = random.pick(['places', 'placesOn']);
    const gap = random.pick([0, 5, 60]);
    const options = random.pick([{}, { race: false }, { exclusive: true }]);
    const merge = random.chance(0.5) ? { merge: { compare: (a: SimRow, b: SimRow) => (a[2] ?? 0) - (b[2] ?? 0) } } : {};
    const asked = this.#asked('cover', job, { parts: Infinity });
    const open = (): ReturnType<typeof coordinator.cluster.cover<SimRow>> =>
      coordinator.cluster.cover<SimRow>(job, gap, { ...options, ...merge });
    await this.#caller.read(asked, open, { pause: random.pick([0, 0, 20]), leave: Infinity });
  }

  async #call(kind: 'quorum' | 'hedged' | 'alone'): Promise<void> {
    const { cluster } = this.#life.coordinator;
    if (kind === 'quorum') return this.#quorum();
    const asked = this.#asked(kind, kind === 'hedged' ? 'unhurried' : 'alone');
    const args = argsOf(asked.request);
    await this.#caller.call(asked, () =>
      kind === 'hedged'
        ? cluster.hedged('unhurried', args, { key: args, after: 10 })
        : cluster.call('alone', args, { key: args, exclusive: true }),
    );
  }

  async #quorum(): Promise<void> {
    const { coordinator, nodes } = this.#life;
    const read = Math.floor(nodes.length / 2) + 1;
    const asked = { ...this.#asked('quorum', 'opinion', { expected: ['complete', 'incomplete'] }), read };
    await this.#caller.call(asked, async () => {
      const args = argsOf(asked.request);
      const { value } = await coordinator.cluster.quorum<string>('opinion', args, { read, digest: answerOf });
      return value;
    });
  }

  #asked(kind: string, job: string, more: Partial<Asked> = {}): Asked {
    return { request: this.#life.next(), kind, job, parts: 1, count: 1, expected: ['complete'], ...more };
  }
}

/** Equal ranges with two replicas each. For some, halves of the range are at other nodes. */
function ringOf(random: Random, nodes: readonly string[], version: number): ShardMap {
  const size = random.pick([4, 8, 16]);
  const shard = (first: number, count: number, copies: number): Shard => ({
    id: `${first} to ${first + count - 1}`,
    range: [first * sixteenth, (first + count) * sixteenth - 1],
    nodes: random.shuffled(nodes).slice(0, copies),
  });
  const whole = Array.from({ length: sixteenths / size }, (_, i) => i * size);
  const split = whole.filter(() => random.chance(0.4));
  const halves = split.flatMap((first) => [shard(first, size / 2, 1), shard(first + size / 2, size / 2, 1)]);
  return { version, hash: 'sha256-32', shards: [...whole.map((first) => shard(first, size, 2)), ...halves] };
}
