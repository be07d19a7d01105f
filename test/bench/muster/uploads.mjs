// @ts-check
import { spawn } from 'node:child_process';
import { Readable } from 'node:stream';

import { Cluster } from 'muster';

const chunk = Buffer.alloc(65_536, 1);

/** Each chunk is fresh memory, as it is from a socket. @param {number} bytes */
function upload(bytes) {
  let left = bytes;
  return new Readable({
    read() {
      this.push(left > 0 ? Buffer.from(chunk.subarray(0, left)) : null);
      left -= chunk.length;
    },
  });
}

/** @param {(input: Readable) => Promise<Readable>} through @param {number} bytes */
async function thereAndBack(through, bytes) {
  const began = performance.now();
  let received = 0;
  for await (const { length } of await through(upload(bytes))) received += length;
  if (received !== bytes) throw new Error(`${received} of ${bytes} bytes have come back.`);
  return { rate: bytes / 1_000 / (performance.now() - began) };
}

/** A service with a node inside. */
export async function service() {
  /** @type {Cluster<any>} */
  const cluster = await Cluster.start(new URL('../jobs/uploads.mjs', import.meta.url), { temporary: true });
  await cluster.call('size', chunk);
  const verbs = {
    /** @param {{ bytes: number }} order */
    through: ({ bytes }) =>
      thereAndBack(async (input) => /** @type {Readable} */ (await cluster.call('through', input)), bytes),
    /** A buffer has to be read from its upload first. @param {{ count: number, bytes: number, isBuffered: boolean }} order */
    async many({ count, bytes, isBuffered }) {
      const began = performance.now();
      const one = async () =>
        cluster.call('size', isBuffered ? Buffer.concat(await upload(bytes).toArray()) : upload(bytes));
      const sizes = await Promise.all(Array.from({ length: count }, one));
      if (sizes.some((size) => size !== bytes)) throw new Error('An upload has not arrived whole.');
      return { rate: (1_000 * count) / (performance.now() - began) };
    },
  };
  return { verbs, close: () => cluster.close() };
}

/** The same bytes through a child process that only pipes them. */
export function barePipe() {
  const child = spawn(process.execPath, ['-e', 'process.stdin.pipe(process.stdout)'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const through = async (/** @type {Readable} */ input) => {
    input.pipe(child.stdin);
    return child.stdout;
  };
  const verbs = { through: (/** @type {{ bytes: number }} */ { bytes }) => thereAndBack(through, bytes) };
  return { verbs, close: () => void child.kill() };
}

/** One of those that starts only when it is told to, so that it can be put into a container first. */
export function waiting() {
  /** @type {{ verbs: { through(order: { bytes: number }): unknown }, close(): unknown } | undefined} */
  let side;
  const verbs = {
    /** @param {string} role */
    async start(role) {
      side = role === 'service' ? await service() : barePipe();
    },
    through: (/** @type {{ bytes: number }} */ order) => side?.verbs.through(order),
  };
  return { verbs, close: () => side?.close() };
}
