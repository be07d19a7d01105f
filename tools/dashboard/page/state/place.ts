/** The page's router. The current view is the part of the address behind `#/`, so that it needs nothing from the server. */
import { computed, signal } from '@preact/signals';

const hash = signal(location.hash);
addEventListener('hashchange', () => (hash.value = location.hash));

/** `#/jobs?search=thumb` is the view `jobs` with a query. */
export const place = computed(() => {
  const [path = '', query = ''] = hash.value.replace(/^#\/?/, '').split('?');
  const [view = '', ...rest] = path.split('/');
  return {
    view: view === '' ? 'overview' : view,
    name: decodeURIComponent(rest.join('/')),
    query: new URLSearchParams(query),
  };
});

export function linkTo(view: string, name = '', query: Readonly<Record<string, string>> = {}): string {
  const behind = new URLSearchParams(query).toString();
  const path = view === 'overview' ? '' : name === '' ? view : `${view}/${encodeURIComponent(name)}`;
  return `#/${path}${behind === '' ? '' : `?${behind}`}`;
}
