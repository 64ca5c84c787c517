/** The schedule of the light loads: one request at a time, at a low fixed rate. */
import { setTimeout as delay } from 'node:timers/promises';

export const REQUESTS_PER_SECOND = 50;
export const REQUEST_TIMEOUT_MS = 60_000;

export type Request = () => Promise<unknown>;

/** Returns the requests of as many whole cycles as fill `seconds`. */
export function listRequests(seconds: number, createCycle: (cycle: number) => readonly Request[]): Request[] {
  const requests: Request[] = [];
  for (let cycle = 0; requests.length < seconds * REQUESTS_PER_SECOND; cycle++) requests.push(...createCycle(cycle));
  return requests;
}

/** Sends the requests in order, and returns their latencies in milliseconds, each from when it was sent. */
export async function sendPaced(requests: readonly Request[]): Promise<number[]> {
  const fromMs = performance.now();
  const latenciesMs: number[] = [];
  for (const [at, send] of requests.entries()) {
    await delay(Math.max(0, fromMs + (at * 1_000) / REQUESTS_PER_SECOND - performance.now()));
    const sentMs = performance.now();
    await send();
    latenciesMs.push(performance.now() - sentMs);
  }
  return latenciesMs;
}
