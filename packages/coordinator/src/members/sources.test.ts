import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { NameServer } from '../../test/name-server.ts';
import { nameServer } from '../../test/name-server.ts';
import type { DnsSourceOptions } from './dns-source.ts';
import { nodesFromDns } from './dns-source.ts';
import { nodesFromFile } from './file-source.ts';
import type { ListedNodes, NodeSource } from './node-source.ts';
import { isNodeSource } from './node-source.ts';
import { nodesFrom } from './nodes-from.ts';

/** The first list of a source, or the text of its error. */
async function first(source: NodeSource): Promise<ListedNodes | string> {
  try {
    for await (const list of source) return list;
    return 'no list';
  } catch (error) {
    return (error as { text: string }).text;
  }
}

/** The first list that is another one than the one before. */
async function next(lists: AsyncIterator<ListedNodes>, before: ListedNodes): Promise<unknown> {
  const { value } = await lists.next();
  return JSON.stringify(value) === JSON.stringify(before) ? next(lists, before) : value;
}

describe('nodesFromDns', () => {
  const name = '_muster._tcp.example.test';
  let server: NameServer;
  beforeAll(async () => void (server = await nameServer()));
  afterAll(() => server[Symbol.asyncDispose]());

  it('lists the names and ports of SRV records, each once, and again as they change', async () => {
    const [a, b] = [
      { host: 'a.example.test', port: 7101 },
      { host: 'b.example.test', port: 7102 },
    ];
    server.tell(name, { type: 'SRV', records: [b, a, b] });
    const lists = nodesFromDns(name, { servers: [server.address], every: 10 })[Symbol.asyncIterator]();
    const { value } = await lists.next();
    expect(value).toEqual(['wss://a.example.test:7101', 'wss://b.example.test:7102']);
    server.tell(name, { type: 'SRV', records: [b] });
    expect(await next(lists, value as ListedNodes)).toEqual(['wss://b.example.test:7102']);
    await lists.return?.();
  });

  it('takes the target "." for no node', async () => {
    const none = { host: '', port: 7101 };
    server.tell(name, { type: 'SRV', records: [none, { host: 'a.example.test', port: 7101 }] });
    expect(await first(nodesFromDns(name, { servers: [server.address] }))).toEqual(['wss://a.example.test:7101']);
    server.tell(name, { type: 'SRV', records: [none] });
    expect(await first(nodesFromDns(name, { servers: [server.address] }))).toContain('it has no such records');
  });

  it('lists A records with the port that it is given, and AAAA records where there are no others', async () => {
    const options = { servers: [server.address], port: 7101, secure: false };
    const six = new Uint8Array(16).fill(0, 0, 15).fill(1, 15);
    server.tell('old.test', { type: 'A', records: [Uint8Array.of(127, 0, 0, 2), Uint8Array.of(127, 0, 0, 1)] });
    server.tell('new.test', { type: 'AAAA', records: [six] });
    expect(await first(nodesFromDns('old.test', options))).toEqual(['ws://127.0.0.1:7101', 'ws://127.0.0.2:7101']);
    expect(await first(nodesFromDns('new.test', options))).toEqual(['ws://[::1]:7101']);
  });

  it.each([
    ['a name that does not exist', 3],
    ['a name without such records', { type: 'A', records: [] } as const],
  ])('says of %s that it has no records, and that the name has to be whole', async (_, answer) => {
    server.tell('_short', answer);
    expect(await first(nodesFromDns('_short', { servers: [server.address] }))).toBe(
      'DNS has no list of nodes for _short: it has no such records. Use the full name; search domains are not applied.',
    );
  });

  it('fails if the name server does', async () => {
    server.tell('_broken.test', 2);
    expect(await first(nodesFromDns('_broken.test', { servers: [server.address] }))).toMatch(
      /_broken\.test: .*ESERVFAIL/,
    );
  });

  it.each([
    ['example.test', {}, 'give the port'],
    ['', {}, 'needs a name'],
    [name, { port: 0 }, 'port must be a port; got 0'],
    [name, { every: 0 }, 'every must be a whole number'],
    [name, { servers: ['nowhere at all'] }, 'addresses of name servers'],
    [name, { sever: [] }, 'did you mean "servers"'],
  ])('refuses %j with %j', (wrong, options, text) => {
    expect(() => nodesFromDns(wrong, options as DnsSourceOptions)).toThrow(text);
  });
});

describe('nodesFromFile', () => {
  let dir = '';
  beforeAll(async () => void (dir = await mkdtemp(join(tmpdir(), 'muster-nodes-'))));
  afterAll(() => rm(dir, { recursive: true }));

  const listed = async (text: string): Promise<unknown> => {
    await writeFile(join(dir, 'nodes'), text);
    return first(nodesFromFile(join(dir, 'nodes')));
  };

  it('lists one node a line, or the JSON that connect takes', async () => {
    const nodes = [['ws://a:1'], ['ws://b:1', 'ws://b:2']];
    expect(await listed('# nodes\nws://a:1 # the first\n\n  ws://b:1 ws://b:2\n')).toEqual(nodes);
    expect(await listed(JSON.stringify(nodes))).toEqual(nodes);
  });

  it('reads the file again as it changes', async () => {
    const path = join(dir, 'changing');
    await writeFile(path, 'ws://a:1');
    const lists = nodesFromFile(path, { every: 10 })[Symbol.asyncIterator]();
    const { value } = await lists.next();
    await writeFile(path, 'ws://b:1');
    expect(await next(lists, value as ListedNodes)).toEqual([['ws://b:1']]);
    await lists.return?.();
  });

  it('fails for a file that is empty, half written or not there', async () => {
    expect(await listed('\n')).toMatch(/nodes is empty/);
    expect(await listed('["ws://a:1", "ws:')).toMatch(/is not valid JSON/);
    expect(await first(nodesFromFile(join(dir, 'none')))).toMatch(/cannot be read: ENOENT/);
  });
});

describe('The option --nodes', () => {
  it('takes addresses, a file, or a name in DNS, and says what is wrong with others', () => {
    expect(nodesFrom('ws://a:1,ws://b:1')).toEqual(['ws://a:1', 'ws://b:1']);
    expect(nodesFrom('ws://a:1, ws://b:1')).toEqual(['ws://a:1', 'ws://b:1']);
    for (const text of ['file:nodes', 'dns:_muster._tcp.test', 'dns:test:7101', 'dns://127.0.0.1:8600/_m._tcp.test'])
      expect(isNodeSource(nodesFrom(text))).toBe(true);
    expect(() => nodesFrom('dns:')).toThrow('Invalid DNS name of nodes');
    expect(() => nodesFrom('dns:test')).toThrow('give the port');
  });
});
