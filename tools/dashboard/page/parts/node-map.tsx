// Shows all nodes on the overview, with their health and load: as cards, or in large clusters as squares grouped by a
// label.

import type { JSX } from 'preact';
import type { NodeSample } from '../../src/wire/events.ts';
import { bytes, count, many } from '../format.ts';
import { filter, linkTo, setFilters } from '../state/place.ts';
import { cutOffAt, look } from '../state/server.ts';
import { Sign } from './level.tsx';

/** More nodes than this are squares, without words. */
const maxCards = 24;

/** All nodes, in groups of a label if they have one. */
export function NodeMap(): JSX.Element | null {
  const nodes = look.value?.nodes ?? [];
  if (nodes.length === 0) return null;
  const labels = [...new Set(nodes.flatMap((node) => Object.keys(node.labels)))].sort();
  const isSmall = nodes.length > maxCards;
  const chosen = isSmall ? filter('group') || ((labels.includes('zone') ? 'zone' : labels[0]) ?? '') : '';
  const groups = new Map<string, NodeSample[]>();
  for (const node of nodes) {
    const value = node.labels[chosen] ?? '';
    groups.set(value, [...(groups.get(value) ?? []), node]);
  }
  return (
    <section class={`map ${isSmall ? 'small' : ''}`} aria-labelledby="map-title">
      <header>
        <h2 id="map-title">{many(nodes.length, 'node')}</h2>
        {isSmall && (
          <p class="hint scale">
            idle <i /> all executors busy
          </p>
        )}
        {isSmall && labels.length > 1 && (
          <div class="tools">
            <label>
              Group by{' '}
              <select value={chosen} onChange={(event) => setFilters({ group: event.currentTarget.value })}>
                {labels.map((name) => (
                  <option key={name}>{name}</option>
                ))}
              </select>
            </label>
          </div>
        )}
      </header>
      <div class="groups">
        {[...groups]
          .sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))
          .map(([value, members]) => (
            <div key={value} class="group" style={{ '--size': members.length }}>
              {chosen !== '' && <h3>{value === '' ? `without ${chosen}` : `${chosen} ${value}`}</h3>}
              <ul>
                {members.map((node) => (
                  <li key={node.address}>{isSmall ? <Square {...node} /> : <Card {...node} />}</li>
                ))}
              </ul>
            </div>
          ))}
      </div>
    </section>
  );
}

function loadOf({ busy = 0, most: max, running }: NodeSample): number {
  return max === undefined ? Math.min(1, running / 64) : Math.min(1, busy / Math.max(1, max));
}

function inWords(node: NodeSample): string {
  const { id, state, trouble, busy, most: max, running, waiting } = node;
  if (trouble !== undefined) return `${id}: ${trouble}`;
  const executors = max === undefined ? '' : `, ${busy} of ${max} executors busy`;
  return `${id}: ${states[state]}, ${many(running, 'job')}, ${count(waiting)} waiting${executors}`;
}

const states: Readonly<Record<NodeSample['state'], string>> = {
  up: 'healthy',
  draining: 'draining',
  lost: 'does not answer',
  asked: 'not reached yet',
};

function Square(node: NodeSample): JSX.Element {
  const { id, level, state } = node;
  return (
    <a
      class={`square ${level} ${state}`}
      href={linkTo('node', id)}
      style={{ '--load': loadOf(node) }}
      title={inWords(node)}
      aria-label={inWords(node)}
    >
      {level !== 'good' && <Sign level={level} size={14} />}
    </a>
  );
}

function Card(node: NodeSample): JSX.Element {
  const { id, level, state, trouble, running, waiting, busy, most: max, memory, cpu, labels } = node;
  return (
    <a class={`node card ${level} ${state}`} href={linkTo('node', id)}>
      <strong>
        <Sign level={level} size={15} /> {id}
        <span class="away">{cutOffAt.value === undefined ? states[state] : 'not known'}</span>
        <small>{Object.values(labels).slice(0, 2).join(', ')}</small>
      </strong>
      {trouble !== undefined ? (
        <span class="trouble">{trouble}</span>
      ) : (
        <>
          <span class="meter" style={{ '--load': loadOf(node) }} />
          <span class="facts">
            <span>
              {count(running)} running{waiting > 0 && `, ${count(waiting)} waiting`}
            </span>
            <span>{state === 'draining' ? 'draining' : `${busy} of ${max} busy`}</span>
          </span>
          <span class="facts hint">
            <span>{memory === undefined ? ' ' : bytes(memory)}</span>
            <span>{cpu === undefined ? '' : `${cpu.toFixed(1)} CPUs`}</span>
          </span>
        </>
      )}
    </a>
  );
}
