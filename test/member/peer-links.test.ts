/** Tests the order in which a peer receives a member's messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type PeerHandler, PeerLinks } from '../../src/member/peer-links.js';
import { decodeMessage } from '../../src/member/raft/codec.js';
import { draftMessage } from '../../src/member/raft/outbox.js';
import { type Entry, EntryType, MessageType } from '../../src/member/raft/types.js';
import type { MemberBoot } from '../../src/transport/control.js';
import { createDoorbell, Doorbell } from '../../src/transport/doorbell.js';
import { createLink } from '../../src/transport/layout.js';
import { MetricCells } from '../../src/transport/metric-cells.js';
import { Receiver } from '../../src/transport/receiver.js';

test('heartbeats overtake a large queued append, but other appends do not', () => {
  const [toPeer, fromPeer, doorbell] = [createLink(1 << 20), createLink(1 << 20), createDoorbell()];
  const boot = { peers: [{ id: 2n, position: 1, doorbell, fromPeer, toPeer }], incarnation: 1, seed: 1 };
  const links = new PeerLinks(boot as unknown as MemberBoot, {} as PeerHandler, new MetricCells());
  const draft = (type: MessageType) => draftMessage(type, 1n, 2n, 1);
  const large: Entry = { type: EntryType.Normal, term: 1, index: 5, data: new Uint8Array(3 << 20) };

  assert.ok(links.send({ ...draft(MessageType.App), index: 4, entries: [large] }));
  assert.ok(links.send({ ...draft(MessageType.App), index: 5 }), 'the dropped append counts as sent');
  assert.ok(links.send(draft(MessageType.Heartbeat)));
  const peer = new Receiver({ link: toPeer, incarnation: 1, doorbell: new Doorbell(createDoorbell()) });
  const arrived: string[] = [];
  const take = () =>
    peer.drain((_kind, _aux, _id, payload) => {
      const { type, index } = decodeMessage(payload);
      arrived.push(type === MessageType.App ? `append after ${index}` : 'heartbeat');
    }, 1_000);
  while (links.isBackedUp(2n)) {
    links.flush(true);
    take();
  }
  assert.ok(links.send({ ...draft(MessageType.App), index: 5 }));
  links.flush(true);
  take();
  assert.deepEqual(arrived, ['heartbeat', 'append after 4', 'append after 5']);
});
