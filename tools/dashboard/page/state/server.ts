/**
 * The page's one connection to its server. It keeps the server's events (`hello`, `look`, `bars`) in signals, tracks
 * the server's clock, and sends the requests (`ask`) and actions (`act`) of views.
 */
import { signal } from '@preact/signals';
import type { Done } from '../../src/wire/answers.ts';
import type { Bars, Hello, ClusterSample } from '../../src/wire/events.ts';
import { TaskBars } from '../canvas/task-bars.ts';

export const hello = signal<Hello | undefined>(undefined);
export const look = signal<ClusterSample | undefined>(undefined);
/** While the connection is lost: when the server was last heard, in milliseconds since 1970. */
export const cutOffAt = signal<number | undefined>(undefined);
/** Counts actions, so that views ask again after each. */
export const actionsDone = signal(0);
/** Changes when the task stream has changed. */
export const newestBar = signal(0);
export const tasks = new TaskBars();

/** How long a hidden page stays connected, in ms. */
const hiddenMs = 60_000;
/** After this many ms without an event or an answer, what the page shows counts as stale. */
export const silenceMs = 5_000;
/** A question that takes longer is asked again. */
const questionMs = 30_000;

let heardAt = Date.now();

/** The server's clock minus the page's. The greatest sample is kept, since it had the least delay. */
let offset = -Infinity;

/** The present time on the server's clock. */
export function serverNow(): number {
  return performance.now() + offset;
}

/** The time of day at a moment of the server's clock. */
export function dateOf(at: number): Date {
  return new Date(Date.now() + at - serverNow());
}

/** When a bar has ended, as far as anybody knows: a job on a lost node may have gone on. `isLost`: its end is not known. */
export function endOf(place: number): { readonly end: number; readonly isLost: boolean } {
  const end = tasks.end[place] ?? 0;
  const node = tasks.rows.get(tasks.row[place] ?? 0)?.node;
  const lostAt = end === Infinity ? look.value?.nodes.find(({ id }) => id === node)?.lostAt : undefined;
  const knownUntil = lostAt ?? (end === Infinity && cutOffAt.value !== undefined ? look.value?.now : undefined);
  return { end: Math.min(end, knownUntil ?? serverNow()), isLost: knownUntil !== undefined };
}

let source: EventSource | undefined;
let hiding: ReturnType<typeof setTimeout> | undefined;
let watchdog: ReturnType<typeof setTimeout> | undefined;

/** Connects again unless an event comes within `ms`. A frozen server or a lost network causes no error. */
function expectEvent(ms: number): void {
  clearTimeout(watchdog);
  watchdog = setTimeout(() => {
    cutOffAt.value = heardAt;
    connect();
  }, ms);
}

function hear<T extends { readonly now: number }>(name: string, take: (value: T) => void): void {
  source?.addEventListener(name, ({ data }: MessageEvent<string>) => {
    const value = JSON.parse(data) as T;
    offset = Math.max(offset, value.now - performance.now());
    heardAt = Date.now();
    cutOffAt.value = undefined;
    expectEvent(silenceMs);
    take(value);
  });
}

export function connect(): void {
  source?.close();
  source = new EventSource('api/events');
  // Longer after a failure, so that a slow server gets through.
  expectEvent(cutOffAt.value === undefined ? silenceMs : 3 * silenceMs);
  source.addEventListener('error', () => {
    cutOffAt.value = heardAt;
    // Browsers give up after an answer that is no stream, as from a proxy whose server is gone.
    source?.close();
    expectEvent(1_000);
  });
  source.addEventListener('again', connect);
  hear<Hello>('hello', (value) => {
    // Another server has another clock.
    if (value.server !== hello.value?.server) offset = value.now - performance.now();
    hello.value = value;
  });
  hear<ClusterSample>('look', (value) => (look.value = value));
  hear<Bars>('bars', (value) => {
    tasks.add(value);
    tasks.place((node) => look.value?.nodes.find(({ id }) => id === node)?.most ?? Infinity);
    newestBar.value += 1;
  });
}

document.addEventListener('visibilitychange', () => {
  clearTimeout(hiding);
  if (document.hidden)
    hiding = setTimeout(() => {
      source?.close();
      source = undefined;
      clearTimeout(watchdog);
      cutOffAt.value = heardAt;
    }, hiddenMs);
  else if (source === undefined) connect();
});

/** Asks the server. @throws an error with what it has said */
export function ask<T>(name: string, query: Readonly<Record<string, string>> = {}, over?: AbortSignal): Promise<T> {
  const filled = Object.entries(query).filter(([, value]) => value !== '');
  const ends = [AbortSignal.timeout(questionMs), ...(over ? [over] : [])];
  return answerTo<T>(`api/${name}?${new URLSearchParams(filled).toString()}`, { signal: AbortSignal.any(ends) });
}

/** Sends an action, and returns the server's answer. */
export function act<T = Done>(name: string, fields: object): Promise<T> {
  const headers = { 'content-type': 'application/json' };
  return answerTo(`api/${name}`, { method: 'POST', headers, body: JSON.stringify(fields) });
}

async function answerTo<T>(url: string, init?: RequestInit): Promise<T> {
  const response = await fetch(url, init).catch(() => undefined);
  if (response === undefined) throw new Error('The server of this page does not answer.');
  if (!response.ok) throw new Error((await response.text()).trim() || `The server answers ${response.status}.`);
  return (await response.json()) as T;
}
