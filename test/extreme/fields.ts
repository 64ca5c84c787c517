/** Steps that send every writing RPC with extreme fields. Any of these requests may be rejected. */
import type { CallName } from '../support/calls.js';
import type { Message } from '../support/messages.js';
import type { Subject } from './subject.js';
import { times, type Values } from './values.js';

type Generators = Partial<Record<CallName, () => Message>>;

/** No lease with this TTL expires during a program. */
export const LONG_TTL = 100_000n;

/** Sends each kind of request `count` times, in random order. */
async function sendAll(subject: Subject, values: Values, count: number, generators: Generators): Promise<void> {
  const order = values.shuffle(times(count, () => Object.entries(generators)).flat());
  await Promise.all(order.map(([name, generate]) => subject.attempt(name as CallName, generate())));
}

export async function writeKeys(subject: Subject, values: Values): Promise<void> {
  const keys = times(12, () => values.bytes());
  const range = () => ({ key: values.pick(keys), range_end: values.pick(['', '', '\0', values.pick(keys)]) });
  const put = () => ({
    key: values.pick(keys),
    prev_kv: values.oneIn(2),
    ...(values.oneIn(4) ? { ignore_value: true } : { value: values.bytes() }),
    ...(values.oneIn(6) ? { ignore_lease: true } : { lease: values.oneIn(3) ? values.integer() : 0n }),
  });
  const remove = () => ({ ...range(), prev_kv: values.oneIn(2) });
  const read = () => ({
    ...range(),
    limit: values.integer(),
    sort_target: values.below(5),
    keys_only: values.oneIn(2),
  });
  const operation = (depth: number): Message =>
    values.pick<() => Message>([
      () => ({ request_put: put() }),
      () => ({ request_delete_range: remove() }),
      () => ({ request_range: read() }),
      () => ({ request_txn: depth < 3 ? txn(depth + 1) : {} }),
    ])();
  const txn = (depth = 0): Message => ({
    compare: [{ ...range(), result: values.below(5), target: values.below(6), version: values.integer() }],
    success: times(values.below(4), () => operation(depth)),
    failure: times(values.below(3), () => operation(depth)),
  });
  const lease = () => ({ ID: values.integer() });
  const grant = () => ({ ...lease(), TTL: values.pick([LONG_TTL, 9_000_000_000n, 9_000_000_001n]) });
  await sendAll(subject, values, 10, { LeaseGrant: grant, Put: put });
  await sendAll(subject, values, 15, { Put: put, Txn: txn, LeaseKeepAlive: lease });
  await sendAll(subject, values, 3, {
    DeleteRange: remove,
    LeaseRevoke: lease,
    Compact: () => ({ revision: values.integer() }),
  });
  let nested: Message = { success: [{ request_put: { key: 'nested' } }] };
  for (let depth = values.pick([126, 127, 128, 500]); depth > 0; depth -= 1)
    nested = { success: [{ request_txn: nested }] };
  await subject.attempt('Txn', nested);
  await subject.attempt('LeaseGrant', { ID: 7n, TTL: values.integer() });
  await subject.attempt('LeaseRevoke', { ID: 7n });
}

