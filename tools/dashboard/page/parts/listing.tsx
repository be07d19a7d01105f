// Renders a list from the server as a table in a frame, with notes on omitted items and nodes that did not answer.

import type { ComponentChildren, JSX } from 'preact';
import type { Listed, Missing } from '../../src/wire/answers.ts';
import { count } from '../format.ts';
import type { Asked } from '../state/use-answer.ts';
import type { FrameProps } from './frame.tsx';
import { Frame } from './frame.tsx';
import type { Column } from './table.tsx';
import { Table } from './table.tsx';

export interface ListingProps<T> extends Omit<FrameProps, 'asked'> {
  readonly asked: Asked<Listed<T>>;
  readonly columns: readonly Column<T>[];
  readonly keyOf: (row: T) => string;
  /** The text for an empty list. */
  readonly none: string;
  /** Between the title and the table. */
  readonly children?: ComponentChildren;
}

/** A view that is a table. */
export function Listing<T>({ columns, keyOf, none, children, ...frame }: ListingProps<T>): JSX.Element {
  const { value } = frame.asked;
  return (
    <Frame {...frame}>
      {children}
      {value?.list.length === 0 && <p class="empty">{none}</p>}
      {value !== undefined && value.list.length > 0 && <Table columns={columns} rows={value.list} keyOf={keyOf} />}
      <Rest of={value} />
    </Frame>
  );
}

/** A note about the items that a list has left out. */
export function Rest({ of }: { readonly of: Listed<unknown> | undefined }): JSX.Element | null {
  if (of === undefined) return null;
  return (
    <>
      <More left={of.more} />
      <Missed missing={of.missing} />
    </>
  );
}

/** How many entries a list has left out, if any. */
export function More({ left }: { readonly left: number }): JSX.Element | null {
  return left > 0 ? <p class="hint more">{count(left)} more are not listed.</p> : null;
}

/** Nodes that have not answered, with the same reason together. */
export function Missed({ missing }: { readonly missing: readonly Missing[] }): JSX.Element | null {
  if (missing.length === 0) return null;
  const byReason = new Map<string, string[]>();
  for (const { node, why } of missing) byReason.set(why, [...(byReason.get(why) ?? []), node]);
  return (
    <ul class="missed">
      {[...byReason].map(([why, nodes]) => (
        <li key={why}>
          Without {nodes.slice(0, 5).join(', ')}
          {nodes.length > 5 && ` and ${nodes.length - 5} more`}: {why}
        </li>
      ))}
    </ul>
  );
}
