import { unpackRefusal } from '../wire/refusal.ts';
import { firstAside } from '../wire/messages.ts';

interface PendingRequest {
  resolve(payload: Uint8Array): void;
  reject(error: Error): void;
}

/** Tracks an executor's requests to its agent until they are answered. */
export class AgentRequests {
  readonly #waiting: Map<number, PendingRequest> = new Map();
  #last = 0;

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Sends a request with a unique number. */
  add(say: (request: number) => void): Promise<Uint8Array> {
    // 0 is for requests without an answer.
    this.#last = (this.#last % (firstAside - 1)) + 1;
    const request = this.#last;
    return new Promise((resolve, reject) => {
      this.#waiting.set(request, { resolve, reject });
      say(request);
    });
  }

  answer(request: number, ok: boolean, payload: Uint8Array): void {
    const pending = this.#waiting.get(request);
    this.#waiting.delete(request);
    if (ok) pending?.resolve(payload);
    else pending?.reject(unpackRefusal(payload));
  }
}
