/** A bridge between real rings and a link that the test controls. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Mesh } from '../../../src/host/cluster/mesh.js';
import type { LocalMember } from '../../../src/host/cluster/remote-members.js';
import { WaitingRenewals } from '../../../src/host/member/waiting-renewals.js';
import { Bridge } from '../../../src/host/peers/bridge.js';
import { realClock } from '../../../src/runtime/real-clock.js';
import { createDoorbell, Doorbell } from '../../../src/transport/doorbell.js';
import { EnvelopeKind, FLAG_CAN_WAIT } from '../../../src/transport/envelope.js';
import { Receiver } from '../../../src/transport/receiver.js';
import { Sender } from '../../../src/transport/sender.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { eventually } from '../../support/wait.js';

const MESSAGE = Buffer.alloc(1_000_000, 'm');
/** More messages than a ring holds. */
const TOO_MANY = 20;

function setUp() {
  const link = {
    id: 'b',
    isConnected: true,
    isBackedUp: false,
    isPaused: false,
    sentIds: [] as number[],
    send: (_kind: number, _aux: number, id: number, payload: Uint8Array) =>
      MESSAGE.equals(payload) && link.sentIds.push(id) > 0,
    flush: (): void => undefined,
    pause: () => {
      link.isPaused = true;
    },
    resume: () => {
      link.isPaused = false;
    },
    reset: () => assert.fail('the link is healthy'),
  };
  const mesh = new Mesh();
  const port = { clock: realClock, renewals: new WaitingRenewals(realClock) };
  const handle = { position: mesh.join(0xan), connect: () => undefined, port };
  const local = { mesh, hostDoorbell: createDoorbell(), member: { handle } } as unknown as LocalMember;
  const bridge = new Bridge(link, local, { connected: () => undefined, detached: () => undefined });
  const rings = mesh.between(handle.position, bridge.position);
  const end = { incarnation: 1, doorbell: new Doorbell(rings.doorbell) };
  const member = {
    sender: new Sender({ link: rings.toPeer, ...end }),
    receiver: new Receiver({ link: rings.fromPeer, ...end }),
  };
  return { link, bridge, member, port, doorbell: new Doorbell(mesh.doorbell(handle.position)) };
}

test("a backed-up link leaves messages in the member's ring, and later gets them in order", () => {
  const { link, bridge, member } = setUp();
  link.isBackedUp = true;
  const accepted: number[] = [];
  for (let id = 0; id < TOO_MANY; id += 1) {
    if (member.sender.trySend(EnvelopeKind.Raft, 0, id, MESSAGE)) accepted.push(id);
    member.sender.flush();
    assert.equal(bridge.drain(1), false);
  }
  assert.ok(accepted.length > 0 && accepted.length < TOO_MANY);
  assert.equal(link.sentIds.length, 0);
  link.isBackedUp = false;
  while (bridge.drain(1));
  assert.deepEqual(link.sentIds, accepted);
});

test('a full ring pauses the link until the member has made space, and loses nothing', () => {
  const { link, bridge, member } = setUp();
  const sent: number[] = [];
  while (!link.isPaused) {
    assert.ok(sent.length < TOO_MANY);
    bridge.onFrame(EnvelopeKind.Raft, 0, sent.push(sent.length) - 1, MESSAGE);
    bridge.onBatchEnd();
  }
  bridge.drain(1);
  assert.equal(link.isPaused, true);
  const received: number[] = [];
  const receive = () =>
    member.receiver.drain((_kind, _aux, id, payload) => MESSAGE.equals(payload) && received.push(id), 1_000);
  receive();
  bridge.drain(1);
  assert.equal(link.isPaused, false);
  receive();
  assert.deepEqual(received, sent);
});

test('messages that can wait are held only while the peer is on standby, until an urgent one or a timeout', async t => {
  const [leader, follower] = [setUp(), setUp()];
  const flush = t.mock.method(leader.link, 'flush');
  t.mock.method(follower.link, 'send', leader.bridge.onFrame.bind(leader.bridge));
  const send = ({ member, bridge }: typeof leader, flags: number): number => {
    member.sender.trySend(EnvelopeKind.Raft, 0, 0, Buffer.from('message'), undefined, flags);
    member.sender.flush();
    bridge.drain(1);
    return flush.mock.callCount();
  };
  assert.equal(send(leader, FLAG_CAN_WAIT), 1);
  follower.doorbell.setStandby(true);
  send(follower, 0);
  assert.deepEqual([send(leader, FLAG_CAN_WAIT), send(leader, 0), send(leader, FLAG_CAN_WAIT)], [1, 2, 2]);
  await eventually(
    () => flush.mock.callCount(),
    count => count >= 3,
  );
  follower.doorbell.setStandby(false);
  send(follower, 0);
  assert.equal(send(leader, FLAG_CAN_WAIT), 4);
});

test('a message that can wait wakes a member on standby only after a timeout', async t => {
  const [leader, follower] = [setUp(), setUp()];
  t.mock.method(leader.link, 'send', follower.bridge.onFrame.bind(follower.bridge));
  leader.member.sender.trySend(EnvelopeKind.Raft, 0, 0, Buffer.from('message'), undefined, FLAG_CAN_WAIT);
  leader.member.sender.flush();
  follower.doorbell.setStandby(true);
  leader.bridge.drain(1);
  follower.bridge.onBatchEnd();
  assert.deepEqual([follower.member.receiver.isIdle, follower.doorbell.block(0)], [false, false]);
  await eventually(() => follower.doorbell.block(0));
});

test("the bridge tells a remote leader which renewals wait, without the member's help", async t => {
  const { link, bridge, member, port } = setUp();
  const send = t.mock.method(link, 'send');
  port.renewals.open(1, undefined);
  for (const ID of [5n, 6n]) port.renewals.onRequest(1, encode('etcdserverpb.LeaseKeepAliveRequest', { ID }));
  port.renewals.onResponse(1, encode('etcdserverpb.LeaseKeepAliveResponse', { ID: 5n, TTL: 2n }));
  bridge.onFrame(EnvelopeKind.PeerCall, Method.LeaseLeases, 9, new Uint8Array());
  bridge.onBatchEnd();
  const [kind, error, id, payload] = (await eventually(() => send.mock.calls[0])).arguments;
  assert.deepEqual([kind, error, id], [EnvelopeKind.PeerReply, 0, 9]);
  assert.deepEqual(decode('kvorumpb.WaitingRenewals', payload).ids, [6n]);
  assert.equal(member.receiver.isIdle, true);
});
