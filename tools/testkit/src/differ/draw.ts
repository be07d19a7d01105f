// Generates the random programs of `muster-differ`. There is one `draw…` function for each action of `program.ts`, and
// `drawProgram` combines them.
import type { Random } from '../simulation/random.ts';
import type {
  Action,
  Ask,
  Follow,
  Keep,
  MapOver,
  Measure,
  Message,
  Over,
  Target,
  Program,
  Query,
  Read,
  Reader,
  Script,
  Shelve,
  Step,
  Talk,
} from './program.ts';
import { partsOf } from './scene.ts';
import type { Spec } from './values.ts';
import { largestValue, plainKinds, sizedKinds, immobileKinds } from './values.ts';

/**
 * Draws an approximate size in bytes: empty, small, a page, a document, and rarely the maximum. If many actions run at the same
 * time (`crowd`), large values are rare.
 */
function drawSize(random: Random, crowd: boolean): number {
  const rare = crowd ? { large: 1, most: 0 } : { large: 5, most: 0.5 };
  const up = { nothing: 10, little: 42, page: 30, document: 13, ...rare };
  const highest = { nothing: 0, little: 100, page: 10_000, document: 120_000, large: 1_800_000, most: 0 };
  const size = random.weighed(up);
  return size === 'most' ? largestValue - 1_000 : random.int(highest[size] + 1);
}

/** Size of one character or item in bytes. Default: 1. */
const widths: Partial<Record<Spec[0], number>> = {
  wide: 7,
  list: 5,
  records: 40,
  object: 20,
  shapes: 80,
  map: 16,
  set: 12,
  floats: 8,
};

function drawValue(random: Random, crowd: boolean): Spec {
  // Processes live through many programs, and so meet far more shapes than their writers remember.
  if (random.chance(0.2)) return ['custom', random.int(100_000)];
  if (random.chance(0.4)) return [random.pick(plainKinds), random.int(40)];
  const kind = random.pick(sizedKinds);
  const size = drawSize(random, crowd);
  // Only text and bytes can have the maximum size. Other values have a limited number of items.
  const isBytes = kind === 'text' || kind === 'bytes';
  return [kind, isBytes ? size : Math.min(Math.floor(size / (widths[kind] ?? 1)), 1_500)];
}

const drawError = (random: Random): Spec => ['error', random.int(20)];

function drawSteps(random: Random, max: number, crowd: boolean): Step[] {
  return Array.from({ length: random.int(max) }, (): Step => {
    const kind = random.weighed({ give: 50, many: 14, reuse: 6, echo: 8, wait: 6, say: 5, stuck: 1 });
    if (kind === 'wait') return { do: 'wait', ms: random.int(8) };
    if (kind === 'say') return { do: 'say', value: [random.pick(plainKinds), random.int(40)] };
    if (kind === 'reuse') return { do: 'reuse', times: random.int(20) };
    if (kind === 'many')
      return { do: 'give', value: [random.pick(sizedKinds), random.int(30)], times: random.int(200) };
    if (kind === 'stuck') return { do: 'give', value: [random.pick(immobileKinds), 0] };
    return kind === 'echo' ? { do: 'echo' } : { do: 'give', value: drawValue(random, crowd) };
  });
}

/** At most one part fails, so that the error of the request does not depend on timing. */
function drawScript(random: Random, crowd: boolean, parts: number, max = 9): Script {
  const steps = drawSteps(random, max, crowd || parts > 0).filter(
    (step) => parts === 0 || step.do !== 'give' || !isImmobile(step.value),
  );
  if (random.chance(0.2)) {
    const fail: Step = { do: 'fail', error: drawError(random), ...(parts > 0 && { part: random.int(parts) }) };
    steps.splice(random.int(steps.length + 1), 0, fail);
  }
  return { steps, ...(parts > 0 && { labelled: true }) };
}

const isImmobile = ([kind]: Spec): boolean => immobileKinds.includes(kind);

function drawPlace(random: Random): Target {
  const place = random.weighed({ any: 4, shard: 3, node: 3, key: 2 });
  if (place === 'shard') return { shard: random.int(4) };
  if (place === 'node') return { node: random.int(2) };
  return place === 'key' ? { key: `key ${random.int(100)}` } : {};
}

function drawOver(random: Random): { readonly over: Over; readonly parts: number } {
  const kind = random.weighed({ shards: 3, nodes: 2, parts: 3 });
  const over = kind === 'parts' ? { parts: 1 + random.int(12) } : kind;
  return { over, parts: partsOf(over) };
}

