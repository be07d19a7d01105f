import type { JSX } from 'preact';
import type { RequestInfo } from '../../src/wire/answers.ts';
import { count, time } from '../format.ts';

type Attempt = RequestInfo['parts'][number]['copies'][number];

/** Parts that are drawn. */
const maxParts = 100;

/** Draws the attempts of a request as a waterfall chart: one bar for each, from its start to its end. */
export function Waterfall({ parts, took }: Pick<RequestInfo, 'parts' | 'took'>): JSX.Element {
  return (
    <>
      <div class="waterfall" role="table" aria-label="Attempts">
        {parts.slice(0, maxParts).flatMap(({ shard, copies }, part) =>
          copies.map((copy, index) => (
            <div role="row" key={`${part} ${index}`}>
              <span role="cell">{index === 0 ? (shard ?? part + 1) : ''}</span>
              <span role="cell">{copy.node}</span>
              <Line {...copy} whole={Math.max(1, took)} />
            </div>
          )),
        )}
      </div>
      {parts.length > maxParts && <p class="hint">{count(parts.length - maxParts)} more parts are not drawn.</p>}
    </>
  );
}

function Line({ cast, ended, outcome, why, whole }: Attempt & { readonly whole: number }): JSX.Element {
  const end = ended ?? whole;
  const look = outcome === undefined ? 'runs' : outcome === 'answered' ? 'good' : outcome === 'cancelled' ? '' : 'bad';
  const style = { left: `${(100 * cast) / whole}%`, width: `${Math.max(0.5, (100 * (end - cast)) / whole)}%` };
  return (
    <>
      <span role="cell" class="track">
        <i class={look} style={style} />
      </span>
      <span role="cell">
        {why === 'first' ? '' : `${why}, `}
        {outcome === undefined ? 'runs for' : `${outcome} after`} {time(end - cast)}
      </span>
    </>
  );
}
