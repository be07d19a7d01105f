import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { openStore } from '@muster/store';
import { StreamConsumer, StreamProducer } from '@muster/stream';
import { jetStream } from '@muster/stream/nats';
import { redisStreams } from '@muster/stream/redis';
import { expect, it, onTestFinished } from 'vitest';
import { lacks, startBroker, startRedis } from '@muster/rigs/servers';
import { muster } from '../harness/command.ts';
import { root } from '../harness/pages.ts';

const built = (path: string): string => JSON.stringify(pathToFileURL(join(root, 'lib', path)).href);

/** The exit code, the output and the errors. */
type Said = readonly [code: unknown, output: string, errors: string];

function asProcess(...args: string[]): Promise<Said> {
  const program = join(root, 'lib/cli/bin/muster.js');
  return new Promise((resolve) => {
    execFile(process.execPath, [program, 'topics', ...args], (error, ...said) => resolve([error?.code ?? 0, ...said]));
  });
}

async function topics(...args: string[]): Promise<Said> {
  const { ending, output, errors } = await muster('topics', ...args);
  return [ending?.code, output, errors];
}

it.for(['redis-server', 'nats-server'] as const)(
  'muster topics lists, sends a dead letter with a stored value again, and removes a group, on %s',
  async (program, { skip }) => {
    skip(lacks(program));
    const server = await startBroker[program]();
    const dir = mkdtempSync(join(tmpdir(), 'muster-topics-'));
    onTestFinished(() => server.stop().finally(() => rmSync(dir, { recursive: true })));
    const isRedis = program === 'redis-server';
    const there = [isRedis ? '--redis' : '--nats', server.url];
    expect((await topics(...there)).slice(0, 2)).toEqual([0, 'There are no topics with this prefix.\n']);

    const config = {
      name: program,
      connector: { kind: 'file', name: 'files', directory: join(dir, 'values') },
    } as const;
    await using store = await openStore(config);
    const events = await (isRedis
      ? redisStreams({ url: server.url, report() {} })
      : jetStream({ servers: [server.url] }));
    onTestFinished(() => events.close());
    const sender = new StreamProducer({ publisher: events, store, groups: ['a', 'old'] });
    await sender.send('frames', Buffer.alloc(50_000, 7));
    await sender.close();
    const options = { subscriber: events, topic: 'frames', group: 'a', store };
    const failing = await StreamConsumer.open(options);
    for await (const event of failing) await event.reject('no');
    await failing.close();
    expect((await topics(...there))[1].split('\n')).toEqual([
      'TOPIC        STORED  PRODUCERS  GROUP         BEHIND',
      'frames            1          0  a                  0',
      'frames            1          0  old                1',
      'frames.dead       1          1  dead-letters       1',
      '',
    ]);

    expect(await asProcess('resend', 'frames', ...there)).toEqual([
      1,
      expect.stringMatching(/^Sent 0/),
      expect.stringContaining('--stores'),
    ]);
    const [file, opener] = [join(dir, 'events.mjs'), isRedis ? 'redisStreams' : 'jetStream'];
    const lines = [
      `import { registerStore } from ${built('store/public.js')};`,
      `import { ${opener} } from ${built(`stream/${isRedis ? 'redis' : 'nats'}/index.js`)};`,
      `registerStore(${JSON.stringify(config)});`,
      `export default ${opener}(${JSON.stringify(isRedis ? { url: server.url } : { servers: [server.url] })});`,
    ];
    writeFileSync(file, lines.join('\n'));
    expect((await asProcess('resend', 'frames', '--events', file)).slice(0, 2)).toEqual([
      0,
      'Sent 1 dead letter to "frames" again.\n',
    ]);

    expect(await topics('remove-group', 'frames', 'odl', ...there)).toEqual([
      2,
      '',
      expect.stringMatching(/no group "odl".*old/),
    ]);
    expect(await topics('move', 'frame', ...there)).toEqual([2, '', expect.stringContaining('no topic "frame"')]);
    expect((await topics('move', 'frames', ...there))[1]).toBe('"frames" needs no move.\n');
    expect((await topics('remove-group', 'frames', 'old', ...there))[0]).toBe(0);
    const consumer = await StreamConsumer.open<Buffer>(options);
    const lengths: number[] = [];
    for await (const value of consumer.values()) lengths.push(value.length);
    await consumer.close();
    expect(lengths).toEqual([50_000]);
    expect(JSON.parse((await topics('--json', ...there))[1])).toMatchObject({
      topics: [{ topic: 'frames', events: 0, groups: [{ group: 'a', behind: 0 }] }, { events: 0 }],
    });
    const files = readdirSync(join(dir, 'values'), { recursive: true, withFileTypes: true });
    expect(files.filter((one) => one.isFile()).map(({ name }) => name)).toEqual([]);
  },
);

it.skipIf(lacks('redis-server'))('muster topics sends dead letters again on a Redis that may lose data', async () => {
  const server = await startRedis(['--appendonly', 'no']);
  onTestFinished(() => server.stop());
  const events = await redisStreams({ url: server.url, trustServer: true });
  onTestFinished(() => events.close());
  const sender = new StreamProducer({ publisher: events, groups: ['a'] });
  await Promise.all([sender.send('mails', 1), sender.close()]);
  const failing = await StreamConsumer.open({ subscriber: events, topic: 'mails', group: 'a' });
  for await (const event of failing) await event.reject('no');
  await failing.close();
  expect(await topics('resend', 'mails', '--redis', server.url)).toEqual([
    0,
    'Sent 1 dead letter to "mails" again.\n',
    '',
  ]);
});

it.each([
  [/Give one of --redis/, []],
  [/Give one of --redis/, ['--redis', 'a', '--nats', 'b']],
  [/Unknown action "constructor"/, ['constructor']],
  [/muster topics remove-group TOPIC GROUP/, ['remove-group', 'a']],
  [/--group is an option of resend/, ['move', 'a', '--group', 'b']],
  [/cannot be loaded/, ['--events', 'missing.mjs']],
  [/default export/, ['--events', join(root, 'lib/base/index.js')]],
])('muster topics says what is wrong with its options: %s', async (text, args) => {
  expect(await topics(...args)).toEqual([2, '', expect.stringMatching(text)]);
});
