import { systemClock } from '@muster/base';
import { describe, expect, it, vi } from 'vitest';
import type { Message, ExecutorCommand } from './inspector-multiplexer.ts';
import { InspectorMultiplexer } from './inspector-multiplexer.ts';

/** A target with a debugger, and executors that answer everything. */
function debugged() {
  const target = new InspectorMultiplexer({ ...systemClock, after: () => ({ cancel: () => undefined }) });
  const seen: Message[] = [];
  target.attach((message) => void seen.push(message));
  const add = () => {
    const orders: ExecutorCommand[] = [];
    const executor = target.add((order) => {
      orders.push(order);
      if (typeof order === 'object') queueMicrotask(() => executor.heard({ id: order.id ?? 0, result: {} }));
    });
    const pause = (): void => executor.heard({ method: 'Debugger.paused', params: { callFrameId: 'top' } });
    const parse = (scriptId: string, hash = 'same'): void =>
      executor.heard({ method: 'Debugger.scriptParsed', params: { scriptId, url: 'file:///jobs.ts', hash } });
    return { ...executor, orders, pause, parse, resume: () => executor.heard({ method: 'Debugger.resumed' }) };
  };
  const frames = (): unknown[] => seen.flatMap(({ params }) => params?.['callFrameId'] ?? []);
  const scripts = (): unknown[] => seen.flatMap(({ params }) => params?.['scriptId'] ?? []);
  return { target, seen, add, frames, scripts };
}

describe('The one target of a debugger', () => {
  it('gives a later executor the breakpoints before it begins, also one that was set in a script', async () => {
    const { target, add } = debugged();
    add().heard({ method: 'Debugger.scriptParsed', params: { scriptId: '7', url: 'file:///jobs.js' } });
    await target.request({
      method: 'Debugger.setBreakpoint',
      params: { location: { scriptId: '1:7', lineNumber: 3 } },
    });
    const { orders } = add();
    await vi.waitFor(() =>
      expect(orders).toMatchObject([{ params: { url: 'file:///jobs.js', lineNumber: 3 } }, 'begin']),
    );
  });

  it('shows a script that several executors have loaded once, and takes its id for each of them', async () => {
    const { target, seen, add, scripts } = debugged();
    const [one, two, three] = [add(), add(), add()];
    one.parse('7');
    two.parse('8');
    three.parse('9');
    expect(scripts()).toEqual(['1:7']);
    two.heard({ method: 'Debugger.paused', params: { location: { scriptId: '8' } } });
    expect(seen.at(-1)).toMatchObject({ params: { location: { scriptId: '1:7' } } });
    await target.request({ method: 'Debugger.stepOver', params: { skipList: [{ scriptId: '1:7' }] } });
    expect(two.orders).toContainEqual(expect.objectContaining({ params: { skipList: [{ scriptId: '8' }] } }));
    one.gone();
    two.gone();
    add();
    await target.request({ method: 'Debugger.getScriptSource', params: { scriptId: '1:7' } });
    expect(three.orders).toContainEqual(expect.objectContaining({ params: { scriptId: '9' } }));
  });

  it('shows a script again after each change of its file, and to a debugger that has forgotten it', async () => {
    const { target, seen, add, scripts } = debugged();
    const executor = add();
    for (const [at, hash] of ['old', 'new', 'old'].entries()) executor.parse(`${at}`, hash);
    await target.request({ method: 'Debugger.disable' });
    executor.parse('2', 'old');
    target.attach((message) => void seen.push(message));
    executor.parse('2', 'old');
    expect(scripts()).toEqual(['1:0', '1:1', '1:2', '1:2', '1:2']);
  });

  it('answers a setting when the first executor has come', async () => {
    const { target, seen, add } = debugged();
    const asked = target.request({ id: 5, method: 'Debugger.enable' });
    add();
    await asked;
    expect(seen).toEqual([{ id: 5, result: {} }]);
  });

  it('stays with an executor through its steps, and shows the next one when that has ended', async () => {
    const { target, add, frames } = debugged();
    const [one, two] = [add(), add()];
    one.pause();
    two.pause();
    await target.request({ method: 'Debugger.stepOver' });
    one.resume();
    one.pause();
    expect(frames()).toEqual(['1:top', '1:top']);
    one.gone();
    expect(frames().at(-1)).toBe('2:top');
    await target.request({ method: 'Debugger.evaluateOnCallFrame', params: { callFrameId: '2:top' } });
    expect(two.orders.at(-1)).toMatchObject({ params: { callFrameId: 'top' } });
  });
});
