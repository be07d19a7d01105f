import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { expect, it } from 'vitest';
import { changeFirstStep, ingest } from '../harness/ingest.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { Project } from '../harness/project.ts';

const patience = { timeout: 120_000 };

it.skipIf(lacksPostgres())(
  'A service hears of the workflow that a killed copy has left, while a queued one continues',
  async () => {
    const project = new Project(ingest);
    const options = { database: await newDatabase(await lazyServer()), spares: 0 };
    const killed = project.start(
      `const job = await cluster.queue('documents').add('ingest', { id: 'queued' });
      writeFileSync('job', job.id);
      await cluster.call('ingest', { id: 'direct' });`,
      { options },
    );
    await Promise.all([project.read('queued-began'), project.read('direct-began')]);
    await changeFirstStep(project);
    const next = project.start(
      `const { listRuns } = await import('@muster/workflow');
      await listRuns(cluster);
      writeFileSync('up', 'yes'); await whenThere('killed');
      void cluster.call('ingest', { id: 'later' });
      while (!(await listRuns(cluster)).some(({ name }) => name === 'later')) await sleep(100);
      writeFileSync('listed', 'yes'); await whenThere('go');
      console.log(await cluster.queue('documents').result('${await project.read('job')}'));
      await whenThere('end'); await cluster.close();`,
      { options },
    );
    await project.read('up');
    killed.signal('SIGKILL');
    // The list was with that copy, whose end nobody has noticed yet.
    project.write('killed');
    await project.read('listed');
    await expect.poll(() => next.errors, patience).toMatch(/workflows were interrupted.*direct/);
    project.write('go');
    await expect.poll(() => next.output, patience).toBe('completed\n');
    expect(await project.read('queued')).toBe('extract embed');
    expect(next.errors.match(/interrupted.*/g)).toEqual([expect.not.stringMatching(/runs\W+queued|, queued/)]);
  },
);

it.skipIf(lacksPostgres())('The list has the end of a workflow, although its copy is lost at that moment', async () => {
  const project = new Project(ingest);
  const options = { database: await newDatabase(await lazyServer()), spares: 0 };
  const list = `await (await import('@muster/workflow')).listRuns(cluster)`;
  const lost = project.start(`${list}; writeFileSync('up', 'yes'); await whenThere('never');`, { options });
  await project.read('up');
  const ended = project.run(
    `await cluster.call('ingest', { id: 'doc' }); console.log((${list})[0].status); await cluster.close();`,
    { options },
  );
  await project.read('doc-began');
  lost.signal('SIGSTOP');
  project.write('go');
  expect(await ended).toMatchObject({ output: 'completed\n' });
});
