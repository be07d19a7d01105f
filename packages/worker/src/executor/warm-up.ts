import { ValueCodec } from '@muster/rexi';
import type { LoadModule } from '../job/load.ts';
import { stopTracking } from './job-contexts.ts';
import { Inbox, maxFrameBytes } from '../wire/inbox.ts';
import { Outbox } from '../wire/outbox.ts';
import type { RuntimeOptions } from './runtime.ts';
import { Runtime } from './runtime.ts';
import { runOf } from '../contract/dispatch.ts';
import type { FromExecutor } from '../wire/messages.ts';
import { agentCodec, executorCodec } from '../wire/message-codec.ts';

const echo = async (args: unknown): Promise<unknown> => args;

/**
 * Runs a complete job without any output. Code is compiled when it first runs, which takes milliseconds, and the first
 * real job should not wait for that.
 */
export async function warmUp(
  around: Pick<RuntimeOptions, 'node' | 'dataDir' | 'clock' | 'tick' | 'quiet'>,
  loadModule: LoadModule,
): Promise<void> {
  const jobs = await loadModule({ rehearsed: echo });
  return new Promise((over) => {
    const sink = new Outbox({ cork: () => undefined, uncork: () => undefined, write: () => true }, queueMicrotask);
    const send = (message: FromExecutor): void => {
      executorCodec.write(sink, message);
      if (message.type !== 'reply' && message.type !== 'failed') return;
      stopTracking();
      over();
    };
    const runtime = new Runtime({
      ...around,
      jobs,
      lazyValues: undefined,
      send,
      congested: () => false,
    });
    const inbox = new Inbox(maxFrameBytes, (type, fields) => {
      const message = agentCodec.read(type, fields);
      if (message.type === 'run') runtime.handle(message);
    });
    const write = (bytes: Uint8Array): boolean => (inbox.push(Buffer.from(bytes)), true);
    const agent = new Outbox({ cork: () => undefined, uncork: () => undefined, write }, queueMicrotask);
    const args = new ValueCodec().pack({ text: 'as if', list: [1, 2.5, true] });
    const nothing = new Uint8Array(0);
    agentCodec.write(agent, runOf({ id: 0, job: 'rehearsed', ref: '', args, shard: nothing }, true));
  });
}
