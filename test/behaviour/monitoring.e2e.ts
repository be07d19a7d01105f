import { Child } from '@muster/testkit/chaos';
import { spawn, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BatchClient } from '@muster/pipeline';
import { catalogue, metricProducer, MetricsSnapshot, Registry } from '@muster/metrics';
import { objectServer } from '@muster/store/server';
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { afterAll, describe, expect, it } from 'vitest';
import { freePort, lacks } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { pages, readPage } from '../harness/pages.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const closing: (() => Promise<unknown>)[] = [];
afterAll(async () => {
  for (const close of closing) await close();
  await lab.close();
});

const promtool = (args: readonly string[], input = ''): { status: number | null; output: string } => {
  const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8', input, cwd: root });
  return { status, output: `${stdout}${stderr}` };
};

/** Labels begin like metrics. */
const labels = new Set<string>(Object.values(catalogue).flatMap(({ labels }) => [...labels]));

/** The metrics that a text names, without the endings of histograms. */
function namesIn(text: string): Set<string> {
  const found = text.match(/\b(?:muster|process|nodejs)_[a-z][a-z\d_]*/g) ?? [];
  return new Set(found.filter((name) => !labels.has(name)).map((name) => name.replace(/_(bucket|sum|count)$/, '')));
}

/** The names of the metrics on a page that Prometheus reads. */
function shownOn(page: string): string[] {
  return Array.from(page.matchAll(/^# TYPE (\S+)/gm), ([, name = '']) => name);
}

async function read(url: unknown, accept = ''): Promise<string> {
  const response = await fetch(String(url), { headers: { accept } });
  expect(response.status, String(url)).toBe(200);
  return response.text();
}

describe('The files in monitoring/', () => {
  const files = ['monitoring/grafana.json', 'monitoring/rules.yml', 'monitoring/rules.test.yml'];

  it.each([...files, ...pages])('name only metrics that exist: %s', (file) => {
    const unknown = [...namesIn(readFileSync(join(root, file), 'utf8'))].filter((name) => !(name in catalogue));
    expect(unknown).toEqual([]);
  });

  it('are what their script writes', () => {
    const { status, stderr } = spawnSync(process.execPath, ['scripts/dashboard.mjs', '--check'], { cwd: root });
    expect([status, String(stderr)]).toEqual([0, '']);
  });

  it.skipIf(lacks('promtool', 'apt-get install prometheus'))('pass the tests of their alerts', () => {
    for (const args of [
      ['check', 'config', 'monitoring/prometheus.yml'],
      ['check', 'rules', 'monitoring/rules.yml'],
      ['test', 'rules', 'monitoring/rules.test.yml'],
    ]) {
      const { status, output } = promtool(args);
      expect(status, output).toBe(0);
    }
  });

  it.skipIf(lacks('promtool', 'apt-get install prometheus'))('have queries that Prometheus understands', () => {
    const { panels } = JSON.parse(readFileSync(join(root, 'monitoring/grafana.json'), 'utf8')) as {
      panels: { targets?: { expr: string }[] }[];
    };
    const queries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
    expect(queries.length).toBeGreaterThan(30);
    const rules = queries.map((expr, at) => ({
      record: `query:${at}`,
      // As Grafana fills them in.
      expr: expr.replaceAll(/\$(cluster|muster_job)/g, '.*').replaceAll('$__rate_interval', '1m'),
    }));
    const file = join(lab.dir, 'queries.yml');
    writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }));
    const { status, output } = promtool(['check', 'rules', file]);
    expect(status, output).toBe(0);
  });
});

