import { describe, expect, it } from 'vitest';
import { ClientQueues } from './client-queues.ts';

const pool = { title: 'a value', isOver: false, isKept: true };

function afterWrite(hasFailed: boolean) {
  const [queues, connection, job] = [new ClientQueues(), {}, { title: 'a job', isOver: true, hasFailed }];
  queues.writtenByJob(connection, pool, job, 0);
  return { queues, connection, job };
}

describe('What a kept client writes after a job', () => {
  it("is that job's as long as it follows answers", () => {
    const { queues, connection, job } = afterWrite(false);
    for (const now of [900, 1_800, 2_700]) expect(queues.writtenByClient(connection, true, now)).toBe(job);
  });

  it('is its own from the first heartbeat on', () => {
    const { queues, connection } = afterWrite(true);
    expect(queues.writtenByClient(connection, false, 10)).toBeUndefined();
    expect(queues.writtenByClient(connection, true, 20)).toBeUndefined();
  });

  it.each([false, true])("is that job's after a long silence only if it has failed (%s)", (hasFailed) => {
    const { queues, connection, job } = afterWrite(hasFailed);
    expect(queues.writtenByClient(connection, true, 25_000)).toBe(hasFailed ? job : undefined);
  });

  it("is that job's on a connection that its pool opens next, also after the login", () => {
    const { queues, job } = afterWrite(true);
    const [next, other] = [{}, {}];
    queues.opened(next, pool, 10);
    queues.opened(other, undefined, 10);
    expect([queues.writtenByClient(next, false, 20), queues.writtenByClient(next, true, 2_000)]).toEqual([job, job]);
    expect(queues.writtenByClient(other, true, 20)).toBeUndefined();
  });
});
