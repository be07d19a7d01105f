/** Whether there is time for everything, as in `npm run test:long`. `npm test` has at least one test of each promise. */
export const isLong: boolean = process.env['TEST_LONG'] !== undefined;
