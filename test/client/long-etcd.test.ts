/** The client's tests against etcd. */
import { repeatClientTests } from './repeat-tests.js';

await repeatClientTests({ 'etcd 3.4': { server: 'etcd 3.4' }, 'etcd 3.7': { server: 'etcd 3.7' } });
