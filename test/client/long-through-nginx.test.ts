/** The client's tests through an nginx that terminates TLS and sends GOAWAY after every few calls. */
import { repeatClientTests } from './repeat-tests.js';

const nginx = ['keepalive_requests 7'];

await repeatClientTests({
  'etcd 3.7 through nginx': { server: 'etcd 3.7', tls: true, nginx },
  'kvorum through nginx': { server: 'kvorum', tls: true, nginx },
});
