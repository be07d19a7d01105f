// Decides from the samples of a soak test whether the memory or the descriptors of a process grow.

/** A sample of one process during a soak. */
export interface Sample {
  /** ms since the start of the soak. */
  readonly at: number;
  /** Resident memory in bytes. */
  readonly memory: number;
  /** Number of files, sockets and pipes, without those to executors, which change all the time. */
  readonly descriptors: number;
}

/** The usage of a process after warming up and at the end. */
export interface Course {
  readonly name: string;
  readonly samples: number;
  /** The medians of the first and last third after warming up. */
  readonly memory: readonly [first: number, last: number];
  readonly descriptors: readonly [first: number, last: number];
  readonly verdict: 'flat' | 'too young' | 'memory grows' | 'descriptors grow';
}

/** Minimum number of samples for a verdict. */
const minSamples = 9;
/** Share of the samples that is ignored as warming up, while code is compiled and heaps grow. */
const warmUp = 1 / 4;
/** Memory may grow by this amount and a tenth, because heaps vary. */
const memorySlack = 20 << 20;
/** Descriptors may grow by this number, for connections that are being dialled again. */
const descriptorSlack = 4;

/** Whether the memory and descriptors of a process stayed constant. */
export function courseOf(name: string, samples: readonly Sample[]): Course {
  const warm = samples.slice(Math.floor(samples.length * warmUp));
  const third = Math.floor(warm.length / 3);
  const [first, last] = [warm.slice(0, third), warm.slice(warm.length - third)];
  const of = (fact: 'memory' | 'descriptors'): readonly [number, number] => [median(first, fact), median(last, fact)];
  const [memory, descriptors] = [of('memory'), of('descriptors')];
  const verdict =
    samples.length < minSamples
      ? 'too young'
      : memory[1] > memory[0] * 1.1 + memorySlack
        ? 'memory grows'
        : descriptors[1] > descriptors[0] + descriptorSlack
          ? 'descriptors grow'
          : 'flat';
  return { name, samples: samples.length, memory, descriptors, verdict };
}

function median(samples: readonly Sample[], fact: 'memory' | 'descriptors'): number {
  const sorted = samples.map((sample) => sample[fact]).sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}
