/** A row of a simulated stream: the reference of its job, its number, and for rows of a ring the hash where it lies. */
export type SimRow = readonly [ref: string, n: number, place?: number | undefined, padding?: Uint8Array];
