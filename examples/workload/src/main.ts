/** Runs one replica as a process. The variables ETCDCTL_ENDPOINTS and PORT configure it. */
import { collectDefaultMetrics } from 'prom-client';
import { startReplica } from '@/replica';

const { ETCDCTL_ENDPOINTS = '127.0.0.1:2379', PORT = '8080' } = process.env;

collectDefaultMetrics();
const replica = await startReplica({ endpoints: ETCDCTL_ENDPOINTS, prefix: 'app/' }, Number(PORT));
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void replica.close());
console.log(`listening on http://127.0.0.1:${replica.port}`);
