// The invariants of the bank workload: accounts answer, money is conserved, and acknowledged transfers stay.
import type { Booking, Transfer } from '../scenario/bank.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** The bookings of all statements, by transfer. Undefined: a statement is missing, so nothing can be said. */
function booksOf(historyIndex: HistoryIndex): Map<string, (Booking & { readonly account: unknown })[]> | undefined {
  if (accountsAnswer(historyIndex).length > 0) return undefined;
  const books: ReturnType<typeof booksOf> = new Map();
  for (const { account, bookings } of historyIndex.named('statement'))
    for (const one of bookings as Booking[]) books.set(one.id, [...(books.get(one.id) ?? []), { ...one, account }]);
  return books;
}

/** After the faults, every account of a bank answers again. */
export function accountsAnswer(historyIndex: HistoryIndex): Finding[] {
  const unanswered = new Map(historyIndex.named('audit').map((event) => [event['account'], event]));
  // With a planted bug, the answer can be anything.
  for (const { account, bookings } of historyIndex.named('statement'))
    if (Array.isArray(bookings)) unanswered.delete(account);
  return [...unanswered].map(([account, event]) => ({
    at: msOf(event),
    what: `Account ${String(account)} gives no statement: ${String(event['error'] ?? 'no answer')}`,
  }));
}

/**
 * Invariant: each transfer has one debit, and at most one credit of the same amount. Without the credit, its money is still under
 * way.
 */
export function moneyIsConserved(historyIndex: HistoryIndex): Finding[] {
  return [...(booksOf(historyIndex) ?? [])].flatMap(([id, bookings]) => {
    const [debit = 0, credit = -debit, more] = bookings.map(({ amount }) => amount).sort((a, b) => a - b);
    if (debit < 0 && debit + credit === 0 && more === undefined) return [];
    const seen = bookings.map(({ account, amount }) => `${amount} on ${String(account)}`).join(', ');
    return [{ at: historyIndex.end, what: `Transfer ${id} has created or destroyed money: it has booked ${seen}.` }];
  });
}

/** An acknowledged transfer is in the statements of both accounts. */
export function acknowledgedTransfersStay(historyIndex: HistoryIndex): Finding[] {
  const books = booksOf(historyIndex);
  if (books === undefined || historyIndex.named('statement').length === 0) return [];
  return historyIndex.named('transferred').flatMap((event) => {
    const { id, from, to } = event as unknown as Transfer;
    const lacking = [from, to].filter((account) => books.get(id)?.some((one) => one.account === account) !== true);
    if (lacking.length === 0) return [];
    return [{ at: msOf(event), what: `Transfer ${id} was acknowledged, but is missing on ${lacking.join(' and ')}.` }];
  });
}
