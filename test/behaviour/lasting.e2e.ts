// What a service with `Cluster.start` keeps over a restart.
import { lacksPostgres, newDatabase, sql } from '@muster/rigs/postgres';
import { existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { Project } from '../harness/project.ts';
import { root } from '../harness/root.ts';

const slow = { timeout: 120_000 };
const linesOf = (text: string): string[] => text.split('\n').filter(Boolean);

const withQueue = "import { queue } from 'muster/queue'; export const mails = queue();";

describe('A page token', slow, () => {
  const posts = `
    import { job } from 'muster/jobs';
    export const posts = job({
      resumable: true,
      async *run(_, { startAfter }) { for (let id = (startAfter?.id ?? 0) + 1; id < 10; id += 1) yield { id }; },
    });`;

  /** Reads a page in a new service. `said`: its ids, or the error. */
  async function page(project: Project, options: object, startAfter?: string) {
    const { output, errors } = await project.run(
      `try {
        const rows = cluster.jobs.posts.merge(undefined, { by: 'id', unique: true, limit: 3, startAfter: ${JSON.stringify(startAfter)} });
        console.log((await rows.toArray()).map(({ id }) => id).join());
        console.log(rows.pageToken());
      } catch (error) {
        console.log(error.message);
      }
      await cluster.close();`,
      { options },
    );
    const [said, token] = linesOf(output);
    return { said, token, errors };
  }

  it('outlasts a restart with dataDir, whose key only its owner can read, and is the same in copies that begin together', async () => {
    const project = new Project(posts);
    const options = { dataDir: 'volume' };
    const [first, other] = await Promise.all([page(project, options), page(project, options)]);
    expect(other).toEqual(first);
    expect(await page(project, options, first.token)).toMatchObject({ said: '4,5,6', errors: '' });
    expect(readdirSync(project.path('volume'), { recursive: true, encoding: 'utf8' }).toSorted()).toEqual(
      ['', '/.gitignore', '/key'].map((file) => `page-tokens${file}`),
    );
    expect(statSync(project.path('volume/page-tokens/key')).mode & 0o077).toBe(0);
    expect((await page(project, { dataDir: 'other' }, first.token)).said).toMatch(
      /Start again without it\. \(job posts\)$/,
    );
  });

  it('makes no default folder, and its error then names both options, but uses one that is there', async () => {
    const project = new Project(posts);
    const { token } = await page(project, {});
    expect((await page(project, {}, token)).said).toMatch(/is no page token.*dataDir or database/);
    expect(existsSync(project.path('.muster'))).toBe(false);
    mkdirSync(project.path('.muster/state'), { recursive: true });
    expect((await page(project, {}, (await page(project, {})).token)).said).toBe('4,5,6');
  });

  it.each([
    ['a folder that cannot be written', { dataDir: 'package.json/state' }, 'ENOTDIR'],
    ['a database that is away', { database: 'postgres://127.0.0.1:1' }, 'ECONNREFUSED'],
  ])('is made in spite of %s, with one warning', async (_, options, cause) => {
    const { said, token, errors } = await page(new Project(posts), options);
    expect([said, typeof token]).toEqual(['1,2,3', 'string']);
    expect(linesOf(errors)).toEqual([expect.stringMatching(`page tokens work only in this process.*${cause}`)]);
  });

  it('is not called changed while the database with its key is away', async () => {
    const project = new Project(posts);
    const { token } = await page(project, {});
    expect((await page(project, { database: 'postgres://127.0.0.1:1' }, token)).said).toMatch(/database\. Try again/);
  });

  it.skipIf(lacksPostgres())('outlasts the move of its folder to a database', { tags: 'long' }, async () => {
    const project = new Project(posts + withQueue);
    const database = await newDatabase(await lazyServer());
    const { token } = await page(project, { dataDir: 'volume' });
    const command = join(root, 'lib/cli/bin/muster.js');
    await project.node([command, 'actors', 'move', 'volume', database]).gone('the move', 60_000);
    expect((await page(project, { database }, token)).said).toBe('4,5,6');
  });

  it.skipIf(lacksPostgres())(
    'works in all copies with a database, also if their user may create nothing',
    { tags: 'long' },
    async () => {
      const project = new Project(posts);
      const url = await newDatabase(await lazyServer());
      await page(project, { database: url });
      const role = `pager_${process.pid}`;
      await sql(
        { url },
        `delete from muster.records; create role ${role} login password 'secret'; grant usage on schema muster to ${role};
      grant select, insert, update, delete on muster.records to ${role}`,
      );
      const options = { database: url.replace('postgres@', `${role}:secret@`) };
      const [first, other] = await Promise.all([page(project, options), page(project, options)]);
      expect(other).toEqual(first);
      expect(await page(project, options, first.token)).toMatchObject({ said: '4,5,6', errors: '' });
      expect(existsSync(project.path('.muster'))).toBe(false);
    },
  );
});

describe('A reference that a restart would end', slow, () => {
  it('fails the message or step that stores it, and causes a warning in the snapshot of a plain actor', async () => {
    const project = new Project(`
      import { actor } from 'muster/jobs';
      import { checkpoint } from '@muster/workflow/jobs';
      export { runs } from '@muster/workflow/jobs';
      const init = () => ({ refs: [] });
      const keep = (state, ref) => void state.refs.push(ref);
      export const stored = actor({ durable: true, init, handlers: { keep } });
      export const lasting = actor({ durable: true, init, handlers: { keep } });
      export const events = actor({ durable: true, init, apply: keep, handlers: { keep: (_, ref, ctx) => ctx.record(ref) } });
      export const reminded = actor({ durable: true, init, onReminder() {}, handlers: { keep: (_, ref, ctx) => ctx.remind('later', 600_000, { ref }) } });
      export const sender = actor({ durable: true, sends: true, init, handlers: { keep: (_, ref, ctx) => ctx.send({ kind: 'sender', key: 'b' }, 'drop', { ref }), drop() {} } });
      export const plain = actor({ init, snapshot: (state) => state, restore: (_, state) => state, handlers: { keep } });
      export const forgetful = actor({ init, handlers: { keep } });
      export const extract = checkpoint(async (_, { document, store }) => {
        document.insert(document.root, { name: 'text', fields: { ref: await store.put('text') } });
      });`);
    const { output, errors } = await project.run(`
      const { Engine } = await import('@muster/workflow');
      const { openStore } = await import('@muster/store');
      const store = await openStore({ name: 'files', connector: { kind: 'file', name: 'files', directory: 'objects' } });
      await cluster.actor('lasting', 'a').call('keep', await store.put('text'));
      const pathIn = ({ message }) => /(\\S+) cannot be saved: it is a reference.*openStore/.exec(message)?.[1] ?? message;
      for (const kind of ['stored', 'events', 'reminded', 'sender', 'plain', 'forgetful'])
        console.log(await cluster.actor(kind, 'a').call('keep', await cluster.put('text')).then(() => 'kept', pathIn));
      console.log(await new Engine(cluster, { run: 'a' }).register('extract').execute().done.then(JSON.stringify, String));
      await cluster.close();
      await store.close();`);
    const warnings = linesOf(errors).map(
      (line) => /^muster: (.*) stores a reference .*openStore/.exec(line)?.[1] ?? line,
    );
    expect(warnings).toEqual(['The actor "plain"']);
    expect(linesOf(output)).toEqual([
      ...['state.refs.0', 'event.0', 'message.ref', 'message.ref', 'kept', 'kept'],
      expect.stringContaining('cannot be saved: it is a reference'),
    ]);
  });
});