describe('Real processes', () => {
  const seen = new Map<string, string[]>();
  const take = (source: string, page: string): void => void seen.set(source, shownOn(page));

  it('show what a node, its executors and its process do, to this machine only', async () => {
    const node = await lab.node('a', { args: ['--health-port', '0'] });
    const cluster = await lab.cluster([node.address]);
    await cluster.call('add', { a: 1, b: 2 });
    await cluster.call('no such job').catch(() => undefined);
    const url = node.lines('ready')[0]?.['metrics'];
    const page = await read(url);
    expect(page).toMatch(/^muster_jobs_ended_total{muster_job="add"} 1$/m);
    expect(page).toMatch(/^muster_jobs_ended_total{muster_job="_other",error_type="unknown_job"} 1$/m);
    expect(page).toMatch(/^muster_node_ready 1$/m);
    expect(await read(url, 'application/openmetrics-text')).toMatch(/\n# EOF\n$/);
    take('node', page);
    take('service', cluster.metrics().text());
  });

  it('show what the stores of jobs do in executors', async () => {
    const jobs = fileURLToPath(new URL('../fixtures/jobs/counted.mjs', import.meta.url));
    const node = await lab.node('stores', { jobs, args: ['--health-port', '0'] });
    const url = node.lines('ready')[0]?.['metrics'];
    const cluster = await lab.cluster([node.address]);
    await cluster.call('put', { times: 3 });
    const line = 'muster_store_operation_duration_seconds_count{store="counted",operation="put"} 3\n';
    await until('the executor has reported its store', async () => (await read(url)).includes(line));
  });

  it('show how far a pipeline is whose catalog is on the node', async () => {
    const jobs = fileURLToPath(new URL('../fixtures/jobs/batch.mjs', import.meta.url));
    const node = await lab.node('pipeline', { jobs, args: ['--health-port', '0'] });
    const url = node.lines('ready')[0]?.['metrics'];
    const cluster = await lab.cluster([node.address]);
    const storage = { kind: 'file', directory: join(lab.dir, 'cells') };
    const batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'corpus'), storage });
    await batches.put({ text: ['one', 'two', 'three'] });
    await (await batches.claim(['text'], 1, { task: 'read' }))?.ack();
    const line = 'muster_batch_rows{catalog="corpus",partition="main",task="read",state="ready"} 2\n';
    await until('the executor has reported its catalog', async () => (await read(url)).includes(line));
    await batches.close();
  });

  it('show the objects of an object server', async () => {
    const server = await objectServer({ server: `metrics-${process.pid}`, secret: lab.secret, metrics: { port: 0 } });
    const page = await read(server.metricsUrl);
    expect(page).toMatch(/^process_resident_memory_bytes \d+$/m);
    take('server', page);
    await server.close();
    expect(await fetch(String(server.metricsUrl)).catch(() => 'gone')).toBe('gone');
  });

  it('show all that the catalogue promises', () => {
    // Present only after something has happened, or with TLS, a source of node lists or a queue.
    const rare =
      /_crashes|_lost_total$|^muster_(actor|certificate|cleanup_oldest|discovery|queue)|parts_missing|held_seconds/;
    const all = new Set([...seen.values()].flat());
    const missing = Object.entries(catalogue).filter(([name, { of }]) => of !== 'shared' && !all.has(name));
    expect(missing.map(([name]) => name).filter((name) => !rare.test(name))).toEqual([]);
  });

  it.skipIf(lacks('promtool', 'apt-get install prometheus'))('are understood by Prometheus', async () => {
    const node = await lab.node('b', { args: ['--health-port', '0'] });
    const page = await read(node.lines('ready')[0]?.['metrics']);
    expect(promtool(['check', 'metrics'], page)).toEqual({ status: 0, output: '' });
  });
});

describe.skipIf(lacks('prometheus', 'apt-get install prometheus'))(
  'A Prometheus that reads a node and a service',
  () => {
    /** Reads them twice a second. Returns its URL. */
    async function start(targets: Readonly<Record<string, string>>): Promise<string> {
      const jobs = Object.entries(targets).map(([name, url]) => ({
        job_name: name,
        static_configs: [{ targets: [new URL(url).host] }],
      }));
      const config = join(lab.dir, 'prometheus.yml');
      writeFileSync(config, JSON.stringify({ global: { scrape_interval: '500ms' }, scrape_configs: jobs }));
      const listen = `127.0.0.1:${await freePort()}`;
      const args = [`--config.file=${config}`, `--storage.tsdb.path=${join(lab.dir, 'tsdb')}`];
      const child = new Child(spawn('prometheus', [...args, `--web.listen-address=${listen}`], { env: lab.env }));
      closing.push(async () => (child.signal('SIGTERM'), await child.ended));
      const isReady = (): Promise<boolean> =>
        fetch(`http://${listen}/-/ready`).then(
          ({ ok }) => ok,
          () => false,
        );
      await until('Prometheus is ready', isReady);
      return `http://${listen}`;
    }

    it('finds data for the panels of the Grafana dashboard', async () => {
      const node = await lab.node('read', { args: ['--health-port', '0'] });
      const cluster = await lab.cluster([node.address]);
      const service = createServer((_request, response) => response.end(cluster.metrics().text())).listen(
        0,
        '127.0.0.1',
      );
      closing.push(async () => (service.closeAllConnections(), service.close()));
      await until('the service listens', () => service.address());
      const { port } = service.address() as AddressInfo;
      const muster = String(node.lines('ready')[0]?.['metrics']);
      const url = await start({ muster, service: `http://127.0.0.1:${port}` });
      /** How many series a query has. */
      const seriesOf = async (expr: string): Promise<number> => {
        const query = expr.replaceAll(/\$(cluster|muster_job)/g, '.*').replaceAll('$__rate_interval', '5s');
        const answer = await fetch(`${url}/api/v1/query?${new URLSearchParams({ query }).toString()}`);
        const { status, error, data } = (await answer.json()) as Answer;
        expect([expr, status, error]).toEqual([expr, 'success', undefined]);
        return data.result.length;
      };
      await until('all panels have data', async () => {
        await cluster.call('add', { a: 1, b: 2 });
        await cluster.call('fail', { name: 'ann' }).catch(() => undefined);
        const counts = await Promise.all(
          panelsOfJobs().map(async (queries) => (await Promise.all(queries.map(seriesOf))).some((count) => count > 0)),
        );
        return counts.length > 25 && counts.every(Boolean);
      });
    });
  },
);

