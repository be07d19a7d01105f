// Tools for tests that are shipped, because published suites and `testkit` use them. Those that are not shipped are in `rigs`.
//
//   faulty-proxy    a network that fails, in front of a real server
//   virtual-clock   time that only a test moves
export { FaultyProxy, type Fault } from './faulty-proxy.ts';
export { virtualClock, type VirtualClock } from './virtual-clock.ts';
