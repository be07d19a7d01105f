// One write-ahead file of the LMDB log store, and the checksummed format of its frames. `WriteAhead` uses two.
import { constants } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { hasLoneSurrogate } from '@muster/base';
import { flushHandle, os } from '@muster/base/os';

/** A record of a log on its way to the database. */
export interface Frame {
  /** Counts all records of all logs. */
  readonly number: number;
  readonly log: string;
  readonly record: Uint8Array;
}

/** length 4 │ checksum of the rest 4 │ number 6 │ bytes of the name 2 │ name │ record */
const headBytes = 16;

/**
 * A file grows by this many bytes at a time. A write that extends it takes twice as long, since the size is stored too.
 */
const growth = 256 * 1024;

/** No UTF-8 has this byte. It marks a name in UTF-16, because UTF-8 turns all lone surrogates into one character. */
const wide = 0xff;

function packName(log: string): Buffer {
  return hasLoneSurrogate(log) ? Buffer.concat([Buffer.of(wide), Buffer.from(log, 'utf16le')]) : Buffer.from(log);
}

function readName(bytes: Buffer): string {
  return bytes[0] === wide ? bytes.toString('utf16le', 1) : bytes.toString();
}

export function packFrame({ number, log, record }: Frame): Buffer {
  const name = packName(log);
  const frame = Buffer.allocUnsafe(headBytes + name.length + record.length);
  frame.writeUInt32BE(frame.length, 0);
  frame.writeUIntBE(number, 8, 6);
  frame.writeUInt16BE(name.length, 14);
  name.copy(frame, headBytes);
  frame.set(record, headBytes + name.length);
  frame.writeUInt32BE(crc32(frame.subarray(8)), 4);
  return frame;
}

/** Yields the valid frames from the start of a file. Stops at a torn frame, or at older frames from before a rewind. */
export function* unpackFrames(bytes: Buffer): Generator<Frame> {
  for (let at = 0, last = 0; at + headBytes <= bytes.length;) {
    const length = bytes.readUInt32BE(at);
    const frame = bytes.subarray(at, at + length);
    if (length < headBytes || frame.length < length || crc32(frame.subarray(8)) !== frame.readUInt32BE(4)) return;
    const number = frame.readUIntBE(8, 6);
    if (number <= last) return;
    const name = headBytes + frame.readUInt16BE(14);
    yield { number, log: readName(frame.subarray(headBytes, name)), record: frame.subarray(name) };
    last = number;
    at += length;
  }
}

/**
 * A file with records that the database does not have yet. It is written again from its beginning when the database has them.
 *
 * With LMDB alone, a message of a durable actor takes about 30 % longer (`npm run bench -- actors --only actors/lmdb`).
 */
export class AheadFile {
  readonly #file: FileHandle;
  readonly #mustFlush: boolean;
  #end = 0;
  #size: number;

  private constructor(file: FileHandle, size: number, mustFlush: boolean) {
    this.#file = file;
    this.#mustFlush = mustFlush;
    this.#size = size;
  }

  /** `isSafe`: a write ends when it has reached the disk. */
  static async open(path: string, isSafe: boolean): Promise<AheadFile> {
    const { O_RDWR, O_CREAT, O_DSYNC } = constants;
    const { writesThrough } = os.files;
    const file = await open(path, O_RDWR | O_CREAT | (isSafe && writesThrough ? O_DSYNC : 0), 0o600);
    return new AheadFile(file, (await file.stat()).size, isSafe && !writesThrough);
  }

  /** Writes frames behind those that are there. If it fails, the next ones take their place. */
  async write(frames: readonly Frame[]): Promise<void> {
    const bytes = Buffer.concat(frames.map(packFrame));
    const end = this.#end + bytes.length;
    if (end > this.#size) {
      const size = Math.ceil(end / growth) * growth;
      await this.#writeAt(this.#size, Buffer.alloc(size - this.#size));
      this.#size = size;
    }
    await this.#writeAt(this.#end, bytes);
    if (this.#mustFlush) await flushHandle(this.#file);
    this.#end = end;
  }

  rewind(): void {
    this.#end = 0;
  }

  async #writeAt(position: number, bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length;)
      at += (await this.#file.write(bytes, at, bytes.length - at, position + at)).bytesWritten;
  }

  async empty(): Promise<void> {
    await this.#file.truncate(0);
    this.#end = this.#size = 0;
  }

  async close(): Promise<void> {
    await this.#file.close();
  }
}
