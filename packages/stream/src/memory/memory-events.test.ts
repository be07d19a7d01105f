import { describe, expect, it } from 'vitest';
import { eventsSuite } from '../testing/index.ts';
import { MemoryEvents } from './memory-events.ts';

eventsSuite({ describe, it }, 'MemoryEvents', {
  isDurable: true,
  open() {
    const events = new MemoryEvents();
    return { publisher: events, subscriber: events };
  },
});

describe('a member of a group that another member removes', () => {
  it('fails instead of waiting for events that cannot come', async () => {
    const events = new MemoryEvents();
    const member = await events.subscribe('t', { group: 'g' });
    const other = await events.subscribe('t', { group: 'g' });
    const outcome = member.read(1).catch((error: unknown) => error);
    await other.close({ removeGroup: true });
    await events.publish('t', [{ bytes: new Uint8Array(1), number: 1, hasObject: false }], { producer: 'p' });
    await events.end('t', 'p');
    expect(await outcome).toMatchObject({ code: 'bad_options' });
    await expect(member.read(1)).rejects.toThrow('"g" was removed');
  });

  it('hears the end if the group has missed nothing', async () => {
    const events = new MemoryEvents();
    const member = await events.subscribe('t', { group: 'g' });
    const other = await events.subscribe('t', { group: 'g' });
    await events.end('t', 'p');
    await other.close({ removeGroup: true });
    expect(await member.read(1)).toBeUndefined();
  });
});
