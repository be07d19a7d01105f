import fs from 'node:fs';
import { devNull } from 'node:os';
import { syncBuiltinESMExports } from 'node:module';
import { expect, it, onTestFinished } from 'vitest';
import { Outbox } from '../wire/outbox.ts';
import { BlockingRequests } from './blocking-requests.ts';
import { firstAside } from '../wire/messages.ts';
import { agentCodec, codecsFor } from '../wire/message-codec.ts';

/** The agent's answer to the first request. */
function answered(payload: Uint8Array): Buffer {
  const parts: Uint8Array[] = [];
  const write = (bytes: Uint8Array): boolean => parts.push(Buffer.from(bytes)) > 0;
  const outbox = new Outbox({ cork: () => undefined, uncork: () => undefined, write }, (flush) => flush());
  agentCodec.write(outbox, { type: 'answer', request: firstAside + 1, ok: true, payload });
  return Buffer.concat(parts);
}

it('A blocking request continues after a signal, e.g. of a debugger', () => {
  const pipe = fs.openSync(devNull, 'r+');
  const { readSync } = fs;
  onTestFinished(() => {
    Object.assign(fs, { readSync });
    syncBuiltinESMExports();
    fs.closeSync(pipe);
  });
  const reads = [
    () => {
      throw Object.assign(new Error('EINTR: interrupted system call, read'), { code: 'EINTR' });
    },
    (into: Buffer) => answered(Buffer.from('an object')).copy(into),
  ];
  Object.assign(fs, { readSync: (_: number, into: Buffer) => reads.shift()?.(into) ?? 0 });
  syncBuiltinESMExports();
  expect(Buffer.from(new BlockingRequests(pipe, codecsFor()).ask(1, 'get', Buffer.from('a key'))).toString()).toBe(
    'an object',
  );
});
