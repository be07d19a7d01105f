import type { JSX } from 'preact';
import { hello } from '../state/server.ts';

/** Explains how to see a view that needs a service. */
export function Alone({ what }: { readonly what: string }): JSX.Element | null {
  if (hello.value?.isInService !== false) return null;
  return (
    <p class="empty">
      Only a service can see {what}. Mount the dashboard in one, and pass its cluster:{' '}
      <code>{'dashboard({ cluster, may })'}</code>
    </p>
  );
}