function drawReader(random: Random): Reader {
  const by = random.weighed({ row: 5, batch: 3, array: 3, ahead: 1 });
  const how = random.pick(['break', 'abort'] as const);
  return {
    by,
    ...(by !== 'array' && random.chance(0.25) && { leave: { after: random.int(30), how } }),
    ...(by !== 'array' && random.chance(0.15) && { rest: { every: 1 + random.int(20), ms: 1 + random.int(4) } }),
  };
}

const given = (random: Random, crowd: boolean): { given?: Spec } =>
  random.chance(0.4) ? { given: drawValue(random, crowd) } : {};

/** A job that never ends by itself, and a timeout for it. */
function endless(random: Random, { steps, labelled }: Script): { script: Script; timeout: number } {
  const own = steps.filter((step) => step.do !== 'fail');
  return { timeout: 30 + random.int(50), script: { steps: [...own, { do: 'hang' }], ...(labelled && { labelled }) } };
}

function drawAsk(random: Random, crowd: boolean): Ask {
  const verb = random.weighed({ call: 6, hedged: 1, quorum: 1, all: 2, broadcast: 1 });
  const job = random.weighed({ list: 3, sharedList: 3, inlineList: 1 });
  if (verb === 'all' || verb === 'broadcast') {
    const { over, parts } = verb === 'all' ? drawOver(random) : ({ over: 'nodes', parts: 2 } as const);
    const script = drawScript(random, crowd, parts, 5);
    return {
      do: 'ask',
      verb,
      job,
      script,
      over,
      ...given(random, crowd),
      ...(random.chance(0.5) && { partial: true }),
    };
  }
  const script = drawScript(random, crowd, 0, 6);
  const late = verb === 'call' && job !== 'inlineList' && random.chance(0.04) && endless(random, script);
  return { do: 'ask', verb, job, script, place: drawPlace(random), ...given(random, crowd), ...late };
}

function drawRead(random: Random, crowd: boolean): Read {
  const verb = random.weighed({ stream: 6, unordered: 3, merge: 3, cover: 1 });
  const job = random.weighed({ rows: 6, ownRows: 1 });
  const reader = drawReader(random);
  const cut = { ...(random.chance(0.2) && { limit: random.int(60) }) };
  const base = { do: 'read', verb, job, reader, ...given(random, crowd), ...cut } as const;
  if (verb === 'stream') {
    const place = drawPlace(random);
    const script = drawScript(random, crowd, 0);
    const late = reader.leave === undefined && random.chance(0.04) && endless(random, script);
    return { ...base, script, place, ...late };
  }
  const { over, parts } = verb === 'cover' ? ({ over: 'shards', parts: 4 } as const) : drawOver(random);
  return {
    ...base,
    over,
    script: drawScript(random, crowd, parts, 7),
    ...(random.chance(0.3) && { partial: true }),
    ...(random.chance(0.1) && { skip: random.int(20) }),
  };
}

function drawMeasure(random: Random): Measure {
  const rows = Array.from({ length: random.int(60) }, () => (random.chance(0.1) ? null : random.int(1_000) - 500));
  const level = random.int(4);
  return { do: 'measure', rows, groups: 1 + random.int(8), over: drawOver(random).over, ...(level < 3 && { level }) };
}

function drawQuery(random: Random): Query {
  return {
    do: 'query',
    verb: random.weighed({ merge: 1, json: 1, token: 1, groups: 2, streamed: 2 }),
    rows: Array.from({ length: random.int(40) }, () => random.int(10_000)),
    over: drawOver(random).over,
    direction: random.pick(['asc', 'desc'] as const),
    ...(random.chance(0.6) && { nulls: random.pick(['first', 'last'] as const) }),
    ...(random.chance(0.7) && { limit: 4 + random.int(8) }),
    ...(random.chance(0.5) && { least: random.int(5) }),
  };
}

