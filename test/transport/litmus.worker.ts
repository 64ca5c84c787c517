/**
 * One of two threads that wake each other: each publishes a number in its counter, rings the other, and sleeps until
 * the other's counter has caught up. Busy delays of random length move the rings around the moment of arming.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { Prng } from '../../src/base/prng.js';
import { Doorbell, type DoorbellBuffer } from '../../src/transport/doorbell.js';

export interface LitmusData {
  readonly side: number;
  readonly rounds: number;
  /** Maximum iterations of the busy loop before each step. */
  readonly delaysMax: number;
  readonly timeoutMs: number;
  /** Half of the sleeps block the thread. */
  readonly blocks?: boolean;
  readonly bells: readonly DoorbellBuffer[];
  readonly counters: SharedArrayBuffer;
}

export interface LitmusResult {
  readonly rounds: number;
  /** How often the thread had to wait for the other one. */
  readonly waits: number;
}

const { side, rounds, delaysMax, timeoutMs, blocks, bells, counters } = workerData as LitmusData;
const mine = new Doorbell(bells[side]!);
const theirs = new Doorbell(bells[1 - side]!);
const cells = new Int32Array(counters);
const myCell = side * 32;
const theirCell = 32 - myCell;
const prng = new Prng(side);
const keepAlive = setInterval(() => {}, 1000);

let waits = 0;
for (let round = 1; round <= rounds; round++) {
  delay();
  Atomics.store(cells, myCell, round);
  theirs.ring();
  delay();
  while (Atomics.load(cells, theirCell) < round) {
    waits += 1;
    if (blocks && prng.nextBelow(2) === 0) mine.block(timeoutMs);
    else await mine.wait(timeoutMs);
  }
}
parentPort?.postMessage({ rounds: Atomics.load(cells, myCell), waits } satisfies LitmusResult);
clearInterval(keepAlive);
mine.close();

function delay(): void {
  const times = delaysMax === 0 ? 0 : prng.nextBelow(delaysMax);
  for (let i = 0; i < times; i++) Atomics.load(cells, 63);
}
