// The overview's list of failures. The nodes keep them, so it has those from before the page was opened.
import type { JSX } from 'preact';
import type { ErrorInfo, Listed } from '../../src/wire/answers.ts';
import { count, many, time } from '../format.ts';
import { linkTo } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

const maxShown = 3;

/** `total`: the failed attempts since the nodes were started. */
export function LatestFailures({ total }: { readonly total: number }): JSX.Element {
  const { value } = useAnswer<Listed<ErrorInfo>>('errors', {}, 10_000);
  return (
    <section class="card listing latest" aria-labelledby="failures-title">
      <header>
        <h2 id="failures-title">Failures</h2>
        <p class="hint">{many(total, 'failed attempt')} since the nodes were started</p>
        <div class="tools">
          <a href={linkTo('errors')}>All errors</a>
        </div>
      </header>
      <ul class="errors">
        {value?.list.slice(0, maxShown).map(({ job, code, text, count: times, last, example }) => (
          <li key={`${job} ${code} ${text}`}>
            <span class={`times ${last < 60_000 ? 'bad' : ''}`}>{count(times)}</span>
            <span class="what">
              <a href={linkTo('errors', '', { search: job })}>{job}</a> <code>{code}</code>
              <span class="text">{example.message}</span>
            </span>
            <span class="when">{time(last)} ago</span>
          </li>
        ))}
      </ul>
    </section>
  );
}
