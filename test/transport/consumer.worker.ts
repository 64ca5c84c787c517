/** Consumes messages until its thread is terminated, and checks that each was sent to this incarnation (in aux). */
import assert from 'node:assert/strict';
import { parentPort, workerData } from 'node:worker_threads';
import { Doorbell, type DoorbellBuffer } from '../../src/transport/doorbell.js';
import type { LinkBuffers } from '../../src/transport/layout.js';
import { Receiver } from '../../src/transport/receiver.js';

export interface ConsumerData {
  readonly link: LinkBuffers;
  readonly incarnation: number;
  readonly myBell: DoorbellBuffer;
  readonly peerBell: DoorbellBuffer;
  /** One Int32: the number of messages consumed by all incarnations. */
  readonly consumed: SharedArrayBuffer;
}

const { link, incarnation, myBell, peerBell, consumed } = workerData as ConsumerData;
const bell = new Doorbell(myBell);
const receiver = new Receiver({ link, incarnation, doorbell: new Doorbell(peerBell) });
const consumedCell = new Int32Array(consumed);
const keepAlive = setInterval(() => {}, 1000);
parentPort?.postMessage('attached');

let lastId = -1;
while (keepAlive.hasRef()) {
  const count = receiver.drain((_kind, aux, id, payload) => {
    assert.equal(aux, incarnation);
    if (lastId !== -1) assert.equal(id, lastId + 1);
    lastId = id;
    for (let i = 0; i < payload.length; i++) if (payload[i] !== (id & 0xff)) assert.fail(`message ${id} is torn`);
    Atomics.add(consumedCell, 0, 1);
  }, 100);
  if (count < 100) await bell.wait(100);
}
