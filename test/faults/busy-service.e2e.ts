import { expect, it } from 'vitest';
import { Project } from '../harness/project.ts';

it('A step of a workflow that logs while its service is blocked completes in its first attempt', async () => {
  const project = new Project(`
    import { checkpoint } from '@muster/workflow/jobs';
    export { runs } from '@muster/workflow/jobs';
    export const talk = checkpoint(async (_, ctx) => {
      appendFileSync('attempts', 'x');
      await whenThere('blocked');
      for (let line = 0; line < 30; line += 1) {
        ctx.log('line ' + line);
        await sleep(50);
      }
      writeFileSync('said', '');
    });`);
  const { output, errors } = await project.run(
    `const { Engine } = await import('@muster/workflow');
    const { done } = new Engine(cluster, { run: 'talks' }).register('talk').execute();
    await whenThere('attempts');
    writeFileSync('blocked', '');
    blockUntil('said');
    console.log((await done).status);
    await cluster.close();`,
  );
  expect([output.trim(), await project.read('attempts')], errors).toEqual(['completed', 'x']);
});
