// The hook with which views poll the server for their data.

import { computed, signal, useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { actionsDone, ask, silenceMs } from './server.ts';

export interface Asked<T> {
  readonly value: T | undefined;
  readonly error: string | undefined;
  /** False: the value belongs to the previous query, and stays only until the next answer. */
  readonly isCurrent: boolean;
}

interface Answer<T> {
  readonly key: string;
  readonly value?: T;
  readonly error?: string;
  /** When the value came, in milliseconds since 1970. */
  readonly at?: number;
}

/** When each value came that is still shown, although its renewal has failed or is overdue. */
const stale = signal<ReadonlyMap<object, number>>(new Map());

/** The time of the oldest stale value in the page, if there is one. */
export const staleSince = computed(() => (stale.value.size === 0 ? undefined : Math.min(...stale.value.values())));

function setStale(owner: object, at: number | undefined): void {
  if (stale.peek().get(owner) === at) return;
  const next = new Map(stale.peek());
  if (at === undefined) next.delete(owner);
  else next.set(owner, at);
  stale.value = next;
}

/** Asks the server now, every `ms` and after each action, as long as the view is there and somebody can see it. */
export function useAnswer<T>(name: string, query: Readonly<Record<string, string>>, ms: number): Asked<T> {
  const answer = useSignal<Answer<T>>({ key: '' });
  const key = `${name}?${new URLSearchParams(query).toString()}`;
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const over = new AbortController();
    const renew = async (): Promise<Answer<T>> => {
      try {
        return { key, value: await ask<T>(name, query, over.signal), at: Date.now() };
      } catch (failure) {
        return { ...(answer.value.key === key && answer.value), key, error: (failure as Error).message };
      }
    };
    const next = async (): Promise<void> => {
      if (!document.hidden) {
        timer = setTimeout(() => setStale(answer, answer.value.at), silenceMs);
        const renewed = await renew();
        if (over.signal.aborted) return;
        clearTimeout(timer);
        answer.value = renewed;
        setStale(answer, renewed.error === undefined ? undefined : renewed.at);
      }
      const isWell = !document.hidden && answer.value.error === undefined;
      timer = setTimeout(() => void next(), isWell ? ms : 1_000);
    };
    void next();
    return () => {
      over.abort();
      clearTimeout(timer);
      setStale(answer, undefined);
    };
  }, [key, actionsDone.value]);
  const { value, error } = answer.value;
  return { value, error, isCurrent: answer.value.key === key };
}
