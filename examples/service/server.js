/** A service that stores feature flags in an embedded cluster, which shares its log and its metrics. */
import Fastify from 'fastify';
import { Counter, collectDefaultMetrics, register } from 'prom-client';
import { getCluster, logger } from './cluster.js';

collectDefaultMetrics();
const changes = new Counter({ name: 'flag_changes_total', help: 'Changes of feature flags.' });
const app = Fastify({ loggerInstance: logger });

// Only this module is run as a process, so it may start the cluster before the first request.
const cluster = await getCluster();
app.addHook('onClose', () => cluster.close());
app.log.info(cluster.consoleUrl);
const client = cluster.client();

/** @param {{ params: unknown }} request */
const keyOf = ({ params }) => `flags/${/** @type {{ name: string }} */ (params).name}`;

app.get('/flags/:name', async (request, reply) => (await client.get(keyOf(request)))?.value ?? reply.code(404).send());
app.put('/flags/:name', async (request, reply) => {
  await client.put(keyOf(request), String(request.body));
  changes.inc();
  return reply.code(204).send();
});
app.get('/metrics', { logLevel: 'warn' }, async (_, reply) =>
  reply.type(register.contentType).send(await register.metrics()),
);

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void app.close());
await app.listen({ host: '127.0.0.1', port: Number(process.env.PORT ?? 3000) });