function drawMap(random: Random, crowd: boolean): MapOver {
  const failing = random.pick([0, 0.03, 0.3]);
  const stuck = (): Spec => [random.pick(immobileKinds), 0];
  const items = Array.from({ length: random.int(40) }, () => ({
    sale: random.int(10_000),
    ms: random.chance(0.2) ? random.int(6) : 0,
    ...(random.chance(0.2) && { value: drawValue(random, crowd) }),
    ...(random.chance(0.1) && { give: drawValue(random, crowd) }),
    ...(random.chance(failing) && random.pick([{ fail: drawError(random) }, { value: stuck() }, { give: stuck() }])),
  }));
  // Without an order, it depends on timing which results come before the end.
  const ordered = random.chance(0.7);
  const options = {
    ordered,
    partial: !ordered || random.chance(0.5),
    concurrency: 1 + random.int(crowd ? 2 : 6),
    ...(random.chance(0.6) && { batch: 1 + random.int(12) }),
    ...(random.chance(0.3) && { buffer: random.int(5) }),
    ...(random.chance(0.1) && { retry: { job_failed: 1 } }),
  };
  return {
    do: 'map',
    job: random.weighed({ mapped: 3, sharedMapped: 3, inlineMapped: 1 }),
    items,
    source: random.pick(['plain', 'reusing', 'slow', 'stream'] as const),
    options,
    ...(random.chance(0.1) && { breaks: true }),
    ...(ordered && random.chance(0.2) && { leave: 1 + random.int(20) }),
  };
}

function drawTalk(random: Random, crowd: boolean): Talk {
  const kind = random.pick(['ledger', 'fragile'] as const);
  // An actor that crashes more than three times within five seconds ends for good.
  let crashes = 0;
  const messages = Array.from({ length: 1 + random.int(12) }, (): Message => {
    const say = random.weighed({ add: 8, count: 3, last: 3, all: 2, fail: 1 });
    if (say === 'add') return { say, value: drawValue(random, crowd) };
    if (say === 'all') return { say, ...(random.chance(0.3) && { leave: 1 + random.int(4) }) };
    if (say !== 'fail') return { say };
    crashes += 1;
    return kind === 'fragile' && crashes > 2 ? { say: 'count' } : { say, error: drawError(random) };
  });
  return { do: 'talk', kind, messages, ...(random.chance(0.4) && { atOnce: true }) };
}

function drawKeep(random: Random, crowd: boolean): Keep {
  return { do: 'keep', value: drawValue(random, crowd), how: random.pick(['key', 'auto', 'put', 'inside'] as const) };
}

function drawShelve(random: Random, crowd: boolean): Shelve {
  const moves = Array.from({ length: 1 + random.int(15) }, () => ({
    move: random.weighed({ put: 5, get: 5, exists: 2, drop: 2 }),
    at: random.int(4),
    value: drawValue(random, crowd),
  }));
  return { do: 'shelve', in: random.pick(['memory', 'file', 'server'] as const), moves };
}

function drawFollow(random: Random, crowd: boolean): Follow {
  const values = Array.from({ length: random.int(12) }, () => drawValue(random, crowd));
  return { do: 'follow', values, followers: random.int(3), batch: 1 + random.int(4) };
}

const drawers = {
  ask: drawAsk,
  read: drawRead,
  measure: drawMeasure,
  query: drawQuery,
  map: drawMap,
  talk: drawTalk,
  keep: drawKeep,
  shelve: drawShelve,
  follow: drawFollow,
};

/** The weight of each action. */
const weights: Readonly<Record<keyof typeof drawers, number>> = {
  ask: 5,
  read: 9,
  measure: 1,
  query: 2,
  map: 2,
  talk: 2,
  keep: 1.5,
  shelve: 1,
  follow: 0.7,
};

/**
 * The most exclusive streams at a time. Each keeps its executor while it waits for its reader, and a node that has all 64 in use answers
 * `overloaded`, which plain JavaScript never does. The rest is for the other jobs.
 */
const maxExclusiveStreams = 48;

function exclusiveStreamsOf(action: Action): number {
  if (action.do !== 'read' || action.job !== 'ownRows') return 0;
  return action.over === undefined ? 1 : partsOf(action.over);
}

/** Draws a program. `only`: the allowed kinds of actions. Default: all. */
export function drawProgram(random: Random, only?: readonly Action['do'][]): Program {
  const some = Object.entries(weights).filter(([name]) => only?.includes(name as Action['do']) ?? true);
  const drawn = Object.fromEntries(some) as typeof weights;
  const crowd = random.chance(0.25);
  const actions = Array.from({ length: 1 + random.int(3) }, () => drawers[random.weighed(drawn)](random, crowd));
  if (!crowd) return { actions };
  const streams = actions.reduce((sum, action) => sum + exclusiveStreamsOf(action), 0);
  const times = Math.min(1 + random.int(random.chance(0.06) ? 25 : 5), Math.floor(maxExclusiveStreams / streams));
  return { actions: [{ do: 'together', times, actions }] };
}
