import type { JSX } from 'preact';
import { moment } from '../format.ts';
import { cutOffAt } from '../state/server.ts';
import { staleSince } from '../state/use-answer.ts';

/** Says since when the page is cut off, or the data of its view is not renewed. The style sheet fades what follows. */
export function Stale(): JSX.Element | null {
  const since = cutOffAt.value ?? staleSince.value;
  if (since === undefined) return null;
  const when = moment(since);
  return (
    <p class="warning stale" role="alert">
      {cutOffAt.value === undefined
        ? `Out of date: this is the state of ${when}.`
        : `Cut off from the server since ${when}. What you see is from before.`}{' '}
      The page keeps trying.
    </p>
  );
}
