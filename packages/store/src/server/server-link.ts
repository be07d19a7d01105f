import type { Message, ObjectChunk, Request } from '@muster/rexi';
import { CloseCode, ProtocolError } from '@muster/rexi';
import { StoreError } from '../errors.ts';
import { ObjectReceiver } from '../objects/object-receiver.ts';
import { ObjectSender } from '../objects/object-sender.ts';
import { ChunkCollector, type Held } from '../objects/pieces.ts';
import { violation } from '../objects/transfer.ts';
import type { ServerAnswer, ServerCall } from './calls.ts';
import type { CallHandler } from './call-handler.ts';
import type { Reserved } from './object-server-core.ts';
import { decodeCall, encodeAnswer, encodeError, inline, maxOpen, maxUploads, transferCredit } from './wire.ts';

export interface ServerLinkOptions {
  readonly callHandler: CallHandler;
  readonly send: (message: Message) => void;
  /** Maximum size of an object in bytes. */
  readonly largest: number;
  /** Maximum size of a chunk in bytes. */
  readonly chunk: number;
  /** Shared memory for this connection, if available. */
  readonly memory?: LinkMemory | undefined;
}

/** The shared memory of one connection. */
export interface LinkMemory {
  /** How the client finds it, as JSON. */
  offer(): Uint8Array | undefined;
  /** The client has opened it. */
  share(): void;
}

/** A call whose answer was not sent completely. */
interface Open {
  readonly leaving: AbortController;
  upload?: Upload | undefined;
  sender?: ObjectSender;
}

/** An arriving object. Chunks that arrive before memory was reserved wait, at most one credit's worth. */
interface Upload {
  readonly call: ServerCall;
  readonly size: number;
  readonly receiver: ObjectReceiver;
  readonly into: ChunkCollector;
  readonly early: ObjectChunk[];
  /** Size of these chunks in bytes. */
  ahead: number;
  reserved: Reserved | undefined;
}

/** The server's side of one connection: reads calls and answers them as soon as possible. */
export class ServerLink {
  readonly #options: ServerLinkOptions;
  readonly #open = new Map<number, Open>();
  #uploads = 0;

  constructor(options: ServerLinkOptions) {
    this.#options = options;
  }

  /** @throws ProtocolError if the peer violated the protocol. Only its connection must be closed. */
  receive(message: Message): void {
    switch (message.type) {
      case 'request':
        return this.#request(message);
      case 'object-chunk':
        return this.#chunk(message);
      case 'object-ack':
        return this.#ack(message.id, message.bytes);
      case 'object-end':
        return this.#cancel(message.id);
      case 'heartbeat':
        return;
      default:
        throw new ProtocolError(CloseCode.badMessage, `An object server is not told "${message.type}".`);
    }
  }

  /** The connection has ended. Waiting calls are cancelled, and incomplete objects are removed. */
  closed(): void {
    for (const id of this.#open.keys()) this.#cancel(id);
  }

  #request(request: Request): void {
    const { id } = request;
    if (this.#open.has(id)) throw violation(`asked twice under the number ${id}`);
    if (this.#open.size >= maxOpen) throw violation(`has more than ${maxOpen} calls open`);
    const { call, size } = decodeCall(request);
    if (size === undefined) this.#perform(id, call);
    else this.#receive(id, call, size);
  }

  #perform(id: number, call: ServerCall): void {
    try {
      const { callHandler, memory } = this.#options;
      if (call.op === 'memory') return this.#answer(id, call, memory?.offer());
      if (call.op === 'share') memory?.share();
      const answer = callHandler.answer(call, () => this.#opened(id).leaving.signal);
      if (answer instanceof Promise) this.#later(id, call, answer);
      else this.#answer(id, call, answer);
    } catch (error) {
      this.#fail(id, error);
    }
  }

  #later(id: number, call: ServerCall, answer: Promise<ServerAnswer>): void {
    const open = this.#opened(id);
    const isOpen = (): boolean => this.#open.get(id) === open;
    answer.then(
      (value) => isOpen() && this.#answer(id, call, value),
      (error: unknown) => isOpen() && this.#fail(id, error),
    );
  }

  #opened(id: number): Open {
    const open = this.#open.get(id) ?? { leaving: new AbortController() };
    this.#open.set(id, open);
    return open;
  }

