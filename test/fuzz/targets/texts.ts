import assert from 'node:assert/strict';
import { ClusterError, ValueCodec } from '@muster/rexi';
import { positionOf, bookmarkOf } from '../../../packages/coordinator/src/request/bookmark.ts';
import { bookmarkIn } from '../../../packages/coordinator/src/request/kept-bookmark.ts';
import type { Bookmark } from '../../../packages/coordinator/src/contract/results.ts';
import { checkRequest } from '../../../packages/coordinator/src/contract/check-options.ts';
import type { PartSpec } from '../../../packages/coordinator/src/placement/placement.ts';
import { parsePath } from '../../../features/workflow/src/document/paths.ts';
import { fromXml, toXml } from '../../../features/workflow/src/document/xml.ts';
import { EngineError } from '../../../features/workflow/src/errors.ts';
import { readBuild, writeBuild } from '../../../packages/rexi/src/handshake/build.ts';
import * as claims from '../../../packages/rexi/src/handshake/claim.ts';
import { formatRoleKey, parseRoleKey } from '../../../packages/rexi/src/handshake/role-key.ts';
import { formatRef, parseRef } from '../../../packages/rexi/src/ref.ts';
import type { Identity } from '../../../packages/rexi/src/seams.ts';
import { isCorrelationId, isTraceparent, isTracestate } from '../../../packages/rexi/src/trace.ts';
import * as greetings from '../../../packages/rexi/src/reverse-dial/greeting.ts';
import { readNode, readQuestion, writeQuestion } from '../../../packages/rexi/src/reverse-dial/operator-lines.ts';
import { StoreError } from '../../../packages/store/src/errors.ts';
import { formatObjectKey, parseObjectKey, parseObjectName } from '../../../packages/store/src/objects/object-key.ts';
import { formatCarried, parseCarried } from '../../../packages/store/src/owned/carried.ts';
import { formatServerKey, parseServerKey } from '../../../packages/store/src/server/server-key.ts';
import { attempt, rejected, same, type Target, type Targets } from '../target.ts';

function ofText(seeds: () => readonly string[], check: (text: string) => unknown): Target {
  return { seeds, check: (input) => check(input.toString()) };
}

/** What `read` accepts must be the same after `write`. */
function trip<T>(
  text: string,
  read: (text: string) => T | undefined,
  write: (content: T) => string,
  documented: Parameters<typeof attempt>[0] = class {},
): void {
  const content = attempt(documented, () => read(text));
  if (content !== rejected && content !== undefined) same(read(write(content)), content, 'it changes on another trip');
}

const [incarnation, id, bytes] = ['89abcdef01234567', 'A'.repeat(22), Buffer.alloc(32, 7)];
const server = { id: 'w 1', incarnation } as Identity;
const shown = { key: bytes, signature: Buffer.alloc(64), proof: bytes };
const about = {
  role: 'coordinator',
  serverId: server.id,
  serverIncarnation: incarnation,
  serverNonce: bytes,
  clientId: 'c/é',
  clientIncarnation: incarnation,
  clientNonce: bytes,
  authority: 'w1:7101',
  binding: bytes,
} as const;
const greeting = { secure: true, nonce: bytes };

const codec = new ValueCodec();
const part = { shard: 1, value: codec.pack({ range: [0, 99] }) } as unknown as PartSpec;

/** Bookmarks come back from browsers, as JSON. */
function checkBookmark(text: string): void {
  const given = attempt(SyntaxError, () => JSON.parse(text) as Bookmark);
  if (given === rejected) return;
  attempt(ClusterError, () => {
    checkRequest('stream', 'job', { startAfter: given });
    const startAfter = bookmarkIn(given, 'job', { readingCodec: codec, pageKeys: () => [Buffer.alloc(64)] });
    positionOf(part, startAfter, codec);
    bookmarkOf(new Map([[{ spec: part } as never, undefined]]), startAfter, codec);
  });
}

export const texts: Targets = {
  handshake: ofText(
    () => [
      claims.writeChallenge(about),
      claims.writeClaim({ about, shown }),
      claims.writeEvidence(shown),
      writeBuild('client', about, bytes, { version: '1.0', capabilities: ['one', 'two'] }),
    ],
    (text) => {
      trip(text, claims.readChallenge, claims.writeChallenge);
      trip(text, (header) => claims.readClaim(header, server, bytes), claims.writeClaim);
      trip(text, claims.readEvidence, claims.writeEvidence);
      const build = readBuild('client', about, bytes, text);
      assert.ok(build === undefined || build.capabilities.join() === 'one,two', 'it accepts a changed build');
    },
  ),
  greeting: ofText(
    () => [
      greetings.writeGreeting(greeting),
      greetings.writeAnswer('w 1', greeting, bytes),
      greetings.writeRefusal('proof', 'The proof is wrong.'),
      writeQuestion({ role: 'operator', id: 'w 1' }, greeting, bytes),
      'node w%201',
    ],
    (line) => {
      trip(line, greetings.readGreeting, greetings.writeGreeting);
      const answer = greetings.readAnswer(line, greeting, bytes);
      assert.ok('refused' in answer || answer.id === 'w 1', 'it accepts another node');
      return [greetings.readRefusal(line), readQuestion(line, greeting, bytes), readNode(line)];
    },
  ),
  key: ofText(
    () => [
      `o1.${incarnation}.${id}.2s.node-1@ws://127.0.0.1:7101`,
      `s1.${incarnation}.${id}.wss://[::1]:7201`,
      `~owned.30000.${id}.key`,
      `${incarnation}.${id}`,
      `${incarnation}-2f`,
      formatRoleKey(bytes, 'observer'),
    ],
    (text) => {
      trip(text, parseObjectKey, formatObjectKey, StoreError);
      trip(text, parseServerKey, formatServerKey, StoreError);
      trip(text, parseCarried, formatCarried);
      trip(text, parseRef, formatRef, ClusterError);
      attempt(ClusterError, () => parseRoleKey(text));
      parseObjectName(text);
    },
  ),
  trace: ofText(
    () => [`00-${incarnation}${incarnation}-${incarnation}-01`, 'a=1, b@c=2'],
    (text) => [isTraceparent(text), isTracestate(text), isCorrelationId(text)],
  ),
  bookmark: ofText(
    () =>
      [1, 2].flatMap((shard) =>
        [
          [0, 99],
          [0, 500],
          [50, 60],
        ].map((range) => JSON.stringify({ parts: [{ shard, range, after: { id: 1 } }] })),
      ),
    checkBookmark,
  ),
  xml: ofText(
    () => [
      '<?xml version="1.0"?><!-- c --><a name="x" b=\'&lt;&#65;\'><_field name="n">[1]</_field><_node _type="t t"/>t<![CDATA[<]]></a>',
    ],
    (text) => {
      const tree = attempt(EngineError, () => fromXml(text));
      if (tree === rejected) return;
      const again = attempt(EngineError, () => toXml(tree));
      if (again !== rejected) same(fromXml(again).name, tree.name, 'it changes on another trip');
      assert.equal(Object.getPrototypeOf(tree.fields), Object.prototype, 'a field is lost');
    },
  ),
  'document-path': ofText(
    () => ['/machines/*/web%2E1.address', '/machines//[@disk #2 ?3]'],
    (text) => attempt(EngineError, () => parsePath(text)),
  ),
};
