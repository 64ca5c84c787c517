/**
 * A server on TCP and UDP, as DNS servers are, which reads the cluster for each request.
 *
 *     node port-service.js [PORT]
 */
import { createSocket } from 'node:dgram';
import { createServer } from 'node:http';

const { KVORUM_DRILL_PORT, KVORUM_ENDPOINTS = '' } = process.env;
const port = Number(process.argv[2] ?? KVORUM_DRILL_PORT);
const request = { method: 'POST', body: JSON.stringify({ key: btoa('orders') }) };

createSocket('udp4').bind(port, '127.0.0.1');
createServer(async (_request, response) => {
  const reply = await fetch(`${KVORUM_ENDPOINTS.split(',')[0]}/v3/kv/range`, request).catch(() => undefined);
  response.writeHead(reply?.status ?? 503).end(await reply?.text());
}).listen(port, '127.0.0.1');
console.log(port);
