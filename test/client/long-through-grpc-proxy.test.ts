/** The client's tests through `etcd grpc-proxy`. */
import { repeatClientTests } from './repeat-tests.js';

await repeatClientTests({ 'etcd 3.7 through its gRPC proxy': { server: 'etcd 3.7', hasGrpcProxy: true } });
