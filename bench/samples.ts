/** Measurement helpers shared by several benchmarks. */
import type { EtcdClient } from 'kvorum';

export { median } from '../src/cli/bench/numbers.js';

/** Measures the latency of sequential puts while `work` is pending. */
export async function putsDuring(client: EtcdClient, work: Promise<unknown>) {
  let tookMs = 0;
  const startedMs = performance.now();
  const done = work.finally(() => {
    tookMs = performance.now() - startedMs;
  });
  const times: number[] = [];
  while (tookMs === 0) times.push(await timed(() => client.put('latency', 'x')));
  await done;
  times.sort((a, b) => a - b);
  const p99Ms = times[Math.floor(times.length * 0.99)] ?? 0;
  return { tookMs, medianMs: times[times.length >> 1] ?? 0, p99Ms, maxMs: times.at(-1) ?? 0 };
}

/** Returns the duration of `work` in milliseconds. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}
