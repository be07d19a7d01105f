import { describe, expect, it } from 'vitest';
import type { Open } from './open-resources.ts';
import { OpenResources } from './open-resources.ts';

const look = (open: Readonly<Record<string, number>>): Open => new Map(Object.entries(open));

function settled(open: Readonly<Record<string, number>> = {}): OpenResources {
  const belongings = new OpenResources();
  belongings.settle(look(open));
  return belongings;
}

describe('What a running job has open', () => {
  it('includes a connection only if pools are not allowed', () => {
    const resources = settled({ TCPServerWrap: 1 });
    const open = look({ TCPServerWrap: 1, TCPSocketWrap: 1 });
    expect([resources.ofJob(look({}), open, true), resources.ofJob(look({}), open, false)]).toEqual([
      '',
      '1 TCPSocketWrap',
    ]);
  });

  it('includes a file operation, although the jobs module had one when it was loaded', () => {
    expect(settled({ CloseReq: 1 }).ofJob(look({}), look({ CloseReq: 1 }), true)).toBe('1 CloseReq');
  });

  it('does not include what was open before its work began', () => {
    expect(settled().ofJob(look({ Worker: 1 }), look({ Worker: 1, Timeout: 1 }), true)).toBe('1 Timeout');
  });
});

describe('The check after a job', () => {
  it('allows the resources of the jobs module', () => {
    expect(settled({ TCPServerWrap: 1 }).find(look({ TCPServerWrap: 1 }))).toEqual({ left: '', hasOpened: false });
  });

  it('allows a connection pool that a job has opened, with the timer that closes idle connections', () => {
    const belongings = settled();
    expect(belongings.find(look({ TCPSocketWrap: 1 }))).toEqual({ left: '', hasOpened: true });
    expect(belongings.find(look({ TCPSocketWrap: 1, Timeout: 1 }))).toEqual({ left: '', hasOpened: false });
    expect(belongings.hasConnections(look({ TCPSocketWrap: 1 }))).toBe(true);
  });

  it.each([
    [{ Timeout: 1 }, '1 Timeout'],
    [{ TCPServerWrap: 1 }, '1 TCPServerWrap'],
    [{ TCPSocketWrap: 1, Worker: 2 }, '1 TCPSocketWrap, 2 Worker'],
  ])('does not allow %j', (open, left) => {
    expect(settled().find(look(open))).toEqual({ left });
  });

  it('allows all resources of a value that stays loaded', () => {
    const belongings = settled({ Timeout: 1 });
    belongings.adopt(look({ Timeout: 2 }), look({ Timeout: 3, FSEventWrap: 1 }));
    expect(belongings.find(look({ Timeout: 2, FSEventWrap: 1 }))).toEqual({ left: '', hasOpened: false });
    expect(belongings.find(look({ Timeout: 3, FSEventWrap: 1 }))).toEqual({ left: '1 Timeout' });
  });

  it('no longer allows those of a value that was dropped', () => {
    const [belongings, value] = [settled(), { isOver: false }];
    belongings.adopt(look({}), look({ FSEventWrap: 1 }), value);
    expect(belongings.find(look({ FSEventWrap: 1 })).left).toBe('');
    value.isOver = true;
    expect(belongings.find(look({ FSEventWrap: 1 })).left).toBe('1 FSEventWrap');
  });

  it('allows no more connections if consecutive jobs each leave another one, and at most 64', () => {
    const belongings = settled();
    const found = Array.from({ length: 9 }, (_, more) => belongings.find(look({ TCPSocketWrap: more + 1 })).left);
    expect(found).toEqual([...Array.from({ length: 8 }, () => ''), '1 TCPSocketWrap']);
    expect(settled().find(look({ TCPSocketWrap: 65 })).left).toBe('65 TCPSocketWrap');
  });
});

it('A request that was running when a value was loaded does not hide one that a job leaves', () => {
  const resources = settled();
  resources.adopt(look({}), look({ FSReqCallback: 1 }));
  expect(resources.find(look({ FSReqCallback: 1 })).left).toBe('1 FSReqCallback');
});
