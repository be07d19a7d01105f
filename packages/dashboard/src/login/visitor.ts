import type { IncomingMessage } from 'node:http';
import type { Visitor } from '../http/exchange.ts';
import type { DashboardOptions } from '../options.ts';

/** Asks `may` who has sent a request. Undefined: it named no role, or failed. Never rejects. */
export async function visitorOf(
  may: DashboardOptions['may'],
  request: IncomingMessage | Request,
): Promise<Visitor | undefined> {
  if (may === undefined) return { role: 'observer' };
  try {
    const answer: unknown = await may(request);
    const { role, name } = (typeof answer === 'object' ? (answer ?? {}) : { role: answer }) as Record<string, unknown>;
    if (role !== 'observer' && role !== 'operator') return undefined;
    return typeof name === 'string' ? { role, name } : { role };
  } catch {
    return undefined;
  }
}
