// Tools for tests that are shipped, because published suites and `testkit` use them. Those that are not shipped are in `rigs`.
//
//   faulty-proxy    a network that fails, in front of a real server
//   launcher        starts, freezes and kills real servers
//   seeded-numbers  random numbers that a seed repeats
//   virtual-clock   time that only a test moves
export { FaultyProxy, type Fault } from './faulty-proxy.ts';
export { freePort, giveToPostgres, poll, postgresProgram, start, stateOf, type TestServer } from './launcher.ts';
export { numbersFrom } from './seeded-numbers.ts';
export { virtualClock, type VirtualClock } from './virtual-clock.ts';
