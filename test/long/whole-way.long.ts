// The shop of the examples goes through "From one machine to many" under load, with the commands of that page.
import { orUndefined } from '@muster/base';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { Child, Machines, processesWith } from '@muster/testkit/chaos';
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { installMuster } from '../harness/installed.ts';
import { Lab } from '../harness/lab.ts';
import { lacksMachines } from '../harness/machines.ts';
import { blocksOf, readPage, root } from '../harness/pages.ts';
import { until } from '../harness/wait.ts';

const page = 'docs/guides/from-one-machine-to-many.md';
const [start = '', move = '', prepare = '', startNode = '', startConnected = ''] = blocksOf(page).map(({ code }) =>
  code.join('\n'),
);
const newField = /^ +(state\.points = .*)$/m.exec(readPage(page))?.[1];
const patienceMs = 120_000;
const customers = ['ada', 'ben', 'cleo', 'dan', 'eve', 'finn'];

interface Account {
  readonly ordered: readonly string[];
  readonly sent: readonly string[];
  readonly points?: number;
}

/** Machines for the database, the service and three nodes. Unix sockets lead into them. */
class Site {
  readonly lab = new Lab();
  readonly machines = Machines.open(['db', 'web', 'a', 'b', 'c']);
  /** By their sockets: the copies that get requests. */
  readonly copies = new Map<string, Child>();
  readonly children: Child[] = [];
  env: NodeJS.ProcessEnv = {};

  constructor() {
    installMuster(this.lab.dir);
  }

  release(name: string, edit = (jobs: string) => jobs): string {
    const folder = join(this.lab.dir, name);
    cpSync(join(root, 'examples/shop'), folder, { recursive: true });
    symlinkSync(join(this.lab.dir, 'node_modules'), join(folder, 'node_modules'));
    writeFileSync(join(folder, 'jobs.js'), edit(readFileSync(join(folder, 'jobs.js'), 'utf8')));
    return folder;
  }

  /** A program at the end of the script takes the place of the shell, so that it gets the signals. */
  shell(machine: string, cwd: string, script: string, more: NodeJS.ProcessEnv = {}): Child {
    mkdirSync(this.#temporary(machine), { recursive: true });
    const env = { ...this.lab.env, TMPDIR: this.#temporary(machine), npm_config_offline: 'true', ...this.env, ...more };
    const [command, words] = this.machines.within(machine)('sh', ['-ec', script.replace(/^node/m, 'exec node')]);
    const child = new Child(spawn(command, words, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] }));
    this.children.push(child);
    return child;
  }

  async run(cwd: string, script: string): Promise<void> {
    const child = this.shell('web', cwd, script);
    assert.equal((await child.gone(script, patienceMs)).code, 0, child.errors);
  }

  async startDatabase(): Promise<void> {
    const database = await startPostgres();
    const socket = join(this.lab.dir, 'database');
    const inside = `net.createServer((s) => stream.pipeline(s.setNoDelay(), net.connect('${socket}'), s, () => {})).listen(5432, () => console.log('up'))`;
    const outside = createServer((client) => {
      const server = connect({ port: database.port, host: '127.0.0.1', noDelay: true });
      client.on('error', () => server.destroy()).pipe(server.on('error', () => client.destroy()));
      server.pipe(client);
    }).listen(socket);
    onTestFinished(() => database.stop().finally(() => outside.close()));
    const relay = this.shell('db', this.lab.dir, `node -e "${inside}"`);
    await until('the database can be reached', () => relay.output !== '', patienceMs);
    this.env = { DATABASE_URL: database.url.replace(/127\.0\.0\.1:\d+/, 'db.internal:5432') };
  }

  async startCopy(cwd: string, script = start): Promise<void> {
    const socket = join(this.lab.dir, `copy-${this.children.length}`);
    const copy = this.shell('web', cwd, script, { PORT: socket });
    await until('the copy listens', () => existsSync(socket) || copy.ending, patienceMs);
    assert.equal(copy.ending, undefined, copy.errors);
    this.copies.set(socket, copy);
  }

  async stopCopy(socket: string): Promise<void> {
    const copy = this.copies.get(socket) as Child;
    this.copies.delete(socket);
    copy.signal('SIGTERM');
    assert.equal((await copy.gone('the copy', patienceMs)).code, 0, copy.errors);
  }

  async stopCopies(): Promise<void> {
    await Promise.all([...this.copies.keys()].map((socket) => this.stopCopy(socket)));
  }

  async replaceCopies(cwd: string): Promise<void> {
    for (const socket of Array.from(this.copies.keys())) await this.stopCopy(socket).then(() => this.startCopy(cwd));
  }

  /** Nobody hears of it. */
  lose(machine: string): void {
    this.machines.cut(machine, 'both');
    this.#kill(machine);
  }

  async close(): Promise<void> {
    for (const machine of ['web', 'a', 'b', 'c', 'db'])
      await until(`nothing runs on ${machine}`, () => this.#kill(machine) === 0);
    await this.machines.close();
    await this.lab.close();
  }

  #kill(machine: string): number {
    const found = processesWith(`TMPDIR=${this.#temporary(machine)}`);
    for (const { pid } of found) orUndefined(() => process.kill(pid, 'SIGKILL'));
    return found.length;
  }

  #temporary(machine: string): string {
    return join(this.lab.dir, `tmp-${machine}`);
  }
}

/** Customers who order and look around. They repeat a request until it gets an answer. */
class Load {
  readonly acknowledged: { readonly customer: string; readonly id: string }[] = [];
  /** Answers with a status of 500 or more. */
  readonly failures: string[] = [];
  readonly done: Promise<void>;
  readonly #copies: ReadonlyMap<string, Child>;
  #requests = 0;
  #isOver = false;

