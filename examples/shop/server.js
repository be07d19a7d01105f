import express from 'express';
import { Cluster, connect } from 'muster';
import { query, sql } from 'muster/sql';

const cluster = process.env.MUSTER_NODES
  ? await connect()
  : await Cluster.start(new URL('jobs.js', import.meta.url), { database: process.env.DATABASE_URL });

const app = express();

app.get('/prices/:item', async (req, res) => res.json(await cluster.jobs.price(req.params.item)));

app.get('/cheapest', async (req, res) => {
  const prices = await cluster.jobs.prices(undefined, { result: 'key' }); // they stay on their node
  res.json(await cluster.jobs.cheapest(prices).finally(() => prices.drop()));
});

app.get('/sales', async (req, res) => {
  const rows = query(cluster, sql`SELECT item, sum(amount)::integer AS amount FROM sales GROUP BY item ORDER BY item`);
  res.json(await rows.toArray());
});

// A client that gets no answer can send the same order again.
app.put('/accounts/:customer/orders/:id', async (req, res) => {
  const { customer, id } = req.params;
  await cluster.actors.account(customer).order(id, { idempotencyKey: `order ${id}` });
  await cluster.queue('shipments').jobs.ship.add({ customer, id }, { delay: 2_000, unique: `${customer}/${id}` });
  res.sendStatus(202);
});

app.get('/accounts/:customer', async (req, res) => res.json(await cluster.actors.account(req.params.customer).read()));

const server = app.listen(process.env.PORT ?? 8080, process.env.HOST ?? '127.0.0.1');
process.on('SIGTERM', () => cluster.shutdown({ server }));
