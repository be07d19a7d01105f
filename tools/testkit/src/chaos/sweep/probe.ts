// Instruments the user's service for a chaos sweep, with a preloaded script. The script logs the status of each HTTP
// request, collects garbage on demand, and gives each copy of the service a free port.
import { readFileSync, utimesSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { isAlive } from '../process/machine.ts';

const preload = `const fs = require('node:fs');
const log = fs.openSync(__filename + '.log', 'a');
fs.watchFile(__filename, { persistent: false, interval: 200 }, () => {
  require('node:v8').setFlagsFromString('--expose-gc');
  require('node:vm').runInNewContext('gc')();
});
require('node:diagnostics_channel').subscribe('http.server.request.start', ({ request, response, socket }) => {
  const facts = { id: Math.random(), at: Date.now(), what: request.method + ' ' + request.url.split('?')[0] };
  const note = (status) => fs.writeSync(log, JSON.stringify({ ...facts, status }) + '\\n');
  note();
  response.once('finish', () => socket.destroyed || note(response.statusCode));
  const hasClientLeft = () => response.headersSent && (socket.readableEnded || socket.errored?.syscall);
  response.once('close', () => hasClientLeft() && note(response.statusCode));
});
require('node:diagnostics_channel').subscribe('tracing:net.server.listen:asyncStart', ({ server, options }) => {
  const [copy, { port, host }] = [process.env.MUSTER_CHAOS_COPY, options];
  if (!copy || !(port > 0)) return;
  options.port = 0;
  process.nextTick(() => (options.port = port));
  const facts = { pid: process.pid, copy: Number(copy), wanted: { port: Number(port), host } };
  server.once('listening', () => fs.appendFileSync(__filename + '.ports', JSON.stringify({ ...facts, ...server.address() }) + '\\n'));
});`;

/** A copy of the service has got a free port in place of the one that it wanted. */
export interface Listening extends AddressInfo {
  readonly pid: number;
  readonly copy: number;
  readonly wanted: { readonly port: number; readonly host?: string };
}

/** A file that the service preloads. It notes each HTTP request, since a load may take any answer for a success. */
export class Probe {
  readonly file: string;

  constructor(file: string) {
    this.file = file;
    writeFileSync(file, preload);
    for (const kind of ['log', 'ports']) writeFileSync(`${file}.${kind}`, '');
  }

  /** For NODE_OPTIONS. */
  get flag(): string {
    return `--require ${JSON.stringify(this.file)}`;
  }

  listening(): Listening[] {
    return this.#read<Listening>('ports').filter(({ pid }) => isAlive(pid));
  }

  /** Makes the service collect garbage, since an object that only waits for that is no leak. */
  collectGarbage(): void {
    utimesSync(this.file, new Date(), new Date());
  }

  /** The failures among the requests that arrived in this period, without the ids in their paths. Undefined: none arrived. */
  failures(from: number, to: number, min: 400 | 500): string[] | undefined {
    const notes = this.#read<{ id: number; at: number; what: string; status?: number }>('log');
    const latest = new Map(notes.filter(({ at }) => at >= from - 1 && at <= to).map((note) => [note.id, note]));
    const failed = [...latest.values()].filter(({ status = Infinity }) => status >= min);
    return latest.size > 0
      ? failed.map(({ what, status }) => `${what.replaceAll(/\/[^/]*\d[^/]*/g, '/*')}: ${status ?? 'cut off'}`)
      : undefined;
  }

  #read<Note>(kind: 'log' | 'ports'): Note[] {
    const lines = readFileSync(`${this.file}.${kind}`, 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as Note);
  }
}
