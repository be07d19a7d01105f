/** The entry point of the event system that broadcasts through the local object server. */

export { serverEvents } from './server-events.ts';
