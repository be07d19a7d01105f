import { createSocket } from 'node:dgram';
import { once } from 'node:events';

const types = { A: 1, AAAA: 28, SRV: 33 } as const;

export type Records =
  | { readonly type: 'SRV'; readonly records: readonly { readonly host: string; readonly port: number }[] }
  | { readonly type: 'A' | 'AAAA'; readonly records: readonly Uint8Array[] };

/** A name server on loopback that answers what a test tells it to. */
export interface NameServer extends AsyncDisposable {
  /** `127.0.0.1:PORT` */
  readonly address: string;
  /** Questions that were asked, as `TYPE NAME`. */
  readonly asked: readonly string[];
  /** What it says of the name; a number is a code such as 2 (SERVFAIL). Names of which it was told nothing are NXDOMAIN. */
  tell(name: string, answer: Records | number): void;
}

export async function nameServer(ownPort = 0): Promise<NameServer> {
  const socket = createSocket('udp4');
  const known = new Map<string, Records | number>();
  const asked: string[] = [];
  socket.on('message', (question, { port, address }) => {
    const { name, type, end } = read(question);
    asked.push(`${type} ${name}`);
    const answer = known.get(name) ?? 3;
    socket.send(reply(question.subarray(0, end), answer, type), port, address);
  });
  socket.bind(ownPort, '127.0.0.1');
  await once(socket, 'listening');
  return {
    address: `127.0.0.1:${socket.address().port}`,
    asked,
    tell: (name, answer) => void known.set(name, answer),
    async [Symbol.asyncDispose]() {
      socket.close();
      await once(socket, 'close');
    },
  };
}

function read(question: Buffer): { readonly name: string; readonly type: string; readonly end: number } {
  const labels: string[] = [];
  let at = 12;
  for (let length = question[at] ?? 0; length > 0; length = question[at] ?? 0) {
    labels.push(question.toString('latin1', at + 1, at + 1 + length));
    at += 1 + length;
  }
  const number = question.readUInt16BE(at + 1);
  const [type = String(number)] = Object.entries(types).find(([, code]) => code === number) ?? [];
  return { name: labels.join('.'), type, end: at + 5 };
}

function reply(question: Uint8Array, answer: Records | number, type: string): Buffer {
  const records = typeof answer === 'number' || answer.type !== type ? [] : bytesOf(answer);
  const head = Buffer.from(question);
  head.writeUInt16BE(0x8580 | (typeof answer === 'number' ? answer : 0), 2);
  head.writeUInt16BE(1, 4);
  head.writeUInt16BE(records.length, 6);
  head.writeUInt32BE(0, 8);
  return Buffer.concat([head, ...records.flatMap((record) => [headOf(type, record), record])]);
}

/** The name of the question, the class IN, and no time to live: nothing is cached. */
function headOf(type: string, { length }: Uint8Array): Buffer {
  const head = Buffer.from([0xc0, 12, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
  head.writeUInt16BE(types[type as keyof typeof types], 2);
  head.writeUInt16BE(length, 10);
  return head;
}

function bytesOf(answer: Records): readonly Uint8Array[] {
  if (answer.type !== 'SRV') return answer.records;
  return answer.records.map(({ host, port }) => {
    const labels = host
      .split('.')
      .filter(Boolean)
      .map((label) => Buffer.from([label.length, ...Buffer.from(label)]));
    const head = Buffer.alloc(6);
    head.writeUInt16BE(port, 4);
    return Buffer.concat([head, ...labels, Buffer.from([0])]);
  });
}
