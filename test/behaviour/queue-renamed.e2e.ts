import { operate } from '@muster/coordinator';
import { dashboard } from '@muster/dashboard';
import type { QueueOptions } from '@muster/queue';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { moduleWith } from '../harness/queues.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

async function deploy(queues: Record<string, QueueOptions>) {
  const args = ['--peers', 'none', '--log-level', 'info'];
  const node = await lab.node('a', { jobs: moduleWith(lab, queues), dataDir: join(lab.dir, 'data'), args });
  const cluster = await lab.cluster([node.address]);
  return {
    cluster,
    address: node.address,
    logged: (text: RegExp) => until(`the log has ${text}`, () => text.test(node.errors), 60_000),
    command: () => codeAndText('queue', '--nodes', node.address, '--secret', lab.secretFile),
    async [Symbol.asyncDispose]() {
      await cluster.close();
      node.signal('SIGTERM');
      await node.ended;
    },
  };
}

it(
  'A renamed queue is named in the log, the command and the dashboard until another has taken over its jobs',
  { tags: 'long' },
  async () => {
    const options = { at: new Date('2100-01-01'), key: 'ada', priority: 7 };
    let [late, failed] = ['', ''];
    {
      await using first = await deploy({ post: {} });
      const post = first.cluster.queue('post');
      await Promise.all(Array.from({ length: 600 }, (_, n) => post.add('echo', n, options)));
      await post.schedule('ada', { job: 'echo', cron: '0 3 29 2 *' });
      late = (await post.add('echo', 'late', options)).id;
      failed = (await post.add('note', {}, { attempts: 1 })).id;
      await expect(post.result(failed)).rejects.toMatchObject({ code: 'failed' });
    }
    {
      await using second = await deploy({ mails: {} });
      await second.logged(/renamedFrom: \['post'/);
      expect(await second.command()).toMatch(/^0 .*renamedFrom: \['post'\]/s);
      await using observer = operate({ nodes: [second.address], secret: lab.secret });
      const shown = await dashboard({ observer, may: () => 'observer' }).fetch(
        new Request('http://here.test/api/queues'),
      );
      expect(await shown.text()).toContain("renamedFrom: ['post']");
    }
    {
      await using third = await deploy({ mails: { renamedFrom: ['post'] } });
      const mails = third.cluster.queue('mails');
      const { id } = await third.cluster.queue('post').add('echo', 'from an old service');
      await third.logged(/has handed over all its jobs/);
      expect(await mails.result(id)).toBe('from an old service');
      expect(await mails.get(late)).toMatchObject({
        args: 'late',
        runAt: options.at.getTime(),
        key: 'ada',
        priority: 7,
      });
      expect(await mails.get(failed)).toMatchObject({ state: 'failed' });
      expect(await mails.stats()).toMatchObject({ delayed: 601, schedules: [{ name: 'ada' }] });
    }
    await using last = await deploy({});
    await last.logged(/renamedFrom: \['mails'/);
    expect(await last.command()).not.toContain('post');
  },
);