  #answer(id: number, { op }: ServerCall, answer: ServerAnswer): void {
    if (op === 'get' && typeof answer === 'object' && answer.length > inline) return this.#transfer(id, answer);
    this.#open.delete(id);
    this.#options.send({ type: 'response', id, ok: true, value: encodeAnswer(answer) });
  }

  #fail(id: number, error: unknown): void {
    this.#open.delete(id);
    // Other errors are internal, but the call has ended anyway.
    const told = error instanceof StoreError ? error : new StoreError('lost', { detail: String(error) });
    this.#options.send({ type: 'response', id, ok: false, value: encodeError(told) });
  }

  #transfer(id: number, bytes: Held): void {
    const sender = new ObjectSender({ id, bytes, credit: transferCredit, chunk: this.#options.chunk });
    this.#opened(id).sender = sender;
    this.#sendProgress(id, sender, sender.open());
  }

  /** An ack may arrive after the last chunk was sent. */
  #ack(id: number, total: number): void {
    const sender = this.#open.get(id)?.sender;
    if (sender) this.#sendProgress(id, sender, sender.ack(total));
  }

  #sendProgress(id: number, sender: ObjectSender, messages: readonly Message[]): void {
    if (sender.done) this.#open.delete(id);
    for (const message of messages) this.#options.send(message);
  }

  #receive(id: number, call: ServerCall, size: number): void {
    const { callHandler, largest } = this.#options;
    if (this.#uploads >= maxUploads) throw violation(`sends more than ${maxUploads} objects at a time`);
    if (size <= inline) throw violation(`announced ${size} bytes, which fit the request`);
    const into = new ChunkCollector();
    const receiver = new ObjectReceiver({ id, object: '', credit: transferCredit, limit: largest, into });
    const upload: Upload = { call, size, receiver, into, early: [], ahead: 0, reserved: undefined };
    const open = this.#opened(id);
    open.upload = upload;
    this.#uploads += 1;
    const begin = (reserved: Reserved): void => {
      if (open.upload !== upload) return reserved.release();
      upload.reserved = reserved;
      receiver.on({ type: 'object-head', id, size });
      for (const chunk of upload.early.splice(0)) this.#addChunk(id, upload, chunk);
    };
    const refuse = (error: unknown): void => {
      if (open.upload !== upload) return;
      this.#uploaded(open);
      this.#fail(id, error);
    };
    if (size > largest) {
      return refuse(new StoreError('full', { detail: `an object may have at most ${largest} bytes; got ${size}` }));
    }
    try {
      const reserved = callHandler.reserve(size, open.leaving.signal);
      if (reserved instanceof Promise) reserved.then(begin, refuse);
      else begin(reserved);
    } catch (error) {
      refuse(error);
    }
  }

  /** Chunks of a refused or cancelled upload are ignored. */
  #chunk(chunk: ObjectChunk): void {
    const upload = this.#open.get(chunk.id)?.upload;
    if (upload === undefined) return;
    if (upload.reserved) return this.#addChunk(chunk.id, upload, chunk);
    this.#keepEarly(upload, chunk);
  }

  /** Checks the chunk now, because an error later could not be reported to the peer and would end the server. */
  #keepEarly(upload: Upload, { bytes, ...chunk }: ObjectChunk): void {
    const end = upload.ahead + bytes.length;
    if (end > transferCredit) throw violation(`sent more of an object than ${transferCredit} bytes ahead`);
    if (chunk.offset !== upload.ahead || bytes.length === 0 || end > upload.size)
      throw violation(
        `sent ${bytes.length} bytes of an object from ${chunk.offset} on, where ${upload.ahead} were due`,
      );
    upload.ahead = end;
    upload.early.push({ ...chunk, bytes: new Uint8Array(bytes) });
  }

  #addChunk(id: number, { call, receiver, into }: Upload, chunk: ObjectChunk): void {
    const { send, outcome } = receiver.on(chunk);
    for (const message of send) this.#options.send(message);
    if (outcome === undefined) return;
    this.#uploaded(this.#opened(id));
    if (!outcome.ok) throw outcome.violation ?? outcome.error;
    this.#perform(id, { ...call, bytes: into.end() } as ServerCall);
  }

  /** Releases the reserved memory, which the object uses now. */
  #uploaded(open: Open): void {
    if (open.upload === undefined) return;
    this.#uploads -= 1;
    open.upload.reserved?.release();
    open.upload = undefined;
  }

  #cancel(id: number): void {
    const open = this.#open.get(id);
    if (open === undefined) return;
    this.#open.delete(id);
    this.#uploaded(open);
    open.leaving.abort();
  }
}
