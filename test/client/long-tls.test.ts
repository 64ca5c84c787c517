/** The client's tests with mutual TLS. */
import { repeatClientTests } from './repeat-tests.js';

await repeatClientTests({
  'etcd 3.7 with TLS': { server: 'etcd 3.7', tls: true },
  'kvorum with TLS': { server: 'kvorum', tls: true },
});