export async function changeUsers(subject: Subject, values: Values): Promise<void> {
  const names = [...times(16, () => values.text()), values.text(32_768), values.text(32_769)];
  const ranges = times(4, () => ({ key: values.bytes(), range_end: values.pick(['', '\0', values.bytes()]) }));
  const name = () => values.pick(names);
  const password = () =>
    values.pick([
      { password: values.text(values.pick([0, 72, 73])) },
      { hashedPassword: values.text() },
      { hashedPassword: values.bytes().toString('base64') },
    ]);
  for (const each of names) {
    await subject.attempt('RoleAdd', { name: each });
    await subject.attempt('UserAdd', { name: each, ...password(), options: { no_password: values.oneIn(2) } });
  }
  await subject.call('UserAdd', { name: 'root', password: 'root' });
  await subject.call('UserGrantRole', { user: 'root', role: 'root' });
  await subject.call('AuthEnable');
  subject.token = (await subject.call('Authenticate', { name: 'root', password: 'root' })).token as string;
  await sendAll(subject, values, 20, {
    UserGrantRole: () => ({ user: name(), role: name() }),
    UserRevokeRole: () => ({ name: name(), role: name() }),
    RoleGrantPermission: () => ({ name: name(), perm: { ...values.pick(ranges), permType: values.below(5) - 1 } }),
    RoleRevokePermission: () => ({ role: name(), ...values.pick(ranges) }),
  });
  await sendAll(subject, values, 3, {
    UserChangePassword: () => ({ name: name(), ...password() }),
    Authenticate: () => ({ name: name(), password: values.text() }),
    UserDelete: () => ({ name: name() }),
    RoleDelete: () => ({ role: name() }),
  });
  await subject.call('AuthDisable');
  subject.token = undefined;
  // Every member must know that auth is disabled before the next step calls it.
  await subject.callAll('AuthStatus');
}

/** Fills LMDB's branch pages with short names, and then with long ones. */
export async function addManyRoles(subject: Subject, values: Values): Promise<void> {
  const perm = { key: values.bytes(values.pick([1500, 6000])) };
  const nameBytes = values.pick([128, 242, 900, 900]);
  const short = times(34 + values.below(20), at => `z${at}`);
  const long = times(200, at => `A${1000 + at}`.padEnd(nameBytes, 'x'));
  await Promise.all([...short, ...long].map(name => subject.call('RoleAdd', { name })));
  await Promise.all(short.map(name => subject.call('RoleGrantPermission', { name, perm })));
  // Status commits the state.
  await subject.callAll('Status');
  await Promise.all(
    values
      .shuffle([...short, ...long])
      .slice(30)
      .map(role => subject.call('RoleDelete', { role })),
  );
}

export async function changeCluster(subject: Subject, values: Values): Promise<void> {
  const url = () => Buffer.concat([Buffer.from(values.pick(['http://127.0.0.1:1?', 'unix://', ''])), values.text()]);
  const { response } = await subject.attempt('MemberAdd', { peerURLs: [url()], isLearner: true });
  const ID = (response?.member as Message | undefined)?.ID ?? values.integer();
  await subject.attempt('MemberUpdate', { ID, peerURLs: [url(), url()] });
  await subject.attempt('MemberPromote', { ID });
  await subject.attempt('MemberRemove', { ID });
  const voter = values.pick((await subject.call('MemberList')).members as Message[]);
  await subject.attempt('MemberUpdate', { ID: voter.ID, peerURLs: [url()] });
  await sendAll(subject, values, 4, {
    Alarm: () => ({
      action: values.pick([1, 1, 2, 7]),
      memberID: values.integer(),
      alarm: values.pick([-1, 0, 3, 33, 2 ** 31 - 1]),
    }),
    Downgrade: () => ({ action: values.below(4), version: values.text() }),
    MoveLeader: () => ({ targetID: values.integer() }),
  });
  await subject.attempt('Downgrade', { action: 1, version: '3.6' });
  await subject.attempt('Downgrade', { action: 2 });
}

export async function lockAndCampaign(subject: Subject, values: Values): Promise<void> {
  const { ID: lease } = await subject.call('LeaseGrant', { TTL: LONG_TTL });
  const name = () => Buffer.concat([Buffer.from('lock'), values.bytes()]);
  const locked = await subject.attempt('Lock', { name: name(), lease });
  await subject.attempt('Unlock', { key: locked.response?.key });
  const { response } = await subject.attempt('Campaign', { name: name(), lease, value: values.bytes() });
  await subject.attempt('Proclaim', { leader: response?.leader, value: values.bytes() });
  await subject.attempt('Resign', { leader: response?.leader });
}
