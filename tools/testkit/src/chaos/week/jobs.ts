// The jobs of the week-long test. Nodes of an earlier build run that build's version of this file, so the names and results stay.
import { checkpoint } from '@muster/workflow/jobs';
import { queue } from '@muster/queue';
import { actor } from '@muster/actor';
import { type JobContext } from '@muster/worker/jobs';
import { appendFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';

export { catalog } from '@muster/pipeline';
export { runs } from '@muster/workflow/jobs';

export const mails: unknown = queue();

/** Like most jobs here, it takes a moment, so that steps of the week meet some that run. */
export async function double(n: number): Promise<number> {
  return pause(100, 2 * n);
}

export async function* count(from: number): AsyncGenerator<number> {
  for (let n = from; n < from + 3; n += 1) yield await pause(200, n);
}

export async function read(ref: { get(): Promise<number> }): Promise<number> {
  return ref.get();
}

/** An effect outside the cluster. Nothing prevents it from happening twice. */
export async function note({ file, n }: { readonly file: string; readonly n: number }): Promise<void> {
  await appendFile(file, `${n}\n`);
  await pause(200);
}

export const charge: unknown = checkpoint(note);

const list = {
  init: (): number[] => [],
  snapshot: (all: number[]) => all,
  restore: (_key: string, all: number[]) => all,
};

export const cart: unknown = actor({
  ...list,
  isolation: 'shared',
  concurrent: ['watch'],
  handlers: {
    async add(all, n: number, { node }: JobContext) {
      all.push(n);
      return node;
    },
    read: async (all) => all,
    async *watch(all) {
      for (let row = 0; row < 5; row += 1) yield await pause(500, all.length);
    },
  },
});

export const account: unknown = actor({
  ...list,
  durable: true,
  isolation: 'shared',
  apply: (all: number[], n: number) => void all.push(n),
  handlers: {
    async add(_all, n: number, ctx) {
      ctx.record(n);
      return ctx.node;
    },
    read: async (all) => all,
  },
});
