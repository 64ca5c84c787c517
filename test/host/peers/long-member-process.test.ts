/** Members that reach each other only through their peer ports. They share this process, so that faults can be injected. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Cluster } from '../../../src/host/cluster/cluster.js';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { MemberProcess } from '../../../src/host/peers/member-process.js';
import { resolveOptions } from '../../../src/host/resolve-options.js';
import { Cell, Role } from '../../../src/transport/control.js';
import { eventuallyResolves } from '../../support/wait.js';

interface Host {
  readonly cluster: Cluster;
  readonly member: MemberSupervisor;
}

/** Returns three hosts with one member each, the leader first. */
async function startHosts(t: TestContext): Promise<[Host, Host, Host]> {
  const ports = await freePorts(3);
  const initialCluster = ports.map((port, at) => ({ name: `n${at}`, peerUrls: [`http://127.0.0.1:${port}`] }));
  const starts = initialCluster.map(async ({ name, peerUrls }): Promise<Host> => {
    const initialMembers = [{ name, peerUrls, listenClientUrls: ['http://127.0.0.1:0'] }];
    const options = { initialMembers, ephemeral: true, logLevel: 'silent' } as const;
    const flags = { listensOnDemand: false, joins: false, forcesNewCluster: false, tls: {} };
    const remote = new MemberProcess({ name, initialCluster, token: 't', listenUrls: peerUrls, ...flags });
    const cluster = await Cluster.start(resolveOptions(options), { remote });
    t.after(() => cluster.close());
    await remote.ready;
    return { cluster, member: cluster.members[0] as MemberSupervisor };
  });
  const hosts = await Promise.all(starts);
  const leads = ({ member }: Host) => Number(member.handle.cells.get(Cell.role) === Role.leader);
  await eventuallyResolves(async () => assert.ok(hosts.some(leads)));
  return hosts.sort((a, b) => leads(b) - leads(a)) as [Host, Host, Host];
}

async function disconnectionsFrom({ member }: Host, peer: Host): Promise<number> {
  const text = await (await fetch(`${member.endpoint}/metrics`)).text();
  const pattern = `^etcd_network_disconnected_peers_total\\{.*Remote="${peer.member.id}".*\\} (\\d+)$`;
  return Number(new RegExp(pattern, 'm').exec(text)?.[1] ?? 0);
}

test('a member whose thread dies in a living process disconnects, and returns with new read contexts', async t => {
  const [dying, other] = await startHosts(t);
  const { handle } = dying.member;
  const put = (host: Host, value: string) => host.cluster.client().put('key', value);
  await eventuallyResolves(() => put(other, 'before'));
  const disconnections = await disconnectionsFrom(other, dying);
  const countStart = t.mock.method(handle.bootConfig as { countStart: () => number }, 'countStart');
  dying.member.disk({ failNextSync: true });
  const { exited } = handle;
  await put(dying, 'lost').catch(() => undefined);
  await exited;
  await eventuallyResolves(async () => assert.ok((await disconnectionsFrom(other, dying)) > disconnections));
  await eventuallyResolves(() => put(other, 'after'));
  assert.equal((await eventuallyResolves(() => dying.cluster.client().get('key')))?.value, 'after');
  assert.ok((countStart.mock.calls[0]?.result ?? 0) > handle.starts);
});

test('a member that stops reading its ring does not block the others, and catches up', async t => {
  const [leader, , slow] = await startHosts(t);
  const client = leader.cluster.client();
  const value = Buffer.alloc(1_000_000, 'v');
  await slow.member.pause();
  for (let at = 0; at < 40; at += 1) await eventuallyResolves(() => client.put(`key-${at}`, value));
  slow.member.resume();
  const { count } = await eventuallyResolves(() =>
    slow.cluster.client().getAll({ prefix: 'key-' }, { countOnly: true }),
  );
  assert.equal(count, 40);
});
