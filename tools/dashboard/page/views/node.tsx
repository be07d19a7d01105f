import type { JSX } from 'preact';
import type { OperationAnswers } from '@muster/rexi';
import type { OfNode } from '../../src/wire/answers.ts';
import type { NodeSample } from '../../src/wire/events.ts';
import { bytes, count, many, time } from '../format.ts';
import { Action, give, refusalOf } from '../parts/dialog.tsx';
import { Sign } from '../parts/level.tsx';
import { Missed, More } from '../parts/listing.tsx';
import type { TableProps } from '../parts/table.tsx';
import { Table } from '../parts/table.tsx';
import { linkTo, place } from '../state/place.ts';
import { look } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';
import { PartsOf } from './tree.tsx';

/** The view with the details of one node. */
export function NodeView(): JSX.Element {
  const { name } = place.value;
  const node = look.value?.nodes.find(({ id }) => id === name);
  if (node === undefined)
    return (
      <section class="card listing">
        <h1>{name}</h1>
        <p class="empty">{look.value === undefined ? 'Connecting …' : 'There is no node with this name.'}</p>
      </section>
    );
  return (
    <>
      <Summary {...node} />
      {node.state !== 'lost' && (
        <div class="columns">
          <Executors node={name} />
          <Sessions node={name} />
          <section class="card listing">
            <h2>Parts</h2>
            <PartsOf node={name} />
          </section>
          <Config node={name} />
        </div>
      )}
    </>
  );
}

const states: Readonly<Record<NodeSample['state'], string>> = {
  up: 'takes jobs',
  draining: 'takes no new jobs, and ends when the running ones have finished',
  lost: 'does not answer',
  asked: 'was not reached yet',
};

