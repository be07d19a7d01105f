// The controls of a list. Their values are in the address, so that it can be shared.

import type { JSX } from 'preact';
import { count } from '../format.ts';
import { filter, linkWith, setFilters } from '../state/place.ts';

interface SearchProps {
  /** The name of the filter in the address. */
  readonly name?: string;
  readonly label: string;
  readonly placeholder: string;
}

export function Search({ name = 'search', label, placeholder }: SearchProps): JSX.Element {
  return (
    <input
      type="search"
      placeholder={placeholder}
      aria-label={label}
      maxLength={1_000}
      value={filter(name)}
      onInput={(event) => setFilters({ [name]: event.currentTarget.value })}
    />
  );
}

interface PagerProps {
  /** The number of entries on all pages. */
  readonly total: number;
  readonly size: number;
}

/** The page that the address names. The first is 1. */
export function pageNumber(): number {
  const page = Number(filter('page'));
  return Number.isSafeInteger(page) && page > 1 ? page : 1;
}

/** Stands in for the rows of an empty page. `none`: the text if the whole list is empty. */
export function NoRows({
  total = 0,
  none,
}: {
  readonly total: number | undefined;
  readonly none: string;
}): JSX.Element {
  return <p class="empty">{total > 0 ? 'The list ends before this page.' : none}</p>;
}

/** Links to the neighbours of the current page. */
export function Pager({ total, size }: PagerProps): JSX.Element | null {
  const page = pageNumber();
  const last = Math.max(1, Math.ceil(total / size));
  if (page === 1 && last === 1) return null;
  const link = (text: string, to: number): JSX.Element => (
    <a class="button" href={linkWith({ page: to === 1 ? '' : String(to) })}>
      {text}
    </a>
  );
  return (
    <p class="pager">
      {page > 2 && link('First', 1)}
      {page > 1 && link('Previous', Math.min(page - 1, last))}
      <span class="hint">
        Page {count(page)} of {count(last)}
      </span>
      {page < last && link('Next', page + 1)}
      {page < last - 1 && link('Last', last)}
    </p>
  );
}
