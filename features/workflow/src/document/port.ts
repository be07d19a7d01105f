/**
 * `DocumentPort`, the interface through which a document handle reaches its owner, and its in-process implementation.
 */
import type { DocumentChange, Draft } from './owner.ts';
import { DocumentOwner, UnknownDraft } from './owner.ts';
import type { Question } from './queries.ts';

/** An answer of the owner; `again`: it does not know the transaction, and needs all of its operations. */
export type OwnerReply = { readonly revision: number; readonly value: unknown } | { readonly again: true };

/** The connection to the owner of a document, in this process or on a cluster. */
export interface DocumentPort {
  /** The owner is in this process, so the size limits of messages do not apply. */
  readonly isLocal?: boolean;
  /** @throws EngineError */
  ask(question: Question, draft?: Draft): Promise<OwnerReply>;
  /** Resolves with the revision that has the changes. @throws EngineError */
  commit(draft: Draft): Promise<number | { readonly again: true }>;
  abort(draft: string): Promise<void>;
  watch(after: number | undefined, signal: AbortSignal): AsyncIterable<DocumentChange>;
}

/** A document in this process. Values are copied both ways, as between processes. */
export function localPort(owner: DocumentOwner = new DocumentOwner()): DocumentPort {
  // oxlint-disable-next-line require-await -- errors become rejections, as from another process
  const copied = async <T>(run: () => T): Promise<T | { readonly again: true }> => {
    try {
      return structuredClone(run());
    } catch (error) {
      if (error instanceof UnknownDraft) return { again: true };
      throw error;
    }
  };
  return {
    isLocal: true,
    ask: (question, draft) => copied(() => owner.ask(question, structuredClone(draft))),
    commit: (draft) =>
      copied(() => {
        const event = owner.merge(structuredClone(draft));
        if (event !== undefined) owner.apply(event);
        return owner.committed(draft.id);
      }),
    abort: async (draft) => owner.abort(draft),
    async *watch(after, signal) {
      for await (const change of owner.watch(after, signal)) yield structuredClone(change);
    },
  };
}
