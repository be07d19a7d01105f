// The entry point of the page: renders the menu and the current view.
import { useSignal } from '@preact/signals';
import { render } from 'preact';
import type { ComponentType, JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { Listed } from '../src/wire/answers.ts';
import type { View as ViewName } from '../src/wire/events.ts';
import { Dialogs } from './parts/dialog.tsx';
import { Frame } from './parts/frame.tsx';
import { Stale } from './parts/stale.tsx';
import { headline, Pill } from './parts/verdict.tsx';
import { linkTo, place } from './state/place.ts';
import { connect, cutOffAt, hello, look } from './state/server.ts';
import { useAnswer } from './state/use-answer.ts';
import { Actors } from './views/actors.tsx';
import { CleanUps } from './views/clean-ups.tsx';
import { Errors } from './views/errors.tsx';
import { Events } from './views/events.tsx';
import { Jobs } from './views/jobs.tsx';
import { NodeView } from './views/node.tsx';
import { Objects } from './views/objects.tsx';
import { Overview } from './views/overview.tsx';
import { Pipelines } from './views/pipelines.tsx';
import { Queues } from './views/queues.tsx';
import { Requests } from './views/requests.tsx';
import { Runs } from './views/runs.tsx';
import { Streams } from './views/streams.tsx';
import { Tree } from './views/tree.tsx';
import { TaskStream } from './parts/task-stream.tsx';

type MenuItem = readonly [title: string, view: ComponentType];

const views: Readonly<Record<string, MenuItem>> = {
  overview: ['Overview', Overview],
  tasks: ['Tasks', Tasks],
  jobs: ['Jobs', Jobs],
  errors: ['Errors', Errors],
  'clean-up': ['Clean-up', CleanUps],
  requests: ['Requests', Requests],
  streams: ['Streams', Streams],
  events: ['Events', Events],
  queues: ['Queues', Queues],
  pipelines: ['Pipelines', Pipelines],
  runs: ['Workflows', Runs],
  actors: ['Actors', Actors],
  objects: ['Objects', Objects],
  tree: ['Parts', Tree],
} satisfies Record<Exclude<ViewName, 'node'>, MenuItem>;

/** The views that work only if the page is mounted in a service. */
const ofService = new Set(['requests', 'events', 'pipelines', 'runs']);

function Menu({ view }: { readonly view: string }): JSX.Element {
  const showsAll = useSignal(false);
  const hasTopics = Boolean(useAnswer<Listed<unknown>>('topics', {}, 15_000).value?.list.length);
  const unused: readonly string[] = [...(look.value?.unused ?? []), ...(hasTopics ? [] : ['events'])];
  const all = Object.entries(views).filter(([id]) => hello.value?.isInService === true || !ofService.has(id));
  const used = all.filter(([id]) => id === view || !unused.includes(id));
  return (
    <nav aria-label="Views">
      {(showsAll.value ? all : used).map(([id, [text]]) => (
        <a key={id} href={linkTo(id)} aria-current={id === view ? 'page' : undefined}>
          {text}
        </a>
      ))}
      {used.length < all.length && (
        <button aria-expanded={showsAll.value} onClick={() => (showsAll.value = !showsAll.value)}>
          {showsAll.value ? 'Less' : 'More'}
        </button>
      )}
    </nav>
  );
}

function Page(): JSX.Element {
  const { view, name } = place.value;
  const [title, View] =
    view === 'node' ? [name, NodeView] : (new Map(Object.entries(views)).get(view) ?? ['Not found', NotFound]);
  const seen = look.value;
  const health =
    seen === undefined ? '' : `${seen.level === 'good' || seen.level === 'note' ? '' : '⚠ '}${headline(seen)} – `;
  const state = cutOffAt.value === undefined ? health : '⚠ Cut off – ';
  // The tab tells the state too.
  useEffect(() => void (document.title = `${view === 'overview' ? state : `${title} – `}Muster`), [title, state]);
  // On narrow screens, the current menu item may be out of view.
  useEffect(
    () => document.querySelector('nav [aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' }),
    [view],
  );
  return (
    <>
      <a
        class="skip"
        href="#main"
        onClick={(event) => (event.preventDefault(), document.getElementById('main')?.focus())}
      >
        Skip to the content
      </a>
      <header class="bar">
        <a class="brand" href="#/" aria-label="Muster, overview">
          <svg width="22" height="22" viewBox="0 0 16 16" aria-hidden="true">
            <rect width="16" height="16" rx="4" />
            <path d="M4 11.5v-7M8 11.5v-4M12 11.5v-6" />
          </svg>
          muster
        </a>
        <Menu view={view} />
        <div class="corner">
          {view !== 'overview' && <Pill />}
          {hello.value?.name !== undefined && (
            <form method="post" action="logout">
              <button title={`Log out ${hello.value.name}`}>{hello.value.name}</button>
            </form>
          )}
        </div>
      </header>
      <main id="main" tabIndex={-1}>
        <Stale />
        <View key={`${view}/${name}`} />
      </main>
      <Dialogs />
    </>
  );
}

const app = document.getElementById('app');
if (app !== null) {
  app.textContent = '';
  render(<Page />, app);
  connect();
}

function NotFound(): JSX.Element {
  return (
    <Frame title="Not found">
      <p class="empty">
        No view has this address. <a href={linkTo('overview')}>Go to the overview</a>
      </p>
    </Frame>
  );
}

function Tasks(): JSX.Element {
  return <TaskStream height="full" />;
}
