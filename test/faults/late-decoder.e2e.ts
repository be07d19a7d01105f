import { fileURLToPath } from 'node:url';
import { afterAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

it('No job is blamed for the decoder that its executor loads slowly after many bytes', async () => {
  const asModule = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;
  const slow = asModule(`export async function resolve(name, context, next) {
    if (name === 'msgpackr') await new Promise((go) => setTimeout(go, 150));
    return next(name, context);
  }`);
  const preload = asModule(`import { register } from 'node:module'; register(${JSON.stringify(slow)});`);
  const jobs = fileURLToPath(new URL('../fixtures/jobs/loading.mjs', import.meta.url));
  const args = ['--executors', '1', `--node-options=--no-deprecation --import ${preload}`];
  const node = await lab.node('a', { jobs, args });
  const cluster = await lab.cluster([node.address]);
  for (let call = 0; call < 12; call++) await cluster.call('pid', 'x'.repeat(500_000));
  // On a slow machine the executor may be replaced for being late, which blames nobody.
  expect(node.errors).not.toMatch(/replaced: .*job (?:has )?left/);
});
