import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import type { ErrorInfo, FailureInfo, Listed } from '../../src/wire/answers.ts';
import { count, many, time } from '../format.ts';
import { Search } from '../parts/filters.tsx';
import { Frame } from '../parts/frame.tsx';
import { Rest } from '../parts/listing.tsx';
import { filter, linkTo } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

/**
 * The view of failures, grouped so that one bad job does not hide all others. A group opens to its last failure in
 * full.
 */
export function Errors(): JSX.Element {
  const search = filter('search');
  const asked = useAnswer<Listed<ErrorInfo>>('errors', { search }, 5_000);
  const { value } = asked;
  const scope =
    search === ''
      ? 'Since the nodes were started, but only the last 200 kinds of each node'
      : 'A search counts only the last 100 failures of each node, and the last of each kind';
  return (
    <Frame
      title="Errors"
      hint={`${scope}: the same job, code and message count as one, apart from numbers.`}
      panel="failed"
      asked={asked}
      tools={<Search label="Search failures" placeholder="Trace, correlation id, job" />}
    >
      {value?.list.length === 0 && (
        <p class="empty">{search === '' ? 'No job has failed.' : `No recent failure fits “${search}”.`}</p>
      )}
      <ul class="errors">
        {value?.list.map((group) => (
          <Group key={`${group.job} ${group.code} ${group.text}`} {...group} />
        ))}
      </ul>
      <Rest of={value} />
    </Frame>
  );
}

function Group({ job, code, text, count: times, first, last, nodes, example }: ErrorInfo): JSX.Element {
  const isRecent = last < 60_000;
  const isOpen = useSignal(false);
  return (
    <li>
      <details onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
        <summary>
          <span class={`times ${isRecent ? 'bad' : ''}`}>{count(times)}</span>
          <span class="what">
            <strong>{job}</strong> <code>{code}</code>
            <span class="text">{text}</span>
          </span>
          <span class="when">{time(last)} ago</span>
        </summary>
        <dl>
          <dt>Message</dt>
          <dd class="message">{example.message}</dd>
          <dt>Nodes</dt>
          <dd>
            {nodes.slice(0, 10).map((node) => (
              <a key={node} href={linkTo('node', node)}>
                {node}
              </a>
            ))}
            {nodes.length > 10 && ` and ${nodes.length - 10} more`}
          </dd>
          <dt>Time</dt>
          <dd>
            {times === 1
              ? `${time(last)} ago`
              : `${many(times, 'time')}, first ${time(first)} ago, last ${time(last)} ago`}
          </dd>
          {isOpen.value && <Failure job={example.ref} message={example.message} />}
        </dl>
      </details>
    </li>
  );
}

const maxAttempts = 200;

/** The last failure of a group, in full. */
function Failure({ job: ref, message }: { readonly job: string; readonly message: string }): JSX.Element {
  const asked = useAnswer<FailureInfo>('failure', { ref, message: message.slice(0, 200) }, 5_000);
  const { failure, attempts = [] } = asked.value ?? {};
  const { attempt, trace, where, stack, causes = [], lines, args } = failure ?? {};
  return (
    <>
      <Fact name="Last job" text={failure?.ref ?? ref} />
      <Fact name="Trace" text={trace?.traceparent?.split('-')[1]} />
      <Fact name="Correlation id" text={trace?.correlationId} />
      <Fact name="Release" text={failure?.release} />
      <Fact name="Thrown at" text={where} />
      <Fact name="Stack" text={stack} />
      {causes.map((cause, at) => (
        <Fact key={at} name="Caused by" text={cause} />
      ))}
      <Fact name="Arguments" text={args} />
      <Fact name="Last log lines" text={lines?.join('\n')} />
      {(attempt !== undefined || attempts.length > 1) && (
        <>
          <dt>Attempts</dt>
          <dd>
            {attempt !== undefined && (
              <p>
                This is attempt {attempt.number}
                {attempt.of !== undefined && ` of ${attempt.of}`} for <code>{attempt.series}</code>
              </p>
            )}
            {(attempts.length < (attempt?.number ?? 1) || attempts.length === maxAttempts) && (
              <p class="hint">Only failed attempts that the nodes still keep are listed, {maxAttempts} at most.</p>
            )}
            {attempts.map((one) => (
              <p key={one.ref}>
                {one.attempt?.number ?? 1}. on {one.node}, {time(one.age)} ago: <code>{one.code}</code> {one.message}
              </p>
            ))}
          </dd>
        </>
      )}
      {failure !== undefined && lines === undefined && (
        <>
          <dt>Log, arguments</dt>
          <dd>
            Shown to operators, by nodes with <code>--show-job-data</code>
          </dd>
        </>
      )}
      <Fact name="Details" text={asked.error} />
    </>
  );
}

function Fact({ name, text = '' }: { readonly name: string; readonly text: string | undefined }): JSX.Element | null {
  if (text === '') return null;
  return (
    <>
      <dt>{name}</dt>
      <dd>
        <pre>{text}</pre>
      </dd>
    </>
  );
}
