import type { JSX } from 'preact';
import type { Listed, RequestInfo } from '../../src/wire/answers.ts';
import { many, time } from '../format.ts';
import { Alone } from '../parts/alone.tsx';
import { Frame } from '../parts/frame.tsx';
import { Waterfall } from '../parts/waterfall.tsx';
import { serverNow } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';

/**
 * The view of the service's requests. Each opens to a waterfall: which nodes were asked, when and why, and which
 * answered.
 */
export function Requests(): JSX.Element {
  const asked = useAnswer<Listed<RequestInfo>>('requests', {}, 1_000);
  const list = asked.value?.list;
  const running = list?.filter(({ outcome }) => outcome === undefined) ?? [];
  const ended = list?.filter(({ outcome }) => outcome !== undefined) ?? [];
  return (
    <Frame
      title="Requests"
      hint="Which nodes this service has asked, and who answered: for up to 200 requests under way, and the last 200 that have ended."
      panel="requests"
      asked={asked}
    >
      <Alone what="its requests" />
      {running.length > 0 && <h2>Under way, the oldest first</h2>}
      <ListOf requests={running} />
      {running.length > 0 && ended.length > 0 && <h2>Ended</h2>}
      <ListOf requests={ended} />
      {list?.length === 0 && <p class="empty">No request runs, and none has ended since this page was opened.</p>}
    </Frame>
  );
}

function ListOf({ requests }: { readonly requests: readonly RequestInfo[] }): JSX.Element | null {
  if (requests.length === 0) return null;
  return (
    <ul class="errors">
      {requests.map((request) => (
        <li key={request.id}>
          <One {...request} />
        </li>
      ))}
    </ul>
  );
}

function One(request: RequestInfo): JSX.Element {
  const { job, outcome, took, waited, rows, parts, trace, id, at } = request;
  const isBad = outcome !== undefined && outcome !== 'done' && outcome !== 'cancelled';
  const extra = parts.reduce((sum, { copies }) => sum + Math.max(0, copies.length - 1), 0);
  const answered = parts.filter(({ answeredBy }) => answeredBy !== undefined).length;
  const [node] = parts.length === 1 ? (parts[0]?.copies.slice(-1).map((copy) => copy.node) ?? []) : [];
  const facts = [
    node !== undefined
      ? `on ${node}`
      : outcome === undefined && parts.length > 1
        ? `${answered} of ${parts.length} parts`
        : many(parts.length, 'part'),
    rows > 0 ? many(rows, 'row') : '',
    extra > 0 ? many(extra, 'more attempt') : '',
  ];
  return (
    <details>
      <summary>
        <span class={`times ${isBad ? 'bad' : ''}`}>{time(took)}</span>
        <span class="what">
          <strong>{job}</strong> {isBad && <code class="bad">{outcome}</code>}
          <span class="text">{facts.filter(Boolean).join(', ')}</span>
        </span>
        {outcome !== undefined && <span class="when">{time(Math.max(0, serverNow() - at - took))} ago</span>}
      </summary>
      <Waterfall {...request} />
      <p class="hint">
        Request <code>{id}</code>
        {waited >= 1 && `, waited ${time(waited)} until it could begin`}
        {trace !== undefined && (
          <>
            , trace <code>{trace}</code>
          </>
        )}
      </p>
    </details>
  );
}
