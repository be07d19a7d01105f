import type { OpenWaiting } from '@muster/rexi';
import { memoryNetwork, newIdentity } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { Socket } from 'node:net';
import { expect, it } from 'vitest';
import type { FromProcess } from './pipe.ts';
import { Guardians } from './ward.ts';

/** A process with one guardian, which opens connections over that of its coordinator. */
function setup(): { ward: Guardians; said: FromProcess[]; open: OpenWaiting } {
  const clock = virtualClock();
  const entropy = seededEntropy('ward');
  const said: FromProcess[] = [];
  let open: OpenWaiting | undefined;
  const ward = new Guardians({
    clock,
    entropy,
    transportFor: ({ openWaiting }) => {
      open = openWaiting;
      return memoryNetwork({ clock, entropy });
    },
    say: (line) => said.push(line),
    exit: () => undefined,
  });
  const { id, incarnation, seed } = newIdentity('coordinator', 'c', entropy);
  const keys = { seed: Buffer.from(seed).toString('base64'), secret: Buffer.from('a secret').toString('base64') };
  ward.handle([3, { do: 'begin', number: 1, id, incarnation, ...keys, constants: {} }]);
  if (open === undefined) throw new Error('The guardian has no transport.');
  return { ward, said, open };
}

const name = 'edge-1.rexi.alt:80';

it('A guardian asks its coordinator for a connection to a node that dials, and gets the one with that number', async () => {
  const { ward, said, open } = setup();
  const opened = open(name, new AbortController().signal);
  expect(said).toEqual([[3, { is: 'wants', ask: 1, name }]]);
  const socket = new Socket();
  ward.given(1, socket);
  expect(await opened).toBe(socket);
});

it('A connection that ended on its way is an error, so that the guardian asks again', async () => {
  const { ward, open } = setup();
  const opened = open(name, new AbortController().signal);
  ward.given(1, undefined);
  await expect(opened).rejects.toThrow('the connection ended before it was handed over');
});

it('A connection that comes too late is closed, and the coordinator has been told', async () => {
  const { ward, said, open } = setup();
  const lost = new AbortController();
  const opened = open(name, lost.signal);
  lost.abort(new Error('It took too long.'));
  await expect(opened).rejects.toThrow('It took too long.');
  expect(said.at(-1)).toEqual([3, { is: 'wants-no-more', ask: 1 }]);
  const socket = new Socket();
  ward.given(1, socket);
  expect(socket.destroyed).toBe(true);
});
