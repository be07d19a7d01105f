import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rounds } from '@muster/rexi/testing';
import { isChosen, searchOf } from '@muster/rigs/seeds';
import { afterAll, beforeAll, describe, it, vi } from 'vitest';
import * as servers from '@muster/rigs/servers';
import { programOf } from './program.ts';
import { runProgram } from './run.ts';
import { World, type Kind } from './world.ts';

const { lacks } = servers;

/** `together`: programs on brokers mostly wait, so several run at a time. Those in memory would starve them. */
const kinds: { kind: Kind; needs?: string; programs: number; together: number }[] = [
  { kind: 'memory', programs: rounds(16), together: 1 },
  { kind: 'redis', needs: 'redis-server', programs: rounds(4), together: 4 },
  { kind: 'jetstream', needs: 'nats-server', programs: rounds(3), together: 4 },
  { kind: 'jetstream-3', needs: 'nats-server', programs: rounds(1), together: 2 },
];

const warnings = vi.spyOn(process, 'emitWarning');
beforeAll(() => void warnings.mockImplementation(() => warnings.mockClear()));
afterAll(() => warnings.mockRestore());

/** @returns what is wrong, if anything */
async function failureOf(seed: number, kind: Kind): Promise<string | undefined> {
  const { broken, history } = await runProgram(programOf(seed), kind);
  if (broken.length === 0) return undefined;
  const file = join(tmpdir(), `muster-streams-${kind}-${seed}.txt`);
  writeFileSync(file, [JSON.stringify({ ...programOf(seed), steps: undefined }), ...history, ...broken, ''].join('\n'));
  return `${broken[0]}\n  History: ${file}`;
}

it.skipIf(lacks('redis-server'))(
  'A program that ends while its broker comes back leaves no server',
  async ({ expect }) => {
    const started = vi.spyOn(servers, 'startRedis');
    const world = await World.open('redis', () => {});
    const server = (await started.mock.results[0]?.value) as servers.TestServer;
    started.mockRestore();
    await world.stopBroker(0, 'SIGKILL');
    await Promise.all([world.bringBack(), world.close()]);
    await expect(once(connect(server.port, '127.0.0.1'), 'connect')).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  },
);

describe('Random programs keep the promises of the guide while consumers, producers, brokers and the store fail,', () => {
  for (const { kind, needs, programs, together } of kinds.filter((each) => isChosen(each.kind))) {
    const { timeout, run } = searchOf(`stream --on ${kind}`, programs);
    it.concurrent(`on ${kind}`, { timeout }, async ({ skip, expect }) => {
      skip(needs !== undefined && lacks(needs));
      expect(await run((seed) => failureOf(seed, kind), together)).toEqual([]);
    });
  }
});
