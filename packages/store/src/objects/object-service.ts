import type { ObjectEnd, ObjectGet } from '@muster/rexi';
import { ProtocolError } from '@muster/base';
import { CloseCode } from '@muster/rexi';
import { parseObjectName, type ObjectName } from './object-key.ts';
import { ObjectSender } from './object-sender.ts';
import type { ObjectTable } from './object-table.ts';
import { maxCredit, maxTransfers, violation, type ObjectAnswer, type ObjectAsk } from './transfer.ts';

export interface ObjectServiceOptions {
  readonly table: Pick<ObjectTable, 'read' | 'find' | 'drop'>;
  send(message: ObjectAnswer): void;
  /** The session of the link, which may drop its own objects. Absent for a link from another node. */
  readonly session?: string | undefined;
  /** Maximum size of a chunk in bytes, see `chunkFor`. Default: for frames of 64 KiB. */
  readonly chunk?: number;
}

interface Transfer {
  readonly object: ObjectName;
  readonly sender: ObjectSender;
}

/** Answers the object requests of one link from the objects of this node. */
export class ObjectService {
  readonly #options: ObjectServiceOptions;
  readonly #transfers = new Map<number, Transfer>();

  constructor(options: ObjectServiceOptions) {
    this.#options = options;
  }

  /** Number of running transfers and requests. */
  get active(): number {
    return this.#transfers.size;
  }

  /** @throws ProtocolError if the peer violated the protocol. The link must be closed with its code. */
  receive(message: ObjectAsk): void {
    switch (message.type) {
      case 'object-get':
        return this.#get(message);
      case 'object-ack':
        return this.#ack(message.id, message.bytes);
      case 'object-end':
        return this.#end(message);
    }
  }

  /** The link has ended. Nothing more is sent, and the objects of its transfers are released. */
  closed(): void {
    this.#transfers.clear();
  }

  #get({ id, object: name, credit }: ObjectGet): void {
    const object = parseObjectName(name);
    if (object === undefined)
      throw new ProtocolError(CloseCode.badMessage, 'The peer requested an invalid object name.');
    if (this.#transfers.has(id)) throw violation(`asked twice under the number ${id}`);
    if (credit > maxCredit) throw violation(`gave a credit of ${credit} bytes, more than ${maxCredit}`);
    if (this.#transfers.size >= maxTransfers) throw violation(`has more than ${maxTransfers} transfers open`);
    const { table } = this.#options;
    // A probe (no credit) must not count as a read, after which a draining node would release the object.
    const found = credit === 0 ? table.find(object) : table.read(object);
    if (found.is !== 'here') return this.#answer([{ type: 'object-end', id, code: found.is }]);
    const { chunk } = this.#options;
    const sender = new ObjectSender({ id, bytes: found.bytes, credit, ...(chunk === undefined ? {} : { chunk }) });
    this.#transfers.set(id, { object, sender });
    this.#sendProgress(id, sender, sender.open());
  }

  /** An ack may arrive after the last chunk was sent. */
  #ack(id: number, total: number): void {
    const transfer = this.#transfers.get(id);
    if (transfer) this.#sendProgress(id, transfer.sender, transfer.sender.ack(total));
  }

  #end({ id, code }: ObjectEnd): void {
    const transfer = this.#transfers.get(id);
    if (transfer === undefined) return;
    this.#transfers.delete(id);
    if (code !== 'drop') return;
    const { table, session } = this.#options;
    this.#answer([{ type: 'object-end', id, code: table.drop(transfer.object, session) }]);
  }

  #sendProgress(id: number, sender: ObjectSender, messages: readonly ObjectAnswer[]): void {
    if (sender.done) this.#transfers.delete(id);
    this.#answer(messages);
  }

  #answer(messages: readonly ObjectAnswer[]): void {
    for (const message of messages) this.#options.send(message);
  }
}
