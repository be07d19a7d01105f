// The hook with which views poll the server for their data.

import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { ask } from './server.ts';

export interface Asked<T> {
  readonly value: T | undefined;
  readonly error: string | undefined;
  /** Asks at once. */
  readonly again: () => void;
}

/** Asks the server now and again every `ms`, as long as the view is there and somebody can see it. */
export function useAnswer<T>(name: string, query: Readonly<Record<string, string>>, ms: number): Asked<T> {
  const value = useSignal<T | undefined>(undefined);
  const error = useSignal<string | undefined>(undefined);
  const turn = useSignal(0);
  const key = `${name}?${new URLSearchParams(query).toString()}`;
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isOver = false;
    const next = async (): Promise<void> => {
      if (!document.hidden)
        try {
          const found = await ask<T>(name, query);
          if (isOver) return;
          value.value = found;
          error.value = undefined;
        } catch (failure) {
          if (isOver) return;
          error.value = failure instanceof Error ? failure.message : String(failure);
        }
      timer = setTimeout(() => void next(), ms);
    };
    void next();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [key, turn.value]);
  return { value: value.value, error: error.value, again: () => (turn.value += 1) };
}
