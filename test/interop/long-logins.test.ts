/** Many concurrent logins, as after a restart. Both etcd and kvorum must accept all of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Family } from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { GrpcClient } from '../support/grpc-client.js';
import { encodeMessage, type Message } from '../support/messages.js';
import { startSubject } from '../support/subject.js';

const LOGINS = 150;

for (const family of ['etcd', 'kvorum'] as const satisfies readonly Family[]) {
  test(`${family} accepts ${LOGINS} concurrent logins`, async t => {
    if ((await requireEtcd(t)) === undefined) return;
    const subject = await startSubject(family, { members: 1, flags: ['--bcrypt-cost=4'] });
    t.after(() => subject.stop());
    const client = await GrpcClient.connect(subject.endpoints[0] as string);
    t.after(() => client.close());
    const call = async (method: string, type: string, request: Message): Promise<number> =>
      (await client.unary(`/etcdserverpb.Auth/${method}`, encodeMessage(type, request))).grpcStatus;
    const users = ['root', ...Array.from({ length: LOGINS - 1 }, (_, at) => `user-${at}`)];
    for (const name of users) await call('UserAdd', 'AuthUserAddRequest', { name, password: `of ${name}` });
    await call('UserGrantRole', 'AuthUserGrantRoleRequest', { user: 'root', role: 'root' });
    await call('AuthEnable', 'AuthEnableRequest', {});
    const login = (name: string) => call('Authenticate', 'AuthenticateRequest', { name, password: `of ${name}` });
    assert.deepEqual(await Promise.all(users.map(login)), Array(LOGINS).fill(0));
  });
}
