/** A running kvorum-etcd and what may call its peer port: a faulty member, or a real etcd. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { freePorts } from '../../../../src/host/endpoint/ports.js';
import { MessageEncoder } from '../../../../src/member/raft/codec.js';
import { draftMessage } from '../../../../src/member/raft/outbox.js';
import { EntryType, MessageType } from '../../../../src/member/raft/types.js';
import { EnvelopeKind } from '../../../../src/transport/envelope.js';
import { Method } from '../../../../src/wire/methods.js';
import { requireEtcd } from '../../../support/etcd.js';
import { runToEnd, startEtcdCommand } from '../../../support/kvorum-etcd.js';
import { createTempDirectory, environmentWithout } from '../../../support/server-process.js';
import { eventually } from '../../../support/wait.js';
import { openPort } from './harness.js';

const GARBAGE = Uint8Array.of(0xff, 0xff, 0xff);

/** Returns a directory, and the URLs and flags of each member of one initial cluster. */
async function planCluster(names: readonly string[]) {
  const { path } = await createTempDirectory('kvorum-test-');
  const urls = (await freePorts(2 * names.length)).map(port => `http://127.0.0.1:${port}`);
  const initialCluster = names.map((name, at) => `${name}=${urls[2 * at]}`).join();
  const member = (at: number) => {
    const [peer, client] = urls.slice(2 * at) as [string, string];
    const flags = [
      `--name=${names[at]}`,
      `--initial-cluster=${initialCluster}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
    ];
    return { peer, client, flags };
  };
  return { path, member };
}

test('a malformed message of any kind closes the connection, and the member keeps running', async t => {
  const { path, member } = await planCluster(['a']);
  const { peer, client: endpoint, flags } = member(0);
  const server = startEtcdCommand(t, flags, path);
  await server.line('ready to serve client requests');
  const table = await (await openPort(t, 'f')).port.queryMembers(peer);
  assert.ok('members' in table);
  const { id } = table.members[0] as { id: string };
  const faulty = await openPort(t, 'f', { clusterId: table.clusterId });
  faulty.port.setPeers(table.members);
  const proposal = {
    ...draftMessage(MessageType.Prop, 0xfn, BigInt(`0x${id}`), 0),
    entries: [{ type: EntryType.Normal, term: 0, index: 0, data: GARBAGE }],
  };
  const records = [
    [EnvelopeKind.Raft, 0, GARBAGE, 'a Raft message is malformed'],
    [EnvelopeKind.Raft, 0, new MessageEncoder().encode(proposal), 'an entry is malformed'],
    [EnvelopeKind.PeerCall, Method.MemberPromote, GARBAGE, 'a call of method'],
    [EnvelopeKind.PeerReply, 9_999, GARBAGE, 'a reply has the unknown error'],
    [EnvelopeKind.SnapshotChunk, 0, new Uint8Array(4), 'fails its checksum'],
    [EnvelopeKind.Open, Method.KvPut, GARBAGE, 'unknown kind'],
  ] as const;
  const disconnections = () => faulty.events.filter(event => event.startsWith('disconnect')).length;
  for (const [kind, aux, payload, reason] of records) {
    const before = disconnections();
    // On a slow machine the server may drop this peer, which sends no heartbeats, before it reads the record.
    await eventually(() => {
      faulty.links.get(id)?.send(kind, aux, 0, payload);
      faulty.links.get(id)?.flush();
      return server.text().includes(reason) && disconnections() > before;
    });
  }
  await using client = connect({ endpoints: [endpoint] });
  await client.put('key', 'value');
  assert.equal(server.text().match(/became leader/g)?.length, 1);
  assert.doesNotMatch(server.text(), /"level":"(error|fatal)"/);
});

test('kvorum and a real etcd in one --initial-cluster each log that they cannot be mixed', async t => {
  const binaries = await requireEtcd(t, '3.5');
  if (binaries === undefined) return;
  const { path, member } = await planCluster(['a', 'b']);
  const server = startEtcdCommand(t, member(0).flags, path);
  await server.line('listening for peers');
  const env = environmentWithout('ETCD_');
  const etcd = spawn(binaries.server, member(1).flags, { cwd: path, env, stdio: ['ignore', 'ignore', 'pipe'] });
  const exited = once(etcd, 'exit');
  let etcdLog = '';
  etcd.stderr.on('data', chunk => {
    etcdLog += chunk;
  });
  try {
    await server.line('rejected a request of etcd');
    await server.line(`${member(1).peer} is etcd 3.5`);
    await eventually(() => etcdLog.includes('server version incompatibility'));
    const joiner = [...member(1).flags, '--initial-cluster-state=existing', '--data-dir=joiner'];
    etcd.kill('SIGKILL');
    await exited;
    assert.match(runToEnd(binaries.server, joiner, path).stderr, /kvorum and etcd cannot be members of one cluster/);
  } finally {
    etcd.kill('SIGKILL');
    await exited;
  }
});
