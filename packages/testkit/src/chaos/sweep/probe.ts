import { readFileSync, utimesSync, writeFileSync } from 'node:fs';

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
});`;

/** A file that the service preloads. It notes each HTTP request, since a load may take any answer for a success. */
export class Probe {
  readonly file: string;

  constructor(file: string) {
    this.file = file;
    writeFileSync(file, preload);
    writeFileSync(`${file}.log`, '');
  }

  /** An object that only waits for its reference to be collected is no leak. */
  collectGarbage(): void {
    utimesSync(this.file, new Date(), new Date());
  }

  /** What has failed of the requests that arrived in this period, without the ids in their paths. Undefined: none arrived. */
  failures(from: number, to: number, least: 400 | 500): string[] | undefined {
    const lines = readFileSync(`${this.file}.log`, 'utf8').split('\n').slice(0, -1);
    const notes = lines.map((line) => JSON.parse(line) as { id: number; at: number; what: string; status?: number });
    const latest = new Map(notes.filter(({ at }) => at >= from - 1 && at <= to).map((note) => [note.id, note]));
    const failed = [...latest.values()].filter(({ status = Infinity }) => status >= least);
    return latest.size > 0
      ? failed.map(({ what, status }) => `${what.replaceAll(/\/[^/]*\d[^/]*/g, '/*')}: ${status ?? 'cut off'}`)
      : undefined;
  }
}
