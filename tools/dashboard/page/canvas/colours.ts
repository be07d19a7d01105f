/** The colours and font of the page's canvases, which cannot read the style sheet. Red is only for failures. */

/** The font of all text in canvases. */
export const font = '12px system-ui, sans-serif';

/** Colours of jobs on light and on dark ground. The first ones are the easiest to tell apart. */
const jobs: readonly (readonly [light: string, dark: string])[] = [
  ['#4a78e8', '#6b94ff'],
  ['#ee9a2d', '#f2ab4c'],
  ['#22a390', '#37c2ad'],
  ['#9460dc', '#b085f2'],
  ['#6fae35', '#8cc958'],
  ['#d8b400', '#efd44e'],
  ['#3fb3e3', '#62c7f0'],
  ['#cf6bd0', '#e394e4'],
  ['#a2714b', '#c0906a'],
  ['#7d8ca4', '#97a5bb'],
];
const easy = 6;

export interface Palette {
  readonly job: (name: string) => string;
  readonly text: string;
  readonly muted: string;
  readonly line: string;
  readonly stripe: string;
  readonly card: string;
  readonly failed: string;
  readonly dropped: string;
}

const taken: Map<string, number> = new Map();

/** The index of a job's colour. A job keeps its colour after a reload, unless another job has taken it. */
function placeOf(name: string): number {
  const known = taken.get(name);
  if (known !== undefined) return known;
  let hash = 7;
  for (const letter of name) hash = (hash * 31 + (letter.codePointAt(0) ?? 0)) % 65_521;
  const used = new Set(taken.values());
  const free = [...jobs.keys()].filter((place) => !used.has(place));
  const best = free.filter((place) => place < easy);
  // Jobs that come late share the colours that are harder to tell apart.
  const choice = best.length > 0 ? best : free.length > 0 ? free : [...jobs.keys()].slice(easy);
  const place = choice[hash % choice.length] ?? 0;
  taken.set(name, place);
  return place;
}

const light: Palette = {
  job: (name) => jobs[placeOf(name)]?.[0] ?? '',
  text: '#1b2130',
  muted: '#5d6678',
  line: '#dfe3ea',
  stripe: '#f7f8fa',
  card: '#ffffff',
  failed: '#d3222f',
  dropped: '#8a93a5',
};

const dark: Palette = {
  job: (name) => jobs[placeOf(name)]?.[1] ?? '',
  text: '#e6e9ef',
  muted: '#98a2b3',
  line: '#2b323d',
  stripe: '#1b2028',
  card: '#161a21',
  failed: '#ff5c66',
  dropped: '#6c7688',
};

const isDark = matchMedia('(prefers-color-scheme: dark)');

export function palette(): Palette {
  return isDark.matches ? dark : light;
}
