import { describe, expect, it } from 'vitest';
import type { Open } from './open-resources.ts';
import { OpenResources } from './open-resources.ts';

const sample = (open: Readonly<Record<string, number>>): Open => new Map(Object.entries(open));

function settled(open: Readonly<Record<string, number>> = {}): OpenResources {
  const baseline = new OpenResources();
  baseline.settle(sample(open));
  return baseline;
}

describe('What a running job has open', () => {
  it('includes a connection only if pools are not allowed', () => {
    const resources = settled({ TCPServerWrap: 1 });
    const open = sample({ TCPServerWrap: 1, TCPSocketWrap: 1 });
    expect([resources.ofJob(sample({}), open, true), resources.ofJob(sample({}), open, false)]).toEqual([
      '',
      '1 TCPSocketWrap',
    ]);
  });

  it('includes a file operation, although the jobs module had one when it was loaded', () => {
    expect(settled({ CloseReq: 1 }).ofJob(sample({}), sample({ CloseReq: 1 }), true)).toBe('1 CloseReq');
  });

  it('does not include what was open before its work began', () => {
    expect(settled().ofJob(sample({ Worker: 1 }), sample({ Worker: 1, Timeout: 1 }), true)).toBe('1 Timeout');
  });
});

describe('The check after a job', () => {
  it('allows the resources of the jobs module', () => {
    expect(settled({ TCPServerWrap: 1 }).find(sample({ TCPServerWrap: 1 }))).toEqual({ left: '', hasOpened: false });
  });

  it('allows a connection pool that a job has opened, with the timer that closes idle connections', () => {
    const baseline = settled();
    expect(baseline.find(sample({ TCPSocketWrap: 1 }))).toEqual({ left: '', hasOpened: true });
    expect(baseline.find(sample({ TCPSocketWrap: 1, Timeout: 1 }))).toEqual({ left: '', hasOpened: false });
    expect(baseline.hasConnections(sample({ TCPSocketWrap: 1 }))).toBe(true);
  });

  it.each([
    [{ Timeout: 1 }, '1 Timeout'],
    [{ TCPServerWrap: 1 }, '1 TCPServerWrap'],
    [{ TCPSocketWrap: 1, Worker: 2 }, '1 TCPSocketWrap, 2 Worker'],
  ])('does not allow %j', (open, left) => {
    expect(settled().find(sample(open))).toEqual({ left });
  });

  it('allows all resources of a value that stays loaded', () => {
    const baseline = settled({ Timeout: 1 });
    baseline.adopt(sample({ Timeout: 2 }), sample({ Timeout: 3, FSEventWrap: 1 }));
    expect(baseline.find(sample({ Timeout: 2, FSEventWrap: 1 }))).toEqual({ left: '', hasOpened: false });
    expect(baseline.find(sample({ Timeout: 3, FSEventWrap: 1 }))).toEqual({ left: '1 Timeout' });
  });

  it('no longer allows those of a value that was dropped', () => {
    const [baseline, value] = [settled(), { isOver: false }];
    baseline.adopt(sample({}), sample({ FSEventWrap: 1 }), value);
    expect(baseline.find(sample({ FSEventWrap: 1 })).left).toBe('');
    value.isOver = true;
    expect(baseline.find(sample({ FSEventWrap: 1 })).left).toBe('1 FSEventWrap');
  });

  it('allows no more connections if consecutive jobs each leave another one, and at most 64', () => {
    const baseline = settled();
    const found = Array.from({ length: 9 }, (_, more) => baseline.find(sample({ TCPSocketWrap: more + 1 })).left);
    expect(found).toEqual([...Array.from({ length: 8 }, () => ''), '1 TCPSocketWrap']);
    expect(settled().find(sample({ TCPSocketWrap: 65 })).left).toBe('65 TCPSocketWrap');
  });
});

it('A request that was running when a value was loaded does not hide one that a job leaves', () => {
  const resources = settled();
  resources.adopt(sample({}), sample({ FSReqCallback: 1 }));
  expect(resources.find(sample({ FSReqCallback: 1 })).left).toBe('1 FSReqCallback');
});