  constructor(copies: ReadonlyMap<string, Child>) {
    this.#copies = copies;
    this.done = Promise.all([this.#order(), this.#look()]).then(() => undefined);
    this.done.catch(() => undefined);
  }

  stop(): Promise<void> {
    this.#isOver = true;
    return this.done;
  }

  async ask(path: string, method = 'GET'): Promise<{ status: number; body: string }> {
    const answered = async () => {
      const answer = await this.#send(path, method).catch(() => undefined);
      if (answer !== undefined && answer.status >= 500) this.failures.push(`${path}: ${answer.body}`);
      else return answer;
      return pause(200, undefined);
    };
    return until(`${path} is answered`, answered, patienceMs);
  }

  async accounts(): Promise<Account[]> {
    return Promise.all(
      customers.map(async (name) => JSON.parse((await this.ask(`/accounts/${name}`)).body) as Account),
    );
  }

  #send(path: string, method: string): Promise<{ status: number; body: string }> {
    const sockets = [...this.#copies.keys()];
    const socketPath = sockets[(this.#requests += 1) % sockets.length];
    return new Promise((resolve, reject) => {
      if (socketPath === undefined) throw new Error('No copy runs.');
      request({ socketPath, path, method, agent: false }, (response) => {
        text(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject);
      })
        .on('error', reject)
        .end();
    });
  }

  async #order(): Promise<void> {
    for (let count = 0; !this.#isOver; count += 1) {
      const order = { customer: customers[count % customers.length] ?? '', id: String(count) };
      assert.equal((await this.ask(`/accounts/${order.customer}/orders/${order.id}`, 'PUT')).status, 202);
      this.acknowledged.push(order);
      await pause(400);
    }
  }

  async #look(): Promise<void> {
    const sales = [
      { item: 'lamp', amount: 1 },
      { item: 'milk', amount: 9 },
      { item: 'tea', amount: 20 },
    ];
    while (!this.#isOver) {
      assert.equal((await this.ask('/prices/tea')).body, '3');
      assert.equal((await this.ask('/prices/gold')).status, 404);
      assert.equal((await this.ask('/cheapest')).body, '"milk"');
      assert.deepEqual(JSON.parse((await this.ask('/sales')).body), sales);
      await pause(400);
    }
  }
}

/** Waits for more orders, and sends the first one again. Then each must have been taken once, and sent once. */
async function expectAllOnce(load: Load): Promise<void> {
  const enough = load.acknowledged.length + customers.length;
  await Promise.race([until('more orders are taken', () => load.acknowledged.length >= enough, patienceMs), load.done]);
  await load.ask('/accounts/ada/orders/0', 'PUT');
  const orders = [...load.acknowledged];
  const timesIn = (accounts: Account[], list: 'ordered' | 'sent'): number[] =>
    orders.map(
      ({ customer, id }) => accounts[customers.indexOf(customer)]?.[list].filter((one) => one === id).length ?? 0,
    );
  expect(timesIn(await load.accounts(), 'ordered')).toEqual(orders.map(() => 1));
  const isSent = async () => !timesIn(await load.accounts(), 'sent').includes(0) || pause(500, false);
  await until('all orders are sent', isSent, patienceMs);
  expect(timesIn(await load.accounts(), 'sent')).toEqual(orders.map(() => 1));
}

describe.skipIf(lacksMachines || lacksPostgres())('The shop', () => {
  it('keeps each order once on its way from one process to three nodes', { timeout: 900_000 }, async ({ annotate }) => {
    const site = new Site();
    const first = site.release('v1');
    const second = site.release('v2', (jobs) => jobs.replace('state.ordered.push(id);', `$& ${newField}`));
    const load = new Load(site.copies);
    onTestFinished(async ({ task }) => {
      void load.stop().catch(() => undefined);
      if (task.result?.state === 'fail') for (const { errors } of site.children) console.error(errors);
      await site.close();
    });
    const began = performance.now();
    const expectStage = async (stage: string): Promise<void> => {
      await expectAllOnce(load);
      const seconds = Math.round((performance.now() - began) / 1_000);
      await annotate(`${stage}: ${load.acknowledged.length} orders, ${load.failures.length} errors, ${seconds} s`);
    };
    const points = async () => (await load.accounts()).map((account) => account.points ?? 0);

    await site.startCopy(first);
    await expectStage('one process');

    await site.startDatabase();
    await site.stopCopies();
    await site.run(first, move);
    await Promise.all([site.startCopy(first), site.startCopy(first)]);
    await expectStage('two copies');

    await site.replaceCopies(second);
    await expectStage('a release');
    const earned = await points();
    expect(Math.min(...earned)).toBeGreaterThan(0);
    await site.replaceCopies(first);
    await expectStage('its rollback');
    expect((await points()).filter((count, at) => count < (earned[at] ?? 0))).toEqual([]);

    await site.run(first, prepare);
    await site.stopCopies();
    site.env = {};
    const nodes = ['a', 'b', 'c'].map((NODE) => site.shell(NODE, first, startNode, { NODE }));
    await until('the nodes are ready', () => nodes.every(({ output }) => output.includes('is ready')), patienceMs);
    await Promise.all([site.startCopy(first, startConnected), site.startCopy(first, startConnected)]);
    await expectStage('three nodes');
    expect(nodes.map(({ errors }) => errors).join()).not.toMatch(/does not use|a copy of a service/);
    expect(load.failures).toEqual([]);

    site.lose('a');
    await expectStage('the loss of a node');
    await load.stop();
  });
});
