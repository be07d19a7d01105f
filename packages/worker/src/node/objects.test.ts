import { constants, newIdentity, type Transport } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { formatObjectKey } from '@muster/store';
import { expect, it } from 'vitest';
import type { Job } from './jobs/job.ts';
import { Objects } from './objects.ts';

it("Fetching an object for an executor ends at the executor's deadline", async () => {
  const clock = virtualClock();
  const entropy = seededEntropy('objects');
  const silent = { dial: () => new Promise(() => {}) } as unknown as Transport;
  const identity = newIdentity('worker', 'here', entropy);
  const address = 'memory:here';
  const secret = Buffer.from('a secret of some length');
  const objects = new Objects({ identity, address, clock, entropy, constants: constants(), transport: silent, secret });
  const key = formatObjectKey({
    node: 'there',
    incarnation: '0'.repeat(16),
    id: 'A'.repeat(22),
    size: 1,
    address: 'memory:there',
  });
  const payload = Buffer.concat([Buffer.of(0, 0, 0, 0, 0, 50), Buffer.from(key)]);
  const answer = objects.operate({} as Job, 'getIn', payload);
  answer.catch(() => {});
  await clock.pass(49);
  expect(clock.waiting).toBe(1);
  await clock.pass(1);
  await expect(answer).rejects.toMatchObject({ code: 'timeout', key });
});

it('A drain waits for an unread result, and for 5 s after the last read of the others', async () => {
  const [clock, entropy] = [virtualClock(), seededEntropy('objects')];
  const identity = newIdentity('worker', 'here', entropy);
  const rest = { address: 'memory:here', constants: constants(), transport: {} as Transport, secret: Buffer.of() };
  const objects = new Objects({ identity, clock, entropy, ...rest });
  objects.table.put({ job: 1, session: 's/1' }, Buffer.of(1));
  const key = Buffer.from(objects.list()[0]?.key ?? '');
  const { signal } = new AbortController();
  let end = 'waits';
  objects.handOver({ quiet: Promise.resolve(), late: signal, deadline: signal }).catch(({ text }) => (end = text));
  for (const [operation, ms] of [
    ['exists', 20_000],
    ['get', 4_000],
    ['get', 4_900],
  ] as const) {
    await objects.operate({} as Job, operation, key);
    await clock.pass(ms);
    expect(end).toBe('waits');
  }
  await clock.pass(200);
  expect(end).toContain('1 results by key end with this node');
});
