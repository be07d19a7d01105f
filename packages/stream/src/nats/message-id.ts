/** The one header that an event needs, by which the server recognises what it has stored. Written as it travels: the client's own take longer. */
export class MessageId {
  readonly #id: string;

  constructor(id: string) {
    this.#id = id;
  }

  encode(): Uint8Array {
    return Buffer.from(`NATS/1.0\r\nNats-Msg-Id: ${this.#id}\r\n\r\n`, 'latin1');
  }
}
