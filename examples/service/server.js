/** A service that stores feature flags in an embedded cluster, which shares its log and its metrics. */
import Fastify from 'fastify';
import { startCluster } from 'kvorum';
import { Counter, collectDefaultMetrics, register } from 'prom-client';

collectDefaultMetrics();
const changes = new Counter({ name: 'flag_changes_total', help: 'Changes of feature flags.' });
const app = Fastify({ logger: { name: 'flags' } });

const cluster = await startCluster({ dataDir: 'kvorum.data', logger: app.log, metricsRegistry: register, lab: true });
app.addHook('onClose', () => cluster.close());
app.log.info(cluster.consoleUrl);
const client = cluster.client();

/** @param {import('fastify').FastifyRequest} request */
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
