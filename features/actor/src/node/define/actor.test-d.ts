import { expectTypeOf, it } from 'vitest';
import { actor } from './actor.ts';

interface Deposited {
  readonly amount: number;
}

it('Handlers of a durable actor record what its apply takes', () => {
  const account = actor({
    durable: true,
    init: () => ({ balance: 0 }),
    apply: (state, { amount }: Deposited) => void (state.balance += amount),
    handlers: {
      async deposit(state, amount: number, ctx) {
        ctx.record({ amount });
        // @ts-expect-error -- no such event
        ctx.record({ amout: 1 });
        return state.balance;
      },
    },
  });
  expectTypeOf(account.options.init('k', {} as never)).toExtend<{ balance: number } | Promise<{ balance: number }>>();
});
