// Programs as a user wrote them against this release. Each asks a cluster whose nodes are `a` and `b`, and gives what answers.json has for it.
const sum = (found) => found.reduce((total, { n }) => total + n, 0);
/** Without what differs each time: node and reference. */
const brief = ({ name, code, retryable, message }) => ({ name, code, retryable, message: message.split(' (')[0] });
const time = { timeout: 20_000 };

export const call = (cluster) => cluster.call('add', { a: 1, b: 2 }, time);
export const typed = (cluster) => cluster.jobs.add({ a: 1, b: 2 }, time);

export async function values(cluster) {
  const back = await cluster.call(
    'echo',
    {
      date: new Date(0),
      map: new Map([[1, { a: [null, undefined] }]]),
      big: 2n ** 70n,
      bytes: Buffer.from('bytes'),
      set: new Set(['é']),
    },
    time,
  );
  return {
    date: back.date.toISOString(),
    map: [...back.map],
    big: String(back.big),
    bytes: Buffer.from(back.bytes).toString(),
    set: [...back.set],
  };
}

export async function stream(cluster) {
  const heard = { logs: 0, progress: 0 };
  const found = await cluster
    .stream('rows', { count: 100 }, { ...time, onLog: () => (heard.logs = 1), onProgress: () => (heard.progress = 1) })
    .toArray();
  return { rows: found.length, sum: sum(found), bytes: found.reduce((total, { text }) => total + text.length, 0) };
}

export async function scatter(cluster) {
  const found = await cluster.scatter('rows', { count: 50 }, time).toArray();
  return { rows: found.length, sum: sum(found), shards: [...new Set(found.map(({ shard }) => shard))].sort() };
}

export async function merge(cluster) {
  const first = cluster.merge('rows', { count: 30 }, { ...time, by: 'n', limit: 25 });
  const found = await first.toArray();
  const rest = await cluster.merge('rows', { count: 30 }, { ...time, by: 'n', startAfter: first.bookmark }).toArray();
  return [...found, ...rest].map(({ n }) => n).join(' ');
}

export async function leave(cluster) {
  for await (const { n } of cluster.stream('rows', { count: 1_000_000 }, time)) if (n === 40) return n;
  return 'ended';
}

export const everywhere = async (cluster) =>
  (await cluster.all('where', undefined, { ...time, over: 'nodes' })).map(({ value }) => value).sort();

export async function object(cluster) {
  const ref = await cluster.call('keep', { text: 'y'.repeat(200_000) }, time);
  const { text } = await ref.get(time);
  await ref.drop();
  return text.length;
}

export const actors = async (cluster) => {
  const one = cluster.actor('counter', `of-${Math.random()}`);
  for (const by of [1, 20, 300]) await one.call('add', by, time);
  return one.call('read', undefined, time);
};

export async function queued(cluster) {
  const work = cluster.queue('work');
  return work.result((await work.add('add', { a: 1, b: 2 })).id, { timeout: 120_000 });
}

/** The error that a program asks for, not that of a node that is being replaced. */
const asked = (tell) => (error) => {
  if (error.retryable) throw error;
  return tell(error);
};

export const failure = (cluster) => cluster.call('fail', { name: 'Ada' }, time).catch(asked(brief));
export const unknown = (cluster) => cluster.call('nobody', undefined, time).catch(asked(({ code }) => code));
export const late = (cluster) => cluster.call('rest', 60_000, { timeout: 200 }).catch(({ code }) => code);
