// Test helpers of the protocol: virtual time, seeded entropy, an in-memory network, and the suite for transports.
export { memoryNetwork, type MemoryNetwork, type MemoryOptions } from '../transport/memory.ts';
export { Recorder, type Expectation, type LinkBench, type MakeBench, type TestFunctions } from './link-bench.ts';
export { readFrame } from '../channel/frame.ts';
export { fairness } from '../channel/fair-queue.ts';
export { resending } from '../channel/outbox.ts';
export { linkSuite } from './link-suite.ts';
export { LongRun } from './long-run.ts';
export { rounds } from './rounds.ts';
export { seededEntropy } from './seeded-entropy.ts';
export { Stoppable } from './stoppable.ts';
export { virtualClock, type VirtualClock } from '@muster/base/testing';

// Both sides of the handshake, for simulated networks.
export { authority, hostAndPort } from '@muster/base';
export { authorityOf, authoritySet } from '../handshake/authority.ts';
export { plain, type Underlay } from '../handshake/certificate.ts';
export { reply, refusalOf as unwelcome, type HandshakeAnswer, type CredentialHeaders } from '../handshake/client.ts';
export { HandshakeAcceptor } from '../handshake/handshake-acceptor.ts';
export { requestTo } from '../transport/memory.ts';
export { answerOf } from '../handshake/verdict.ts';
export { race } from '../transport/dial-race.ts';
export { abstractSocket } from './abstract-socket.ts';
export { dialFailed, listenFailed } from '../transport/failure.ts';
