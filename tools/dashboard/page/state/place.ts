/** The page's router. The current view is the part of the address behind `#/`, so that it needs nothing from the server. */
import { computed, signal } from '@preact/signals';

type Filters = Readonly<Record<string, string>>;

const hash = signal(location.hash);
addEventListener('hashchange', () => (hash.value = location.hash));

/** `#/jobs?search=thumb` is the view `jobs` with a query. A malformed address has no view. */
export const place = computed(() => {
  const [, view = '', name = '', behind = ''] = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/s.exec(hash.value) ?? [];
  const query = new URLSearchParams(behind);
  try {
    return { view: view || 'overview', name: decodeURIComponent(name), query };
  } catch {
    return { view: '', name: '', query };
  }
});

/** Empty filters are left out. */
export function linkTo(view: string, name = '', query: Filters = {}): string {
  const behind = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString();
  const path = view === 'overview' ? '' : name === '' ? view : `${view}/${encodeURIComponent(name)}`;
  return `#/${path}${behind === '' ? '' : `?${behind}`}`;
}

/** A filter of the current view. Empty: it is not set. */
export function filter(name: string): string {
  return place.value.query.get(name) ?? '';
}

/** The address of the current view with changed filters. It leads to the first page, unless they name another. */
export function linkWith(changed: Filters): string {
  const { view, name, query } = place.value;
  return linkTo(view, name, { ...Object.fromEntries(query), page: '', ...changed });
}

/** Changes filters without an entry in the browser's history, which would get one for each typed letter. */
export function setFilters(changed: Filters): void {
  history.replaceState(null, '', linkWith(changed));
  hash.value = location.hash;
}
