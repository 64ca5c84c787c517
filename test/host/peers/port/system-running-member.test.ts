/** A running kvorum-etcd, and a faulty member that calls its peer port. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { MessageEncoder } from '../../../../src/member/raft/codec.js';
import { draftMessage } from '../../../../src/member/raft/outbox.js';
import { EntryType, MessageType } from '../../../../src/member/raft/types.js';
import { EnvelopeKind } from '../../../../src/transport/envelope.js';
import { Method } from '../../../../src/wire/methods.js';
import { KVORUM_ETCD } from '../../../support/command.js';
import { scrape } from '../../../support/exposition.js';
import { READY_MESSAGE, startServer } from '../../../support/server.js';
import { eventually } from '../../../support/wait.js';
import { openPort } from './harness.js';
import { planCluster } from './plan.js';

const GARBAGE = Uint8Array.of(0xff, 0xff, 0xff);

test('a malformed message of any kind closes the connection, and the member keeps running', async t => {
  const { path, member } = await planCluster(['a']);
  const { peer, client: endpoint, flags } = member(0);
  const server = await startServer(t, process.execPath, [KVORUM_ETCD, ...flags], READY_MESSAGE, { cwd: path });
  const table = await (await openPort(t, 'f')).port.queryMembers(peer);
  assert.ok('members' in table);
  const { id } = table.members[0] as { id: string };
  const faulty = await openPort(t, 'f', { clusterId: table.clusterId });
  faulty.port.setPeers(table.members);
  await t.test('a peer counts as connected before its first message', async () => {
    await eventually(
      async () => (await scrape(endpoint)).sum('etcd_network_active_peers'),
      count => count === 1,
    );
  });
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
    const sendRecord = () => {
      faulty.links.get(id)?.send(kind, aux, 0, payload);
      faulty.links.get(id)?.flush();
      return { log: server.stderr, count: disconnections() };
    };
    await eventually(sendRecord, ({ log, count }) => log.includes(reason) && count > before);
  }
  await using client = connect({ endpoints: [endpoint] });
  await client.put('key', 'value');
  assert.equal(server.stderr.match(/became leader/g)?.length, 1);
  assert.doesNotMatch(server.stderr, /"level":"(error|fatal)"/);
});
