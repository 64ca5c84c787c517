/**
 * The process that observes an operation: it is the client whose stall is reported, and it samples the memory. As a
 * separate process, it adds nothing to the scenario's CPU time, and a busy scenario does not look like a busy server.
 *
 * It responds to a `Subject` when it is connected, and to the next message with an `Observation`.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type EtcdClient } from 'kvorum/client';
import { ROOT } from './feature.js';
import { listChildren, type Part, readAnonymousBytes } from './usage.js';

const PUT_INTERVAL_MS = 50;
const MEMORY_INTERVAL_MS = 20;

export interface Subject {
  readonly endpoints: readonly string[];
  readonly pids: readonly number[];
}

export interface Observation {
  /** The longest wait for a put. A failed put counts as waiting. */
  readonly stallMs: number;
  /** The largest growth of the anonymous RSS. */
  readonly memoryBytes: Record<Part, number>;
}

process.on('disconnect', () => process.exit());
for (;;) {
  const [{ endpoints, pids }] = (await once(process, 'message')) as [Subject];
  using client = connect({ endpoints, ...ROOT });
  await client.status();
  const earlierChildren = listChildren(process.ppid);
  const server = followMemory(() => pids);
  const scenario = followMemory(() => [process.ppid]);
  const command = followMemory(() => listChildren(process.ppid).filter(pid => !earlierChildren.includes(pid)));
  const readMemory = () => ({ server: server(), client: scenario(), command: command() });
  const timer = setInterval(readMemory, MEMORY_INTERVAL_MS);
  const stopped = once(process, 'message');
  process.send?.('ready');
  const stallMs = await measureStall(client, stopped);
  clearInterval(timer);
  process.send?.({ stallMs, memoryBytes: readMemory() } satisfies Observation);
}

/** Returns a function that takes a reading, and returns the largest growth so far. */
function followMemory(listPids: () => readonly number[]): () => number {
  const initialBytes = readAnonymousBytes(listPids());
  let growthBytes = 0;
  return () => {
    growthBytes = Math.max(growthBytes, readAnonymousBytes(listPids()) - initialBytes);
    return growthBytes;
  };
}

async function measureStall(client: EtcdClient, stopped: Promise<unknown>): Promise<number> {
  let longestMs = 0;
  let waitedMs = 0;
  do {
    const startMs = performance.now();
    const hasSucceeded = await client.put('observer', '').then(Boolean, () => false);
    waitedMs += performance.now() - startMs;
    longestMs = Math.max(longestMs, waitedMs);
    waitedMs = hasSucceeded ? 0 : waitedMs + PUT_INTERVAL_MS;
  } while (await Promise.race([sleep(PUT_INTERVAL_MS, true), stopped.then(() => false)]));
  return longestMs;
}
