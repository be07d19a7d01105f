// @ts-check
/** Uses so many milliseconds of processor time. @param {number} ms */
export function compute(ms) {
  const before = process.cpuUsage();
  for (let used = 0; used < 1_000 * ms;) {
    const { user, system } = process.cpuUsage(before);
    used = user + system;
  }
}
