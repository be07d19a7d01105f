import { describe, expect, it } from 'vitest';
import { RedisCommands } from './redis-commands.ts';

const get = '*2\r\n$3\r\nGET\r\n$4\r\n\r\né\r\n';

const replies = [
  '+OK\r\n',
  '-ERR 5\r\n',
  ':12\r\n',
  '$-1\r\n',
  '*-1\r\n',
  '*0\r\n',
  '_\r\n',
  '$0\r\n\r\n',
  '$11\r\n+OK\r\n*2\r\né\r\n',
  '*2\r\n*1\r\n$1\r\na\r\n:1\r\n',
  '%2\r\n+a\r\n~1\r\n,1.5\r\n+b\r\n#t\r\n',
];

describe('A command of Redis', () => {
  it.each([1, 2, 7, 1_000])('is answered with the last byte of its own reply, in chunks of %i bytes', (size) => {
    const commands = RedisCommands.beginningWith(get)!;
    const numbers = replies.map(() => commands.sent(get));
    for (const [at, reply] of replies.entries()) {
      const bytes = Buffer.from(reply);
      for (let from = 0; from < bytes.length; from += size) {
        expect(commands.isAnswered(numbers[at]!), reply).toBe(false);
        commands.received(bytes.subarray(from, from + size));
      }
      expect(commands.isAnswered(numbers[at]!), reply).toBe(true);
    }
  });

  it('is not answered by messages that came before it', () => {
    const commands = RedisCommands.beginningWith(Buffer.from(get))!;
    commands.received('>1\r\n+news\r\n');
    expect(commands.isAnswered(commands.sent(get))).toBe(false);
  });

  it('is answered by a pushed message only on a connection that subscribes', () => {
    const commands = RedisCommands.beginningWith(get)!;
    const first = commands.sent(get);
    commands.received('>2\r\n+invalidate\r\n*1\r\n$1\r\na\r\n');
    expect(commands.isAnswered(first)).toBe(false);
    const second = commands.sent('*2\r\n$9\r\nSUBSCRIBE\r\n$1\r\na\r\n');
    commands.received('_\r\n>2\r\n+subscribe\r\n:1\r\n');
    expect(commands.isAnswered(second)).toBe(true);
  });

  it('is not seen in other protocols', () => {
    for (const first of ['GET / HTTP/1.1\r\n', '* OK\r\n', new Uint8Array(4)])
      expect(RedisCommands.beginningWith(first)).toBeUndefined();
  });
});
