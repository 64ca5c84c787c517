/** The --setup of the drills with users. */
import { readFileSync } from 'node:fs';
import { connect } from 'kvorum/client';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';

const { KVORUM_ENDPOINTS = '', ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert = '', ETCDCTL_KEY: key = '' } = process.env;
const tls = ca && { tls: { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) } };
const client = connect({ endpoints: KVORUM_ENDPOINTS.split(','), connectTimeoutMs: SLOW_STEP_TIMEOUT_MS, ...tls });
await client.user.add('root', 'secret');
await client.user.grantRole('root', 'root');
await client.auth.enable();
client.close();
