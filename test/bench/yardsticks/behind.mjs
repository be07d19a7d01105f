// @ts-check
// The least that it costs to have work done in a process that can be killed: its bytes pass the server unread.
import { spawn } from 'node:child_process';
import { Socket } from 'node:net';

/** Takes a message, and gives one back whenever there is one. `way`: how, as `startBehind` was told. @typedef {(give: (bytes: Uint8Array) => Promise<unknown> | undefined, way: string | undefined) => (bytes: Buffer) => void} Work */

const backlog = 1_048_576;

/**
 * Starts a process that runs `file` as its main module, see `work`. Returns how to tell it something.
 * @param {string} file
 * @param {(bytes: Buffer) => Promise<unknown> | undefined | void} take what it says. A promise: it has to wait
 * @param {string} [way] for its `work`
 */
export function startBehind(file, take, way = '') {
  const child = spawn(process.execPath, [file, 'behind', way], { stdio: ['ignore', 'inherit', 'inherit', 'pipe'] });
  process.once('exit', () => child.kill());
  return framed(/** @type {Socket} */ (child.stdio[3]), take);
}

/** Does the work if this process was started for it. @param {Work} work */
export function workBehind(work) {
  if (process.argv[2] !== 'behind') return;
  const socket = new Socket({ fd: 3, readable: true, writable: true });
  const give = framed(socket, (bytes) => handle(bytes));
  const handle = work(give, process.argv[3]);
}

/**
 * Messages after their length. All of one turn leave together.
 * @param {Socket} socket
 * @param {(bytes: Buffer) => Promise<unknown> | undefined | void} take
 */
function framed(socket, take) {
  let rest = Buffer.alloc(0);
  socket.on('data', (/** @type {Buffer} */ chunk) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    while (bytes.length - at >= 4 && bytes.length - at - 4 >= bytes.readUInt32LE(at)) {
      const start = at + 4;
      at = start + bytes.readUInt32LE(at);
      const waiting = take(bytes.subarray(start, at));
      if (waiting === undefined) continue;
      socket.pause();
      void waiting.then(() => socket.resume());
    }
    rest = bytes.subarray(at);
  });
  return (/** @type {Uint8Array} */ bytes) => {
    if (socket.writableCorked === 0) {
      socket.cork();
      setImmediate(() => socket.uncork());
    }
    const head = Buffer.allocUnsafe(4);
    head.writeUInt32LE(bytes.length);
    socket.write(head);
    if (socket.writableLength < backlog) return void socket.write(bytes);
    return new Promise((sent) => socket.write(bytes, sent));
  };
}
