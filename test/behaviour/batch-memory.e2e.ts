import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it('A process waits for a lease of a memory catalog to end, but not for a stream that it has dropped', async () => {
  const program = `
    import { BatchClient, memoryCatalog } from '@muster/pipeline';
    const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
    await batches.put({ x: ['row'] });
    await batches.claim(['x'], 1, { task: 't', lease: 300 });
    const { value } = await batches.stream(['x'], { task: 't' })[Symbol.asyncIterator]().next();
    console.log(value.columns.x[0]);`;
  const options = { cwd: new URL('.', import.meta.url), timeout: 50_000 };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options);
  expect(stdout).toBe('row\n');
});
