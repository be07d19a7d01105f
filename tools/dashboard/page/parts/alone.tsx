import type { JSX } from 'preact';
import { hello } from '../state/server.ts';

/** A note that a view works only if the dashboard is mounted in a service. Inside a service, it renders nothing. */
export function Alone({ what }: { readonly what: string }): JSX.Element | null {
  if (hello.value?.isInService !== false) return null;
  return (
    <p class="empty">
      Only a service can see {what}. Mount the dashboard in one, and pass its cluster:{' '}
      <code>{'dashboard({ cluster, may })'}</code>
    </p>
  );
}
