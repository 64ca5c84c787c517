/** Tests which ticks find a peer or the host stalled. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Stalls } from '../../../src/member/server/stalls.js';
import { createDoorbell, Doorbell } from '../../../src/transport/doorbell.js';

function createStalls() {
  const peer = new Doorbell(createDoorbell());
  const peers = { listTurns: () => (peer.turn === undefined ? [] : [{ position: 1, turn: peer.turn }]) };
  const host = { consumedPosition: 0, pings: 0, ping: () => void host.pings++ };
  return { peer, host, stalls: new Stalls(peers, host, 1_000) };
}

test('a peer is stalled while it stays in one turn, for at most 30 election timeouts', () => {
  const { peer, stalls } = createStalls();
  const tick = (nowMs: number): [number, boolean] => [stalls.tick(nowMs, false), stalls.isPeerStalled];
  peer.beginTurn();
  assert.deepEqual(tick(100), [0, false]);
  peer.endTurn();
  peer.beginTurn();
  assert.deepEqual(tick(200), [0, false], 'another turn');
  assert.deepEqual(tick(350), [150, true]);
  assert.deepEqual(tick(30_199), [29_849, true]);
  assert.deepEqual(tick(30_200), [0, false], 'the peer has hung');
  peer.endTurn();
  peer.endTurn();
  assert.deepEqual([tick(30_300), tick(30_400)].flat(), [0, false, 0, false], 'between two turns');
});

test('the host is stalled while it has not consumed a ping, and is only pinged on request', () => {
  const { host, stalls } = createStalls();
  assert.deepEqual([stalls.tick(100, false), stalls.tick(200, false), host.pings], [0, 0, 0]);
  assert.deepEqual([stalls.tick(300, true), host.pings], [0, 1]);
  host.consumedPosition += 1;
  assert.deepEqual([stalls.tick(400, true), host.pings], [0, 2]);
  assert.deepEqual([stalls.tick(500, true), stalls.tick(650, true), host.pings], [100, 150, 2]);
  assert.equal(stalls.isPeerStalled, false, 'Raft does not need the host');
  host.consumedPosition += 1;
  assert.equal(stalls.tick(750, true), 0);
});