/** The queries of each panel that needs nothing but jobs: actors, stores and the like have a row of their own. */
function panelsOfJobs(): string[][] {
  const { panels } = JSON.parse(readFileSync(join(root, 'monitoring/grafana.json'), 'utf8')) as {
    panels: { type: string; title: string; targets?: { expr: string }[] }[];
  };
  let row = '';
  return panels.flatMap(({ type, title, targets = [] }) => {
    if (type === 'row') row = title;
    return type === 'row' || row === 'State and data' || row === 'Queues' ? [] : [targets.map(({ expr }) => expr)];
  });
}

it('A node shows its metrics at a port of their own', async () => {
  const node = await lab.node('c', { args: ['--metrics-port', '0'] });
  const [ready] = node.lines('ready');
  const metrics = ready?.['metrics'];
  expect(ready).not.toHaveProperty('health');
  expect(await read(metrics)).toContain('muster_node_info{muster_node="c"');
  expect((await fetch(String(metrics).replace('metrics', 'readyz'))).status).toBe(404);
});

/** What Prometheus answers to a query. */
interface Answer {
  readonly status: string;
  readonly error?: string;
  readonly data: { readonly result: readonly unknown[] };
}

class ManualReader extends MetricReader {
  protected override onShutdown(): Promise<void> {
    return Promise.resolve();
  }
  protected override onForceFlush(): Promise<void> {
    return Promise.resolve();
  }
}

it('The OpenTelemetry SDK reads counters, gauges and histograms with its own ones', async () => {
  const registry = new Registry();
  registry.counter('muster_jobs_ended_total').of('add', 'limit').add(3);
  registry.observed('muster_objects_bytes', () => 4_096);
  registry.histogram('muster_job_duration_seconds').of('add').observe(20);
  const reader = new ManualReader({
    metricProducers: [metricProducer({ metrics: () => new MetricsSnapshot(registry.collect()) })],
  });
  const provider = new MeterProvider({ readers: [reader] });
  provider.getMeter('own').createCounter('own.requests').add(1);
  const { resourceMetrics, errors } = await reader.collect();
  expect(errors).toEqual([]);
  const [own, muster] = resourceMetrics.scopeMetrics;
  expect([own?.scope.name, muster?.scope.name]).toEqual(['own', 'muster']);
  const shown = muster?.metrics.map(({ descriptor: { name, unit }, dataPoints: [point] }) => [
    name,
    unit,
    point?.attributes,
    point?.value,
  ]);
  expect(shown).toEqual([
    ['muster.jobs.ended', '', { 'muster.job': 'add', 'error.type': 'limit' }, 3],
    ['muster.job.duration', 's', { 'muster.job': 'add' }, expect.objectContaining({ count: 1, sum: 0.02 }) as unknown],
    ['muster.objects.bytes', 'By', {}, 4_096],
  ]);
  const [seconds = 0] = muster?.metrics[0]?.dataPoints[0]?.endTime ?? [];
  expect(Math.abs(seconds - Date.now() / 1_000)).toBeLessThan(60);
  await provider.shutdown();
});

it('The reference describes every metric', () => {
  const page = readPage('docs/reference/metrics.md');
  expect(Object.keys(catalogue).filter((name) => !page.includes(`| \`${name}\` |`))).toEqual([]);
});
