import type { Socket } from 'node:net';
import { addBallast } from '../../ballast.ts';
import type { LinkReadBudget } from '../link-read-budget.ts';
import { WsReader, type WsReaderOptions } from './ws-reader.ts';

/**
 * Reads the frames of an accepted socket in place of `ws`, which must not have read anything yet. Node allocates memory for each read of
 * such a socket, and `ws` would do so again for each frame. From the first thing that is no usual frame, `ws` gets everything.
 *
 * With `ws` alone, calls with 1 MB take 23 % more CPU time: `npm run bench -- ordinary --only bytes-1MB/local`.
 */
export function readBeforeWs(
  socket: Socket,
  turn: LinkReadBudget,
  options: Pick<WsReaderOptions, 'largest' | 'frame'>,
): void {
  const [toWs] = socket.listeners('data') as ((chunk: Buffer) => void)[];
  if (toWs === undefined) return;
  const reader = new WsReader({
    ...options,
    isMasked: true,
    other: (bytes) => {
      socket.off('data', read).off('data', toWs).off('close', readRest).on('data', toWs);
      toWs.call(socket, bytes);
    },
  });
  function read(chunk: Buffer): void {
    addBallast(chunk.length);
    turn.handle(chunk.length, () => reader.read(chunk));
  }
  /** Otherwise `ws` would read it, from the middle of a frame. */
  function readRest(): void {
    socket.off('data', read);
    for (let chunk: unknown = socket.read(); chunk !== null; chunk = socket.read()) reader.read(chunk as Buffer);
  }
  socket.off('data', toWs).on('data', read).prependListener('close', readRest);
}