function Summary(node: NodeSample): JSX.Element {
  const {
    id,
    address,
    labels,
    level,
    state,
    trouble,
    running,
    waiting,
    busy,
    most: max,
    memory,
    cpu,
    version,
    uptime,
  } = node;
  const pairs = Object.entries(labels).map((pair) => pair.join('='));
  const facts: readonly (readonly [string, string | undefined])[] = [
    ['Jobs', `${count(running)} running, ${count(waiting)} waiting`],
    ['Executors', max === undefined ? undefined : `${busy} of ${max} busy`],
    ['Memory', memory === undefined ? undefined : bytes(memory)],
    ['Processors', cpu === undefined ? undefined : `${cpu.toFixed(1)} in use`],
    [
      'Last minute',
      node.done === undefined ? undefined : `${count(node.done)} done, ${count(node.failed ?? 0)} failed`,
    ],
    ['Up for', uptime === 0 ? undefined : time(uptime)],
    ['Release', node.release],
    ['Version', version],
    ['Labels', pairs.join(', ') || undefined],
    ['Address', address],
  ];
  return (
    <section class={`card summary ${level}`}>
      <header>
        <h1>
          <Sign level={level} size={24} /> {id}
        </h1>
        <p class="hint">{trouble ?? `The node ${states[state]}.`}</p>
        <Actions {...node} />
      </header>
      <dl>
        {facts.map(([name, value]) =>
          value === undefined ? null : (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
        )}
      </dl>
    </section>
  );
}

function Actions({ id, running, state }: NodeSample): JSX.Element {
  const nodes = [id];
  const whyNot = state === 'up' ? undefined : `The node ${states[state]}.`;
  const whyNoLevel = refusalOf('log-level') ?? whyNot;
  const log = (level: string): void =>
    give({
      action: 'log-level',
      fields: { nodes, level },
      title: `Log from ${level}?`,
      effect: `${id} writes messages of this level and above until it restarts.`,
      button: 'Set the level',
      hits: 1,
    });
  return (
    <div class="tools">
      <Action
        label="Drain"
        action="drain"
        fields={{ nodes }}
        title={`Drain ${id}?`}
        effect={`It takes no new jobs. ${many(running, 'job')} may finish; then the node ends.`}
        button="Drain the node"
        hits={1}
        whyNot={whyNot}
      />
      <Action
        label="Reload jobs"
        action="reload"
        fields={{ nodes }}
        title={`Reload the jobs of ${id}?`}
        effect="New jobs run the present files of the jobs module. Running ones finish with the old ones."
        button="Reload"
        hits={1}
        whyNot={whyNot}
      />
      <label>
        <span class="away">Log level</span>
        <select
          value=""
          disabled={whyNoLevel !== undefined}
          title={whyNoLevel}
          onChange={(event) => log(event.currentTarget.value)}
        >
          <option value="" disabled>
            Log level …
          </option>
          {['debug', 'info', 'warn', 'error', 'silent'].map((level) => (
            <option key={level}>{level}</option>
          ))}
        </select>
      </label>
    </div>
  );
}

function Executors({ node }: { readonly node: string }): JSX.Element {
  const { value } = useAnswer<OfNode<OperationAnswers['node-executors']>>('executors', { node }, 2_000);
  return (
    <Rows
      title="Executors"
      none="None is running."
      of={value}
      rows={value?.value?.executors ?? []}
      keyOf={({ id }) => String(id)}
      columns={[
        { name: 'No.', cell: ({ id }) => id },
        { name: 'State', cell: ({ state }) => <span class={`state ${state}`}>{state}</span> },
        { name: 'Jobs', isNumber: true, cell: ({ jobs }) => count(jobs) },
        { name: 'Memory', isNumber: true, cell: ({ memory }) => (memory === undefined ? '' : bytes(memory)) },
        {
          name: 'CPU time',
          isNumber: true,
          isExtra: true,
          cell: ({ cpu }) => (cpu === undefined ? '' : time(1_000 * cpu)),
        },
        { name: 'Age', isNumber: true, isExtra: true, cell: ({ age }) => time(age) },
        { name: 'Process', isNumber: true, isExtra: true, cell: ({ pid }) => pid ?? '' },
      ]}
    />
  );
}

type SessionFacts = OperationAnswers['node-sessions']['sessions'][number];

function linkInWords({ linked, guarded, circuit }: SessionFacts): JSX.Element | string {
  if (!linked) return <span class="bad">lost</span>;
  if (circuit === 'open') return 'prefers other nodes';
  return guarded ? 'connected' : 'without its guardian';
}

function Sessions({ node }: { readonly node: string }): JSX.Element {
  const { value } = useAnswer<OfNode<OperationAnswers['node-sessions']>>('sessions', { node }, 2_000);
  return (
    <Rows
      title="Services"
      none="No service is connected."
      of={value}
      rows={value?.value?.sessions ?? []}
      keyOf={({ coordinator, session }) => `${coordinator} ${session}`}
      columns={[
        {
          name: 'Service',
          cell: ({ coordinator, name }) => (
            <a href={linkTo('jobs', '', { coordinator })} title={coordinator}>
              {name ?? coordinator}
            </a>
          ),
        },
        { name: 'Jobs', isNumber: true, cell: ({ jobs }) => count(jobs) },
        { name: 'Link', cell: linkInWords },
        { name: 'Lease', isNumber: true, cell: ({ lease }) => time(lease) },
      ]}
    />
  );
}

interface RowsProps<T> extends TableProps<T> {
  readonly title: string;
  readonly none: string;
  readonly of: OfNode<{ readonly more: number }> | undefined;
}

/** One of the tables of a node. */
function Rows<T>({ title, none, of, ...table }: RowsProps<T>): JSX.Element {
  return (
    <section class="card listing">
      <h2>{title}</h2>
      {of?.value !== undefined && table.rows.length === 0 && <p class="empty">{none}</p>}
      {table.rows.length > 0 && <Table {...table} />}
      <More left={of?.value?.more ?? 0} />
      {of !== undefined && <Missed missing={of.missing} />}
    </section>
  );
}

function Config({ node }: { readonly node: string }): JSX.Element {
  const { value } = useAnswer<OfNode<Readonly<Record<string, unknown>>>>('config', { node }, 60_000);
  return (
    <section class="card listing">
      <details>
        <summary>
          <h2>Options</h2>
        </summary>
        <dl class="config">
          {Object.entries(value?.value ?? {}).map(([name, option]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>
                <code>{typeof option === 'string' ? option : JSON.stringify(option)}</code>
              </dd>
            </div>
          ))}
        </dl>
      </details>
    </section>
  );
}
