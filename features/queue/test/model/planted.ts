/**
 * Each bug takes away one rule on which the promise rests, and has a seed that shows it. They are planted in the wiring of the simulation, which
 * falsifies what the real parts say to each other.
 */
export const shownBy = {
  'the queue leaves no time for a kill': 5,
  'the queue counts leases by the time of day': 19,
  'the queue waits for a silent runner for ever': 39,
  'the queue takes back jobs that are on their way': 15,
  'the queue takes the end of an earlier attempt': 9,
  'the queue does not recognise a repeated add': 26,
  'answers do not wait for the log': 1,
  'a replaced activation can write': 2,
  'a replaced activation answers as long as it writes nothing': 62,
  'a new activation does not wait for old leases': 3,
  'a new activation forgets how far its schedules were': 3,
  'the runner counts its lease from the answer': 409,
  'the runner reports an end before the death': 4,
  'the runner waits for a kill for ever': 12,
} as const;

export type Bug = keyof typeof shownBy;
