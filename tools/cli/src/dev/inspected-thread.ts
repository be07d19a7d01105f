/* oxlint-disable unicorn/require-post-message-target-origin -- it is no window */
/** Carries messages between the inspector of an executor and `muster dev`, also while the executor is paused. */
import { Session } from 'node:inspector';
import { parentPort, workerData } from 'node:worker_threads';
import { WebSocket } from 'ws';
import type { ExecutorCommand } from './inspector-multiplexer.ts';

const { address, left } = workerData as { readonly address: string; readonly left: Int32Array };
const socket = new WebSocket(address, { maxPayload: 0 });
const send = (message: object): void => socket.send(JSON.stringify(message));
const begin = (): void => parentPort?.postMessage('begin');
let session: Session | undefined;

/** Removes all breakpoints, and resumes. */
function detach(): void {
  session?.disconnect();
  session = undefined;
}

socket.on('message', (data: Buffer) => {
  const order = JSON.parse(data.toString()) as ExecutorCommand;
  if (order === 'begin') return begin();
  if (order === 'detach') return detach();
  if (session === undefined) {
    session = new Session().on('inspectorNotification', send);
    session.connectToMainThread();
  }
  const { id, method, params } = order;
  session.post(method, params, (error, result) =>
    send(error ? { id, error: { code: -32_000, message: error.message } } : { id, result }),
  );
});
socket.on('error', () => undefined).on('close', () => (detach(), begin()));
parentPort?.on('message', () => {
  detach();
  Atomics.store(left, 0, 1);
  Atomics.notify(left, 0);
});
