// Encodes messages of PostgreSQL's protocol, above all statements. `pg` would write each message to the socket by itself.

export type Parameter = string | Buffer | null;

function integer(bytes: 2 | 4, value: number): Buffer {
  const buffer = Buffer.allocUnsafe(bytes);
  if (bytes === 2) buffer.writeUInt16BE(value);
  else buffer.writeInt32BE(value);
  return buffer;
}

function message(type: string, ...parts: Buffer[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 4);
  return Buffer.concat([Buffer.from(type), integer(4, length), ...parts]);
}

// Statements and portals have no names, so that nothing stays in the session.
const describe = message('D', Buffer.from('P\0'));
const execute = message('E', Buffer.from('\0'), integer(4, 0));

/** Ends a round trip. */
export const sync: Buffer = message('S');

function bind(values: readonly Parameter[]): Buffer {
  const count = integer(2, values.length);
  const formats = values.map((value) => integer(2, value instanceof Buffer ? 1 : 0));
  const cells = values.flatMap((value) => {
    const bytes = typeof value === 'string' ? Buffer.from(value) : value;
    return bytes === null ? [integer(4, -1)] : [integer(4, bytes.length), bytes];
  });
  return message('B', Buffer.from('\0\0'), count, Buffer.concat(formats), count, Buffer.concat(cells), integer(2, 0));
}

/** Parse, Bind, Describe and Execute. The server infers the types of the values, and sends texts. */
export function messagesOf(text: string, values: readonly Parameter[] = []): Buffer {
  const parse = message('P', Buffer.from(`\0${text}\0`), integer(2, 0));
  return Buffer.concat([parse, bind(values), describe, execute]);
}

/** A statement in the simple protocol. */
export function queryOf(text: string): Buffer {
  return message('Q', Buffer.from(`${text}\0`));
}

/** How a server lets a client in: AuthenticationOk, a ParameterStatus for each parameter, and ReadyForQuery. */
export function welcomeOf(parameters: ReadonlyMap<string, string>): Buffer {
  const statuses = Array.from(parameters, ([name, value]) => message('S', Buffer.from(`${name}\0${value}\0`)));
  return Buffer.concat([message('R', integer(4, 0)), ...statuses, message('Z', Buffer.from('I'))]);
}
