/** etcd has the TCP keepalive delay that system-listening.test.ts expects of kvorum. */
import { test } from 'node:test';
import { requireEtcd } from '../../support/etcd.js';
import { needsLinux } from '../../support/platform.js';
import { startSubject } from '../../support/subject.js';
import { assertKeepAliveDelay } from './tcp-keep-alive.js';

test('etcd probes an idle connection after 30 seconds', needsLinux('reads /proc'), async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const etcd = await startSubject('etcd', { members: 1 });
  t.after(() => etcd.stop());
  await assertKeepAliveDelay(t, `http://${etcd.endpoints[0]}`);
});
