// Packs the error with which the agent answers a job's request, and restores it in the executor.

import { messageOf } from '@muster/base';
import type { ErrorCode } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { StoreErrorCode } from '@muster/store';
import { StoreError } from '@muster/store';

/**
 * The agent's error for a request of a job. The message of a store's error is created from its fields, and is not sent.
 */
type Refusal =
  | {
      readonly of: 'store';
      readonly code: StoreErrorCode;
      readonly key?: string | undefined;
      readonly store?: string | undefined;
      readonly detail?: string | undefined;
    }
  | { readonly of: 'cluster'; readonly code: ErrorCode; readonly text: string; readonly detail?: string | undefined }
  | { readonly of: 'other'; readonly text: string };

/** The error for requests of a job that has ended. */
export const jobOver: Uint8Array = packRefusal(new StoreError('closed', { detail: 'the job has ended' }));

export function packRefusal(error: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(refusalOf(error)));
}

/** Restores the error that `packRefusal` has packed, without its cause. */
export function unpackRefusal(packed: Uint8Array): Error {
  const refusal = JSON.parse(Buffer.from(packed).toString()) as Refusal;
  switch (refusal.of) {
    case 'store':
      return new StoreError(refusal.code, refusal);
    case 'cluster':
      return new ClusterError(refusal.code, refusal.text, { detail: refusal.detail });
    case 'other':
      return new Error(refusal.text);
  }
}

function refusalOf(error: unknown): Refusal {
  if (error instanceof StoreError) {
    const { code, key, store, detail } = error;
    return { of: 'store', code, key, store, detail };
  }
  if (error instanceof ClusterError) {
    const { code, message, detail } = error;
    return { of: 'cluster', code, text: message, detail };
  }
  return { of: 'other', text: messageOf(error) };
}
