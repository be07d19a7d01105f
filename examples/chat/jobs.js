import { actor } from 'muster/jobs';

/** A chat room with its last 100 lines. Each line is saved before anybody sees it. */
export const room = actor({
  durable: true,
  init: () => ({ lines: [] }),
  onSubscribe: ({ lines }) => lines,
  handlers: {
    async say({ lines }, text, ctx) {
      if (lines.push(text) > 100) lines.shift();
      ctx.publish(text);
    },
  },
});
