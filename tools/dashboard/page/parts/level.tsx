import type { JSX } from 'preact';
import type { Level } from '../../src/wire/events.ts';

/** The icon for a level of health. Levels differ in shape as well as in colour. */
export function Sign({ level, size = 18 }: { readonly level: Level; readonly size?: number }): JSX.Element {
  return (
    <svg class={`sign ${level}`} width={size} height={size} viewBox="0 0 20 20" aria-hidden="true">
      {forms[level]}
    </svg>
  );
}

const mark = {
  fill: 'none',
  stroke: 'var(--on-sign)',
  'stroke-width': 2.2,
  'stroke-linecap': 'round',
  'stroke-linejoin': 'round',
} as const;

const forms: Readonly<Record<Level, JSX.Element>> = {
  good: (
    <>
      <circle cx="10" cy="10" r="9" />
      <path d="M6 10.4 9 13.2 14.2 7.4" {...mark} />
    </>
  ),
  note: (
    <>
      <circle cx="10" cy="10" r="9" />
      <path d="M10 9.4V14M10 6.1v.1" {...mark} />
    </>
  ),
  warn: (
    <>
      <path d="M10 1.6 19 17.6H1Z" stroke="currentColor" stroke-width="1.6" stroke-linejoin="round" />
      <path d="M10 7.4v4.2M10 14.6v.1" {...mark} />
    </>
  ),
  bad: (
    <>
      <path d="M6.3 1h7.4L19 6.3v7.4L13.7 19H6.3L1 13.7V6.3Z" />
      <path d="M7 7l6 6M13 7l-6 6" {...mark} />
    </>
  ),
};
