// @ts-check
/** @param {{ id: number, text: string }} item */
export default function measure({ id, text }) {
  return { id, length: (process.env['BENCH_REPLY'] ?? text).length };
}
