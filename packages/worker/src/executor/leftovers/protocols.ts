// Recognises writes in common protocols (PostgreSQL, MySQL, NATS, AMQP), so that the leftover check can tell whether
// silence after a write is a long query, or a message that nobody answers.

const postgresSync = Buffer.from('S\0\0\0\x04');

/** Whether the written data is a request that expects an answer. Undefined: the protocol is unknown. */
export function needsAnswer(chunk: unknown): boolean | undefined {
  if (!(chunk instanceof Uint8Array) || chunk.length < 5) return undefined;
  const bytes = Buffer.isBuffer(chunk) ? chunk : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  if (isPostgresQuery(bytes) || isMysqlQuery(bytes)) return true;
  return isNatsMessage(bytes) || isAmqpFrame(bytes) ? false : undefined;
}

const isPostgresQuery = (bytes: Buffer): boolean =>
  (bytes[0] === 0x51 && bytes.readUInt32BE(1) === bytes.length - 1) ||
  (bytes.at(-1) === 4 && postgresSync.equals(bytes.subarray(-5)));

/** `COM_QUERY` or `COM_STMT_EXECUTE`. */
const isMysqlQuery = (bytes: Buffer): boolean =>
  bytes.readUInt32LE(0) === bytes.length - 4 && (bytes[4] === 0x03 || bytes[4] === 0x17);

/** A publish without a reply subject. */
const isNatsMessage = (bytes: Buffer): boolean =>
  (bytes[0] === 0x50 || bytes[0] === 0x48) && /^(?:PUB \S+|HPUB \S+ \d+) \d+\r/.test(bytes.toString('latin1', 0, 300));

const isAmqpFrame = (bytes: Buffer): boolean => bytes.readUInt8(0) <= 3 && bytes.at(-1) === 0xce;
