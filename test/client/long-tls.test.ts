/** The client's tests with mutual TLS. */
import { repeatClientTests } from './repeat-tests.js';

await repeatClientTests({
  'etcd 3.5 with TLS': { server: 'etcd 3.5', tls: true },
  'kvorum with TLS': { server: 'kvorum', tls: true },
});
