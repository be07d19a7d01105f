// The tooltip and the details line for a bar of the task stream.

import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { BarFacts } from '../../src/wire/answers.ts';
import { time } from '../format.ts';
import { ask, endOf, tasks } from '../state/server.ts';

/** A bar of the task stream. */
export interface ChosenBar {
  readonly place: number;
  readonly id: number;
}

function inWords(place: number): string {
  const row = tasks.rows.get(tasks.row[place] ?? 0);
  const { end, isLost } = endOf(place);
  const took = time(Math.max(0, end - (tasks.start[place] ?? 0)));
  const how = isLost
    ? 'had run for'
    : ['runs for', 'took', 'failed after', 'was stopped after'][tasks.outcome[place] ?? 0];
  return `${tasks.jobs.get(tasks.job[place] ?? 0)} ${how} ${took} on ${row?.node}${isLost ? ' when that was lost' : ''}`;
}

/** The tooltip of a bar, beside the pointer. */
export function Tip({ place, x, y }: { readonly place: number; readonly x: number; readonly y: number }): JSX.Element {
  return (
    <div class="tip" style={{ left: `${x}px`, top: `${y + 18}px` }}>
      {inWords(place)}
    </div>
  );
}

/** The details of the chosen bar. */
export function Details({ place, id }: ChosenBar): JSX.Element {
  const facts = useSignal<BarFacts | undefined>(undefined);
  useEffect(() => {
    void ask<BarFacts>('bar', { id: String(id) }).then(
      (found) => (facts.value = found),
      () => undefined,
    );
  }, []);
  const { ref, code, cause, trace } = facts.value ?? {};
  return (
    <p class="details" role="status">
      <strong>{inWords(place)}</strong>
      {code !== undefined && code !== 'cancelled' && <code class="bad">{code}</code>}
      {cause !== undefined && <span>{cause === 'caller' ? 'Its caller did not need it any more.' : cause}</span>}
      {ref !== undefined && <code title="Reference of the job">{ref}</code>}
      {trace !== undefined && <code title="Trace">{trace}</code>}
    </p>
  );
}
