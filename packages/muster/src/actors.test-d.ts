import { expectTypeOf } from 'vitest';
import type { ActorContext, Cluster, JobContext, MessageContext, RowStream } from './index.ts';
import { z } from 'zod';
import { actor } from './index.ts';

interface Doc {
  readonly id: string;
}

const index = actor({
  init: async (key, ctx) => ({ key, node: ctx.node, docs: new Map<string, Doc>() }),
  concurrent: ['search'],
  handlers: {
    async add(state, doc: Doc) {
      expectTypeOf(state.docs).toEqualTypeOf<Map<string, Doc>>();
      state.docs.set(doc.id, doc);
      return state.docs.size;
    },
    async *search({ docs }, { prefix }: { readonly prefix: string }, ctx: JobContext) {
      for (const { id } of docs.values()) if (id.startsWith(prefix) && !ctx.signal.aborted) yield { id };
    },
    async clear({ docs }) {
      docs.clear();
    },
  },
  terminate: ({ docs }, reason) => {
    expectTypeOf(reason).toEqualTypeOf<'crashed' | 'idle' | 'closing' | 'moved' | 'linked' | 'reloaded' | 'deleted'>();
    docs.clear();
  },
});

declare const cluster: Cluster;
const shard = cluster.actor<typeof index>('index', 'shard-7');
expectTypeOf(shard.call('add', { id: 'x' })).toEqualTypeOf<Promise<number>>();
expectTypeOf(shard.call('clear')).toEqualTypeOf<Promise<undefined>>();
expectTypeOf(shard.stream('search', { prefix: 'a' }, { limit: 3 })).toEqualTypeOf<RowStream<{ id: string }>>();
// @ts-expect-error -- it is streamed, not called
void shard.call('search', { prefix: 'a' });
// @ts-expect-error -- it is called, not streamed
void shard.stream('add', { id: 'x' });
// @ts-expect-error -- there is no such handler
void shard.call('remove', 'x');
// @ts-expect-error -- it takes a Doc
void shard.call('add', 'x');
// @ts-expect-error -- where it lives is not said with each message
void shard.call('add', { id: 'x' }, { node: 'a' });

const unknownKind = cluster.actor('index', 'shard-7');
expectTypeOf(unknownKind.call('add', 1)).toEqualTypeOf<Promise<unknown>>();

// What a handler takes is what its schema gives; what a caller passes is what the schema takes.
const counter = actor({
  init: () => ({ count: 0 }),
  args: { add: z.string().transform(Number) },
  handlers: {
    async add(state, by) {
      expectTypeOf(by).toEqualTypeOf<number>();
      return (state.count += by);
    },
    async reset(state, to: Date) {
      state.count = to.getTime();
    },
  },
});
const one = cluster.actor<typeof counter>('counter', 'one');
expectTypeOf(one.call('add', '2')).toEqualTypeOf<Promise<number>>();
void one.call('reset', new Date());
// @ts-expect-error -- its schema takes a string
void one.call('add', 2);
// @ts-expect-error -- its schema gives a number
actor({ init: () => 1, args: { add: z.number() }, handlers: { async add(_state, _by: string) {} } });
// @ts-expect-error -- there is no such handler that could have a schema
actor({ init: () => 1, args: { put: z.number() }, handlers: { async add() {} } });

// @ts-expect-error -- there is no such handler that could be concurrent
actor({ init: () => 1, handlers: { async one() {} }, concurrent: ['two'] });

const room = actor({
  durable: true,
  init: () => ({ lines: [] as string[] }),
  handlers: {
    async say({ lines }, text: string, ctx) {
      expectTypeOf(ctx.key).toEqualTypeOf<string>();
      // @ts-expect-error -- it has no events
      ctx.record(text);
      return lines.push(text);
    },
    // oxlint-disable-next-line unicorn/no-thenable -- `await` must not find it
    async then() {},
  },
});
type Jobs = { room: typeof room; index: typeof index; counter: typeof counter; add: () => Promise<number> };
declare const typed: Cluster<Jobs>;
const { actors } = typed;
expectTypeOf<keyof typeof actors>().toEqualTypeOf<'room' | 'index' | 'counter'>();
expectTypeOf<keyof ReturnType<typeof actors.room>>().toEqualTypeOf<'say'>();
expectTypeOf(actors.room('lobby').say('Hello', { timeout: 1 })).toEqualTypeOf<Promise<number>>();
expectTypeOf(actors.counter('one', { node: 'a' }).add('2')).toEqualTypeOf<Promise<number>>();
expectTypeOf(actors.index('one').clear()).toEqualTypeOf<Promise<undefined>>();
expectTypeOf(actors.index('one').search.stream({ prefix: 'a' })).toEqualTypeOf<RowStream<{ id: string }>>();
for await (const { message, missed } of await actors.room.subscribe<string>('lobby'))
  if (missed === undefined) expectTypeOf(message).toEqualTypeOf<string>();
// @ts-expect-error -- there is no such kind
void actors.hall('lobby');
// @ts-expect-error -- there is no such handler
void actors.room('lobby').shout('Hello');
// @ts-expect-error -- it takes a string
void actors.room('lobby').say(1);
// @ts-expect-error -- it needs its argument
void actors.room('lobby').say();
// @ts-expect-error -- it is streamed, not called
void actors.index('one').search({ prefix: 'a' });
expectTypeOf(typed).toExtend<Cluster>();
expectTypeOf(typed).toExtend<Cluster<Pick<Jobs, 'add'>>>();

declare const inJob: JobContext<Jobs>;
expectTypeOf(inJob.cluster.actors.room('lobby').say('Hello')).toEqualTypeOf<Promise<number>>();
// @ts-expect-error -- it takes a string
void inJob.cluster.actors.room('lobby').say(1);

// Unit tests may write contexts by hand, without what was added later.
declare const byHand: { actor: ActorContext; message: MessageContext };
void room.options.init('lobby', byHand.actor);
expectTypeOf(room.options.handlers.say({ lines: [] }, 'Hello', byHand.message)).toEqualTypeOf<Promise<number>>();
