/** etcd has the TCP keepalive delay that listening.test.ts expects of kvorum. */
import { test } from 'node:test';
import { requireEtcd } from '../../support/etcd.js';
import { needsLinux } from '../../support/platform.js';
import { startSubject } from '../../support/subject.js';
import { assertKeepAliveDelay } from './tcp-keep-alive.js';

test('etcd 3.4 probes an idle connection after 30 seconds', needsLinux('reads /proc'), async t => {
  if ((await requireEtcd(t, '3.4')) === undefined) return;
  const etcd = await startSubject('etcd-3.4', { members: 1 });
  t.after(() => etcd.stop());
  await assertKeepAliveDelay(t, `http://${etcd.endpoints[0]}`);
});
