/** For each pair of `runs`, so many rows of that size. Every byte of a row depends on its stream and its place. */
export function* rowsOf({ stream, runs }) {
  let i = 0;
  for (const [count, size] of runs) {
    for (const end = i + count; i < end; i += 1) {
      const mark = `${stream}/${i};`;
      yield { i, content: i % 2 === 0 ? Buffer.alloc(size, mark) : ''.padEnd(size, mark) };
    }
  }
}
