export { serverEvents } from './server-events.ts';
